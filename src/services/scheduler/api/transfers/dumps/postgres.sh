# shellcheck shell=sh
# Runs in an instance of PostgreSQL, with the variables of the official image. The scheduler appends the name of a function.
set -e
[ -z "$POSTGRES_USER_FILE" ] || POSTGRES_USER=$(cat "$POSTGRES_USER_FILE")
[ -z "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
[ -z "$POSTGRES_DB_FILE" ] || POSTGRES_DB=$(cat "$POSTGRES_DB_FILE")
export PGUSER="${POSTGRES_USER:-postgres}" PGPASSWORD="${POSTGRES_PASSWORD:-$PGPASSWORD}"
database=${POSTGRES_DB:-$PGUSER}
# A database may share its variables with its clients. They must not lead to another server.
unset PGHOSTADDR PGSERVICE PGDATABASE PGSSLMODE
case $PGHOST in
/*) ;;
localhost) ;;
127.0.0.1) ;;
*) unset PGHOST ;;
esac

sql() { psql --no-psqlrc --no-password --quiet --output=/dev/null -v ON_ERROR_STOP=1 --file=- "$@"; }

# While the image creates its files, it runs a server that has no TCP port. A server that answers may recover for long.
await_server() {
    seconds=0
    while :; do
        state=0
        pg_isready -q -h 127.0.0.1 || state=$?
        [ $state != 0 ] || break
        [ $state -le 2 ] || exit 1
        seconds=$((seconds + 1))
        limit=$1
        [ $state != 1 ] || limit=600
        [ $seconds -lt "$limit" ] || { echo "PostgreSQL does not answer on port ${PGPORT:-5432}; set PGPORT for another" >&2; exit 1; }
        sleep 1
    done
    pg_isready -q || export PGHOST=127.0.0.1
}

# Only with --clean does the dump have the settings and the grants of the database `postgres`.
dump() {
    await_server 60
    pg_dumpall --no-password --clean --if-exists
}

# Reads all tables, unless the files have another password.
check() {
    await_server 60
    sql -d template1 </dev/null 2>/dev/null || return 0
    pg_dumpall --no-password >/dev/null
}

keep_password() {
    await_server 60
    [ -n "$POSTGRES_PASSWORD" ] || return 0
    sql -d template1 <<'SQL'
\set password `printf %s "$PGPASSWORD"`
ALTER ROLE CURRENT_USER PASSWORD :'password';
SQL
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

# The scheduler reads the errors in English. TimescaleDB needs its setting to load a dump.
load_into() {
    PGOPTIONS='-c lc_messages=C -c timescaledb.restoring=on' LANGUAGE=C sql -d "$1"
}

# With an argument, the roles that the image's scripts have created stay, with their passwords.
load_all() {
    start_empty postgres
    sql -d postgres -v "keeps_roles=$1" <<'SQL'
SELECT format('ALTER DATABASE %I IS_TEMPLATE false', datname),
       format('DROP DATABASE %I %s', datname, CASE WHEN current_setting('server_version_num')::int >= 130000 THEN '(FORCE)' END)
    FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1') \gexec
SELECT format('DROP ROLE %I', rolname) FROM pg_roles WHERE rolname <> current_user AND rolname !~ '^pg_' AND :'keeps_roles' = '' \gexec
SQL
    load_into postgres
}

# The functions for a copy get the main user and the main database of the other app.
load_copy() {
    await_server 600
    own_accounts=$(accounts '')
    load_all keep
    take_over "$2" "$own_accounts"
}

adopt_files() {
    await_server 60
    sql -d template1 </dev/null 2>/dev/null || sql -d template1 -U "$1" -v "user=$PGUSER" <<'SQL'
CREATE ROLE :"user" SUPERUSER LOGIN;
SQL
    keep_password
    take_over "$2" ''
}

# The other roles that can log in with a password, apart from those in the argument.
accounts() {
    psql --no-psqlrc --no-password -qAt -v ON_ERROR_STOP=1 -v "known=$1" -d template1 <<'SQL'
SELECT string_agg(rolname, ', ' ORDER BY rolname) FROM pg_authid
    WHERE rolcanlogin AND rolpassword IS NOT NULL AND rolname <> current_user AND rolname <> ALL (string_to_array(:'known', ', '));
SQL
}

# Gives the main database the name that this app's clients use.
take_over() {
    sql -d template1 -v "old=$1" -v "new=$database" <<'SQL'
SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname IN (:'old', :'new') AND :'old' <> :'new';
SELECT CASE WHEN :'new' = 'postgres' THEN 'DROP DATABASE postgres' END, format('ALTER DATABASE %I RENAME TO %I', datname, :'new'),
       CASE WHEN datname = 'postgres' THEN 'CREATE DATABASE postgres TEMPLATE template0' END
    FROM pg_database WHERE datname = :'old' AND datname <> :'new'
    AND (:'new' = 'postgres' OR :'new' NOT IN (SELECT datname FROM pg_database)) \gexec
SQL
    sql -d "$database" </dev/null
    others=$(accounts "$2")
    [ -z "$others" ] || echo "mesoform: these accounts have the passwords of the original: $others" >&2
}

load_one() {
    start_empty "$database"
    load_into "$database"
}

# From the custom format of pg_dump.
convert_to_sql() {
    pg_restore --file=-
}
