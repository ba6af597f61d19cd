#!/bin/bash
# Loads the output of dump.sh beside the databases that are in use. An import also follows the loss of the host of
# pg/admin, when these are intact.
set -euo pipefail
export PGDATABASE=postgres PGOPTIONS='-c client_min_messages=warning'
sql() { psql --quiet --output=/dev/null -v ON_ERROR_STOP=1 "$@"; }

# Any other dump would change the databases that are in use.
read -r title
[ "$title" = '-- A dump of pg/admin.' ] || { echo 'this is no backup of pg/admin; load other dumps with psql' >&2; exit 1; }

# `mesoform backup verify` runs this without a network, so it needs a server of its own.
addresses=$(hostname -I)
if [ -z "$addresses" ]; then
    export PGHOST=/var/run/postgresql PGDATA=/data/verify
    initdb --no-sync --auth=peer >/dev/null
    pg_ctl start --silent --log=/data/verify.log --options='-c fsync=off'
    trap 'pg_ctl stop --silent' EXIT
fi

# psql would accept a dump that ends early.
umask 077
awk '/^DROP DATABASE/ { past_roles = 1 } !past_roles && sub(/^--role /, "") { print >"/data/roles.sql"; next } { print; last = $0 }
    END { if (last != "-- All databases are complete.") { print "the dump is incomplete" >"/dev/stderr"; exit 1 } }' | sql
echo 'the backup is loaded, but NOT YET IN USE; run: mesoform app exec pg/admin -- use-restored.sh' >&2
