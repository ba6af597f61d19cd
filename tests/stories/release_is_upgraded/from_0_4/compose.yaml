# Each kind of mount, below /mounts. `mod.rs` has the other files of the project.
name: notes

services:
  writer:
    build: image
    command: sleep 100000
    stop_grace_period: 1s
    volumes:
      - named:/mounts/named
      - shared:/mounts/shared
      - {type: volume, source: parts, target: /mounts/subpath, volume: {subpath: one}}
      - /mounts/anonymous
      - ./missing:/mounts/missing
      - ./state:/mounts/copied
      - ../beside:/mounts/beside
      - ~/home:/mounts/home
      - /srv/notes:/mounts/host
      - ./texts:/mounts/read-only:ro
      - ./single:/mounts/single
      - ./src:/mounts/code
      - external:/mounts/external
    tmpfs: [/mounts/tmpfs]
    secrets: [{source: password, target: /mounts/secret}]
    configs: [{source: settings, target: /mounts/config}]
    depends_on:
      migrate: {condition: service_completed_successfully}
    x-mesoform:
      labels: {MESOFORM_BACKUP: live}

  migrate:
    image: debian:12
    command: [sh, -c, "echo migrated >/mounts/shared/migrations"]
    volumes: ["shared:/mounts/shared"]

volumes:
  named:
  shared:
  parts:
  # The hosts have no driver that keeps data.
  external:
    driver_opts: {type: ramfs, device: ramfs}

secrets:
  password: {file: password}

configs:
  settings: {content: "from the Compose file"}
