#cloud-config
apt:
  preserve_sources_list: false
  primary:
    - {arches: [s390x], uri: "file:/srv/other"}
    - {arches: [default], uri: "file:/srv/archive", key: <other.asc>}
  disable_suites: [updates, $RELEASE-security]
  sources_list: |
    deb [trusted=yes] $MIRROR ./
    deb $PRIMARY $RELEASE-updates main
    deb [arch=amd64 lang=en] $SECURITY ${RELEASE}-security main
  conf: |
    APT::Install-Recommends "false";
  proxy: http://127.0.0.1:3128
  https_proxy: http://ann:secret@127.0.0.1:3129
  debconf_selections:
    set1: pwgen pwgen/length string 12
  sources:
    shop.list:
      source: deb [trusted=yes signed-by=$KEY_FILE] file:/srv/shop $RELEASE/
      key: <signing.asc>
    appended:
      source: deb [trusted=yes] file:/srv/more ./
      filename: shop
    only.the.key:
      key: <signing.asc>
    replaced:
      source: "# deb http://127.0.0.1/new/$(ARCH) /"
      append: false
write_files:
  - {path: /etc/apt/sources.list.d/replaced.list, content: "# old\n"}
  - {path: /etc/apt/sources.list.d/shop.list, content: "# old\n"}
  - {path: /srv/more/Packages}
bootcmd:
  - install -D /dev/null "/srv/shop/$(lsb_release -cs)/Packages"
packages: [pwgen]
runcmd:
  - echo get pwgen/length | debconf-communicate >/srv/answer
