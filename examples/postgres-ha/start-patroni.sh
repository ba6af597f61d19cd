#!/bin/bash
set -euo pipefail
# With addresses instead of names, replication does not depend on DNS.
read -r address _ < <(hostname -I)
export PATRONI_NAME=server-$MESOFORM_INSTANCE_INDEX
export PATRONI_RESTAPI_CONNECT_ADDRESS=$address:8008 PATRONI_POSTGRESQL_CONNECT_ADDRESS=$address:5432

# After a crash, this file has a process id that the new container may use for something else.
rm -f /data/postgres/postmaster.pid
exec patroni /opt/pg/patroni.yml
