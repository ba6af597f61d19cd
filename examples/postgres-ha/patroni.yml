# start-patroni.sh adds the name and the address, and pg.yml the users and passwords.
scope: pg
restapi: {listen: "0.0.0.0:8008"}
watchdog: {mode: "off"}

etcd3:
  hosts: [0.etcd-pg.marathon.mesos, 1.etcd-pg.marathon.mesos, 2.etcd-pg.marathon.mesos]
  protocol: https
  cacert: /etc/etcd.pem
  cert: /etc/etcd.pem

# Only the first start reads this part. Later, change the values of `dcs` with `patronictl edit-config`.
bootstrap:
  initdb: [data-checksums]
  post_bootstrap: create-database.sh
  dcs:
    # A standby takes over when the primary has been silent for `ttl` seconds. 20 is Patroni's minimum.
    ttl: 20
    loop_wait: 3
    retry_timeout: 8
    # Each commit waits for one standby, and only that standby may take over. So a former primary cannot confirm writes.
    synchronous_mode: true
    synchronous_mode_strict: true
    # Without etcd, the primary continues while it reaches both standbys.
    failsafe_mode: true
    # The servers keep the WAL for an absent one for this long, up to max_slot_wal_keep_size.
    member_slots_ttl: 7d
    postgresql: {use_pg_rewind: true}

postgresql:
  listen: 0.0.0.0:5432
  data_dir: /data/postgres
  use_unix_socket: true
  basebackup: {checkpoint: fast}
  pg_hba:
    - local all all peer
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
  parameters:
    unix_socket_directories: /var/run/postgresql
    max_slot_wal_keep_size: 4GB
    # Commits wait for a dead standby until this ends its connection.
    wal_sender_timeout: 10s
    # Ends the sessions of a dead proxy, which may hold locks.
    tcp_keepalives_idle: 10
    tcp_keepalives_interval: 5
    tcp_keepalives_count: 4
