#cloud-config
apt:
  preserve_sources_list: false
  primary: [{arches: [default], uri: "file:/srv/archive"}]
  security: [{arches: [default], uri: "file:/srv/security", key: <other.asc>}]
  disable_suites: [backports]
