# mesoform balancer of the cluster {{ cluster }}. Written by mesoform: change the template or the inventory.
format: {{ settings.format }}
feed:
  cluster: {{ settings.feed.cluster | tojson }}
  address: {{ settings.feed.address | tojson }}
  services: {{ settings.feed.services | tojson }}
  schedulers: {{ settings.feed.schedulers | tojson }}
  pki:
    ca: {{ settings.feed.pki.ca | tojson }}
    cert: {{ settings.feed.pki.cert | tojson }}
    key: {{ settings.feed.pki.key | tojson }}
  data_dir: {{ settings.feed.data_dir | tojson }}
bind: {{ settings.bind | tojson }}
{% if settings.ipv6 is not none %}
ipv6: {{ settings.ipv6 | tojson }}
{% endif %}
routes: {{ settings.routes | tojson }}
api: {{ settings.api | tojson }}
peers: {{ settings.peers | tojson }}
reserved_ports: {{ settings.reserved_ports | tojson }}
{% for key in ["trusted_proxies", "proxy_protocol", "certificates", "acme"] if settings[key] %}
{{ key }}: {{ settings[key] | tojson }}
{% endfor %}
