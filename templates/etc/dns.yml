# mesoform dns of the cluster {{ cluster }}. Written by mesoform: change the template or the inventory.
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
listen: {{ settings.listen | tojson }}
zone: {{ settings.zone | tojson }}
resolv_conf: {{ settings.resolv_conf | tojson }}
