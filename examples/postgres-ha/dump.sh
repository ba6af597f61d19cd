#!/bin/bash
# Prints the roles and databases as SQL. Loading it changes nothing that is in use: each database gets the name NAME_restored,
# missing roles get no login, and the rights and passwords of roles are comments, which restore.sh saves for use-restored.sh.
set -euo pipefail
export PGDATABASE=postgres
echo '-- A dump of pg/admin.'
# The passwords of these three roles come from secrets.
pg_dumpall --roles-only | sed -E \
    -e 's/^CREATE ROLE .*/DO $$ BEGIN & EXCEPTION WHEN duplicate_object THEN END $$;/; t' \
    -e "/^ALTER ROLE (postgres|replicator|app) WITH /s/ PASSWORD '[^']*'//" \
    -e 's/^/--role /'

psql -At -F $'\t' -c "SELECT datname, quote_ident(datname), quote_ident(datname || '_being_restored'), quote_ident(datname || '_restored')
    FROM pg_database WHERE NOT datistemplate AND datname !~ '^postgres$|_(restored|until_[0-9_]+)$'" |
    while IFS=$'\t' read -r name quoted loading restored; do
        echo "DROP DATABASE IF EXISTS $loading (FORCE);"
        # Only --create saves the settings and grants of the database itself. This renames it outside of the rows.
        PGDATABASE=$name pg_dump --create | old=$quoted new=$loading perl -pe '
            next if /^COPY .* FROM stdin;$/ .. /^\\\.$/;
            s/^\\connect .*/\\connect $ENV{new}/;
            s/^((CREATE|ALTER|COMMENT|GRANT|REVOKE) .*?DATABASE) \Q$ENV{old}\E /$1 $ENV{new} /'
        printf '%s\n' 'ANALYZE;' '\connect postgres' "DROP DATABASE IF EXISTS $restored (FORCE);" "ALTER DATABASE $loading RENAME TO $restored;"
    done
echo '-- All databases are complete.'
