#!/bin/bash
# Lets the database `app_restored` take the place of `app`, which stays under another name.
set -euo pipefail
sql() { psql --quiet --output=/dev/null -v ON_ERROR_STOP=1 "$@"; }

# Fails before any session ends, if no backup was imported.
sql -c 'SELECT' app_restored
sql -v "old=app_until_$(date -u +%Y%m%d_%H%M%S)" <<'SQL' || { sql -c 'ALTER DATABASE app ALLOW_CONNECTIONS true'; exit 1; }
SELECT 'CREATE DATABASE app' WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = 'app') \gexec
ALTER DATABASE app ALLOW_CONNECTIONS false;
SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname = 'app';
BEGIN;
ALTER DATABASE app RENAME TO :"old";
ALTER DATABASE :"old" ALLOW_CONNECTIONS true;
ALTER DATABASE app_restored RENAME TO app;
COMMIT;
SQL
