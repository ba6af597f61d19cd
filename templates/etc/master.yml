# mesoform master of the cluster {{ cluster }}. Written by mesoform: change the template or the inventory.
format: {{ settings.format }}
cluster: {{ settings.cluster | tojson }}
hostname: {{ settings.hostname | tojson }}
http:
  listen: {{ settings.http.listen | tojson }}
  advertise: {{ settings.http.advertise | tojson }}
  scheme: {{ settings.http.scheme }}
  credentials: {{ settings.http.credentials | tojson }}
listen_agents: {{ settings.listen_agents | tojson }}
advertise_agents: {{ settings.advertise_agents | tojson }}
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
{% if settings.renewal is defined %}
# Renews the certificates of the cluster's services with this master's own CA.
renewal:
  listen: {{ settings.renewal.listen | tojson }}
  issuer:
    ca: {{ settings.renewal.issuer.ca | tojson }}
    cert: {{ settings.renewal.issuer.cert | tojson }}
    key: {{ settings.renewal.issuer.key | tojson }}
{% endif %}
# An agent is unreachable after this many missed pings; its tasks are then replaced.
agent_ping_misses: {{ settings.agent_ping_misses }}
agent_ping_ms: {{ settings.agent_ping_ms }}
# Time for agents to register again after a change of the leading master.
agent_reregister_ms: {{ settings.agent_reregister_ms }}
leadership_ttl_ms: {{ settings.leadership_ttl_ms }}
{% if settings.frameworks is defined %}
frameworks: {{ settings.frameworks | tojson }}
{% endif %}
