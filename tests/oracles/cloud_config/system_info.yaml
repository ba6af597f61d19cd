#cloud-config
system_info:
  distro: debian
  default_user: {name: ann, shell: /bin/sh, groups: [adm]}
users: [default, {name: web, home: /srv/stray}]
debug: {verbose: false}
