#cloud-config
apt_preserve_sources_list: false
apt_mirror: file:/srv/archive
apt_custom_sources_list: |
  deb [trusted=yes] $MIRROR ./
apt_proxy: http://127.0.0.1:3128
apt_https_proxy: http://127.0.0.1:3129
apt_sources:
  - source: "# second in the alphabet"
  - source: "# first in the alphabet"
  - {source: "# replaced", filename: shop.list}
  - {source: "# $MIRROR $RELEASE", filename: shop.list, key: <signing.asc>}
