# PostgreSQL that outlives a host. docs/apps/postgres-ha.md has the steps.
# The other files have the DNS names of these apps, so keep their ids.
# The port mappings are for the health checks. No app has a host port.
id: /pg
apps:
  # Stores which server is the primary.
  - id: etcd
    args: [start-etcd.sh]
    instances: 3
    cpus: 0.1
    mem: 256
    container:
      docker: {image: postgres-ha}
      portMappings: [{containerPort: 2381}]
      volumes:
        - {containerPath: /data, mode: RW, persistent: {size: 256}}
        - {containerPath: /etc/etcd.pem, secret: etcd}
    networks: [{mode: container}]
    constraints: [[hostname, UNIQUE]]
    secrets: {etcd: {source: pg/etcd.pem}}
    healthChecks:
      - {protocol: HTTP, path: /health, intervalSeconds: 5, timeoutSeconds: 4, maxConsecutiveFailures: 0}
    taskKillGracePeriodSeconds: 15
    labels: &replicated {MESOFORM_STABLE_INDEX: true, MESOFORM_EXPOSE: false, MESOFORM_BACKUP_VOLUMES: /data=none}

  # Patroni runs PostgreSQL, as the primary or as a standby.
  - id: server
    args: [start-patroni.sh]
    instances: 3
    cpus: 0.5
    mem: 768
    dependencies: [/pg/etcd]
    container:
      docker: {image: postgres-ha, parameters: [{key: shm-size, value: 256m}]}
      portMappings: [{containerPort: 8008}]
      volumes:
        - {containerPath: /data, mode: RW, persistent: {size: 512}}
        - {containerPath: /etc/etcd.pem, secret: etcd}
    networks: [{mode: container}]
    constraints: [[hostname, UNIQUE]]
    secrets:
      etcd: {source: pg/etcd.pem}
      admin: {source: pg/admin-password}
      patroni: {source: pg/patroni-password}
      app: {source: pg/app-password}
    env:
      PATRONI_SUPERUSER_PASSWORD: {secret: admin}
      PATRONI_REPLICATION_PASSWORD: {secret: patroni}
      PATRONI_RESTAPI_PASSWORD: {secret: patroni}
      PATRONI_SUPERUSER_USERNAME: postgres
      PATRONI_REPLICATION_USERNAME: replicator
      PATRONI_RESTAPI_USERNAME: patroni
      APP_PASSWORD: {secret: app}
    healthChecks:
      # Restarts a Patroni that hangs.
      - {protocol: MESOS_HTTP, path: /liveness, delaySeconds: 1, intervalSeconds: 5, timeoutSeconds: 4, maxConsecutiveFailures: 6}
      # Lets an update wait until a standby has caught up. It never kills, since a recovery may take long.
      - {protocol: HTTP, path: "/read-only?lag=64MB", intervalSeconds: 5, timeoutSeconds: 4, maxConsecutiveFailures: 0}
    taskKillGracePeriodSeconds: 60
    labels: *replicated

  # Clients connect to primary.pg.marathon.mesos.
  - id: primary
    args: [haproxy, -f, /opt/pg/haproxy.cfg]
    instances: 2
    cpus: 0.1
    mem: 128
    dependencies: [/pg/server]
    container:
      docker: {image: postgres-ha}
      portMappings: [{containerPort: 8404}]
    networks: [{mode: container}]
    constraints: [[hostname, UNIQUE]]
    upgradeStrategy: {minimumHealthCapacity: 0.5, maximumOverCapacity: 0}
    healthChecks:
      - {protocol: HTTP, path: /health, intervalSeconds: 3, timeoutSeconds: 2, maxConsecutiveFailures: 0}
    labels: {MESOFORM_EXPOSE: false, MESOFORM_DRAIN_DELAY_SECONDS: 3}

  # Gives the backups one dump instead of one for each server. Backups only include apps with a volume.
  - id: admin
    args: [sleep, infinity]
    cpus: 0.1
    mem: 384
    dependencies: [/pg/primary]
    container:
      docker: {image: postgres-ha}
      volumes: [{containerPath: /data, mode: RW, persistent: {size: 64}}]
    networks: [{mode: container}]
    secrets: {admin: {source: pg/admin-password}}
    env: {PGHOST: primary.pg.marathon.mesos, PGDATABASE: app, PGPASSWORD: {secret: admin}, PGCONNECT_TIMEOUT: 10}
    healthChecks:
      - {protocol: COMMAND, command: {value: check-standby.sh}, delaySeconds: 1, gracePeriodSeconds: 30, intervalSeconds: 10, timeoutSeconds: 8, maxConsecutiveFailures: 0}
    labels: {MESOFORM_EXPOSE: false, MESOFORM_BACKUP_COMMAND: dump.sh, MESOFORM_RESTORE_COMMAND: restore.sh}
