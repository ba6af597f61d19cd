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
      source: deb [signed-by=$KEY_FILE] http://127.0.0.1/shop $RELEASE stable
      key: <signing.asc>
    appended:
      source: deb-src http://127.0.0.1/more $RELEASE main
      filename: shop
    only.the.key:
      key: <signing.asc>
    replaced:
      source: deb http://127.0.0.1/new/$(ARCH) /
      append: false
write_files:
  - {path: /etc/apt/sources.list.d/replaced.list, content: "# old\n"}
  - {path: /etc/apt/sources.list.d/shop.list, content: "# old\n"}
  - {path: /etc/apt/apt.conf.d/10retries, content: "Acquire::Retries 0;\n"}
packages: [pwgen]
runcmd:
  - echo get pwgen/length | debconf-communicate >/srv/answer
