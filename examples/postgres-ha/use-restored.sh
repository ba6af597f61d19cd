#!/bin/bash
# use-restored.sh [COPY]    lets a database such as app_restored or app_until_… take the place of `app`, which is kept
# use-restored.sh --roles   gives the roles the rights and passwords that they have in the imported backup
set -euo pipefail
export PGDATABASE=postgres
copy=${1:-app_restored}
name=$(sed -E 's/_(restored|until_[0-9_]+)$//' <<<"$copy")
old=${name}_until_$(date -u +%Y%m%d_%H%M%S)
sql() { psql --quiet --output=/dev/null -v ON_ERROR_STOP=1 -v "copy=$copy" -v "name=$name" -v "old=$old" "$@"; }
[ "$copy" != --roles ] || { sql --single-transaction --file=/data/roles.sql; exit; }
[ "$copy" != "$name" ] || { echo "name a copy, such as ${name}_restored; psql --list shows them" >&2; exit 1; }

# Fails before any session ends, if the copy does not exist.
sql -c SELECT "$copy"
sql <<'SQL' || { sql <<<'ALTER DATABASE :"name" ALLOW_CONNECTIONS true'; exit 1; }
SELECT format('CREATE DATABASE %I', :'name') WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = :'name') \gexec
ALTER DATABASE :"name" ALLOW_CONNECTIONS false;
SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname IN (:'name', :'copy');
BEGIN;
ALTER DATABASE :"name" RENAME TO :"old";
ALTER DATABASE :"old" ALLOW_CONNECTIONS true;
ALTER DATABASE :"copy" RENAME TO :"name";
COMMIT;
SQL
echo "$copy is now $name; to go back, run: use-restored.sh $old"
