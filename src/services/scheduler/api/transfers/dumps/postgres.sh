# shellcheck shell=sh
# Runs in an instance of PostgreSQL, with the variables of the official image. The scheduler appends the name of a function.
set -e
[ -z "$POSTGRES_USER_FILE" ] || POSTGRES_USER=$(cat "$POSTGRES_USER_FILE")
[ -z "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
[ -z "$POSTGRES_DB_FILE" ] || POSTGRES_DB=$(cat "$POSTGRES_DB_FILE")
export PGUSER="${POSTGRES_USER:-postgres}" PGPASSWORD="${POSTGRES_PASSWORD:-$PGPASSWORD}"
database=${POSTGRES_DB:-$PGUSER}

sql() { psql --no-psqlrc --no-password --quiet --output=/dev/null -v ON_ERROR_STOP=1 "$@"; }

# While the image creates its files, it runs a server that has no TCP port.
await_server() {
    seconds=0
    while :; do
        pg_isready -q -h 127.0.0.1 && return
        [ $? -le 2 ] || exit 1
        seconds=$((seconds + 1))
        [ $seconds -lt "$1" ] || { echo "PostgreSQL does not answer on port ${PGPORT:-5432}; set PGPORT for another" >&2; exit 1; }
        sleep 1
    done
}

dump() {
    await_server 60
    pg_dumpall --no-password
}

# Removes what the image and its scripts have created in the new volume, since the dump creates it again.
start_empty() {
    await_server 600
    sql -d template1 -v "database=$1" <<'SQL'
SELECT format('DROP DATABASE %I %s', datname, CASE WHEN current_setting('server_version_num')::int >= 130000 THEN '(FORCE)' END)
    FROM pg_database WHERE NOT datistemplate AND datname IN ('postgres', :'database') \gexec
SELECT DISTINCT format('CREATE DATABASE %I TEMPLATE template0', name) FROM unnest(ARRAY['postgres', :'database']) name \gexec
SQL
}

# With an argument, the user keeps the password that the image has just set.
load_all() {
    start_empty postgres
    sql -d postgres <<'SQL'
SELECT format('ALTER DATABASE %I IS_TEMPLATE false', datname),
       format('DROP DATABASE %I %s', datname, CASE WHEN current_setting('server_version_num')::int >= 130000 THEN '(FORCE)' END)
    FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1') \gexec
SELECT format('DROP ROLE %I', rolname) FROM pg_roles WHERE rolname <> current_user AND rolname !~ '^pg_' \gexec
SQL
    # Roles come before the first database. This user exists already, and a dump with --clean would drop it.
    awk -v keeps_password="$1" 'in_database { print; next }
        /^\\connect / { in_database = 1 }
        /^DROP / || $0 == "CREATE ROLE " ENVIRON["PGUSER"] ";" || $0 == "CREATE ROLE \"" ENVIRON["PGUSER"] "\";" { next }
        keeps_password && /^ALTER ROLE / && ($3 == ENVIRON["PGUSER"] || $3 == "\"" ENVIRON["PGUSER"] "\"") { sub(/ PASSWORD [^ ;]*/, "") }
        { print }' | sql -d postgres
}

# The dump of one database lacks the roles that it names. They are created without a login.
load_one() {
    start_empty "$database"
    awk 'function create(role) {
            if (role !~ /^("-?"|PUBLIC|"?pg_.*)$/ && !seen[role]++)
                print "DO $$ BEGIN CREATE ROLE " role "; EXCEPTION WHEN duplicate_object THEN END $$;"
        }
        in_data { in_data = $0 != "\\."; print; next }
        /^COPY .* FROM stdin;$/ { in_data = 1 }
        /^-- Name: .*; Owner: / { in_grants = /; Type: (DEFAULT )?ACL;/; role = $0; sub(/.*; Owner: /, "", role); create("\"" role "\"") }
        in_grants && / TO .*;$/ { role = $0; sub(/( WITH GRANT OPTION)?;$/, "", role); sub(/.* TO /, "", role); create(role) }
        { print }' | sql -d "$database"
}

# The custom format of pg_dump.
load_archive() {
    pg_restore --file=- | load_one
}
