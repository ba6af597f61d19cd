#!/bin/bash
# Loads the output of dump.sh into the database `app_restored`. It leaves `app` alone, since an import also follows
# the loss of the host of pg/admin, when `app` is intact.
set -euo pipefail
sql() { psql --quiet --output=/dev/null -v ON_ERROR_STOP=1 "$@"; }

# `mesoform backup verify` runs this without a network, so it needs a server of its own.
addresses=$(hostname -I)
if [ -z "$addresses" ]; then
    export PGHOST=/var/run/postgresql PGDATA=/data/verify
    initdb --no-sync --auth=peer >/dev/null
    pg_ctl start --silent --log=/data/verify.log --options='-c fsync=off'
    trap 'pg_ctl stop --silent' EXIT
    sql -c 'CREATE ROLE app' -c 'CREATE ROLE replicator'
fi

sql -c 'SET client_min_messages = warning' -c 'DROP DATABASE IF EXISTS app_loading (FORCE)'
sql -c 'CREATE DATABASE app_loading OWNER app TEMPLATE template0'
# psql would accept a dump that ends early.
awk '{ print } $0 == "-- PostgreSQL database dump complete" { complete = 1 }
    END { if (!complete) { print "the dump is incomplete" >"/dev/stderr"; exit 1 } }' | sql app_loading
sql -c ANALYZE app_loading
sql -c 'DROP DATABASE IF EXISTS app_restored (FORCE)' -c 'ALTER DATABASE app_loading RENAME TO app_restored'
