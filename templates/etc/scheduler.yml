# mesoform scheduler of the cluster {{ cluster }}. Written by mesoform: change the template or the inventory.
format: {{ settings.format }}
cluster: {{ settings.cluster | tojson }}
hostname: {{ settings.hostname | tojson }}
http:
  listen: {{ settings.http.listen | tojson }}
  advertise: {{ settings.http.advertise | tojson }}
  scheme: {{ settings.http.scheme }}
  credentials: {{ settings.http.credentials | tojson }}
masters: {{ settings.masters | tojson }}
quorum:
  endpoints: {{ settings.quorum.endpoints | tojson }}
{% if settings.quorum.etcd is defined %}
  # An external etcd; all keys begin with the prefix.
  etcd:
    prefix: {{ settings.quorum.etcd.prefix | tojson }}
{% if settings.quorum.etcd.tls is defined %}
    tls:
      ca: {{ settings.quorum.etcd.tls.ca | tojson }}
{% if settings.quorum.etcd.tls.client is defined %}
      client:
        cert: {{ settings.quorum.etcd.tls.client.cert | tojson }}
        key: {{ settings.quorum.etcd.tls.client.key | tojson }}
{% endif %}
{% endif %}
{% endif %}
pki:
  ca: {{ settings.pki.ca | tojson }}
  cert: {{ settings.pki.cert | tojson }}
  key: {{ settings.pki.key | tojson }}
# How long the masters keep tasks while no scheduler is connected.
failover_timeout_ms: {{ settings.failover_timeout_ms }}
leadership_ttl_ms: {{ settings.leadership_ttl_ms }}
{# Only a cluster on one machine has another folder than the default one: that of the operator. #}
{% if settings.secrets != "/etc/mesoform/secrets" %}
# Files with the values of apps' secrets.
secrets: {{ settings.secrets | tojson }}
{% endif %}
discovery: {{ settings.discovery | tojson }}
# Images, files, and the keys of secrets.
store: {{ settings.store | tojson }}
