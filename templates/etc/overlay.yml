# mesoform overlay of the cluster {{ cluster }}. Written by mesoform: change the template or the inventory.
format: {{ settings.format }}
cluster: {{ settings.cluster | tojson }}
address: {{ settings.address | tojson }}
masters: {{ settings.masters | tojson }}
pki:
  ca: {{ settings.pki.ca | tojson }}
  cert: {{ settings.pki.cert | tojson }}
  key: {{ settings.pki.key | tojson }}
range: {{ settings.range | tojson }}
port: {{ settings.port | tojson }}
data_dir: {{ settings.data_dir | tojson }}
network_file: {{ settings.network_file | tojson }}
{% if settings.wireguard is defined %}
wireguard: {{ settings.wireguard | tojson }}
{% endif %}
