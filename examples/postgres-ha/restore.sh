#!/bin/bash
# Loads the output of dump.sh into a new database. Only if that succeeds, it takes the place of `app`.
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

sql -v "old=app_until_$(date -u +%Y%m%d_%H%M%S)" <<'SQL' || { sql -c 'ALTER DATABASE app ALLOW_CONNECTIONS true'; exit 1; }
SELECT 'CREATE DATABASE app' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'app') \gexec
ALTER DATABASE app ALLOW_CONNECTIONS false;
SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname = 'app';
BEGIN;
ALTER DATABASE app RENAME TO :"old";
ALTER DATABASE :"old" ALLOW_CONNECTIONS true;
ALTER DATABASE app_loading RENAME TO app;
COMMIT;
SQL
