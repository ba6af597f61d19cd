#!/bin/bash
set -euo pipefail
[ "$MARATHON_APP_ID" = /pg/server ] || { echo "a copy would join /pg, whose names this image has; use another cluster" >&2; exit 1; }
# With addresses instead of names, replication does not depend on DNS.
read -r address _ < <(hostname -I)
export PATRONI_NAME=server-$MESOFORM_INSTANCE_INDEX
export PATRONI_RESTAPI_CONNECT_ADDRESS=$address:8008 PATRONI_POSTGRESQL_CONNECT_ADDRESS=$address:5432

# With a wrong password, a standby would look healthy without following the primary. Ending here stops an update at its first server.
check_password() {
    local servers=({0,1,2}.server-pg.marathon.mesos) IFS=,
    [[ $(PGPASSWORD=$3 PGCONNECT_TIMEOUT=2 psql -h "${servers[*]}" -U "$1" -c SELECT postgres 2>&1) = *'password authentication failed'* ]] || return 0
    echo "the secret $2 is not the password of the role $1; change the role first, or run: mesoform secret rollback $2" >&2
    has_wrong_password=yes
}
check_password postgres pg/admin-password "$PATRONI_SUPERUSER_PASSWORD"
check_password replicator pg/patroni-password "$PATRONI_REPLICATION_PASSWORD"
[ -z "${has_wrong_password:-}" ] || exit 1

# After a crash, this file has a process id that the new container may use for something else.
rm -f /data/postgres/postmaster.pid
exec patroni /opt/pg/patroni.yml
