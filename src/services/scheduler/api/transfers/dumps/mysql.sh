# shellcheck shell=sh
# Runs in an instance of MySQL or MariaDB, with the variables of the official images. The scheduler appends the name of a function.
set -e
export MYSQL_PWD="${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD}"
file=${MARIADB_ROOT_PASSWORD_FILE:-$MYSQL_ROOT_PASSWORD_FILE}
[ -z "$file" ] || MYSQL_PWD=$(cat "$file")
database=${MARIADB_DATABASE:-$MYSQL_DATABASE}
client=$(command -v mariadb || command -v mysql) || { echo "the image has neither mariadb nor mysql" >&2; exit 1; }
# A database may share its variables with its clients. They must not lead to another server.
[ "$MYSQL_HOST" = 127.0.0.1 ] || unset MYSQL_HOST
[ "$MARIADB_HOST" = 127.0.0.1 ] || unset MARIADB_HOST

# While the image creates its files, it runs a server without a network.
await_server() {
    seconds=0
    until answer=$("$client" -uroot -NBe "SELECT IF(@@skip_networking, 'starting', 'ready')" 2>&1) && [ "${answer%ready}" != "$answer" ]; do
        seconds=$((seconds + 1))
        [ $seconds -lt "$1" ] || { echo "root cannot log in with MYSQL_ROOT_PASSWORD or MARIADB_ROOT_PASSWORD: $answer" >&2; exit 1; }
        sleep 1
    done
}

describe_views="SELECT CONCAT('SHOW FIELDS FROM \`', REPLACE(TABLE_SCHEMA, '\`', '\`\`'), '\`.\`', REPLACE(TABLE_NAME, '\`', '\`\`'), '\`;')
    FROM information_schema.TABLES WHERE TABLE_TYPE = 'VIEW' AND TABLE_SCHEMA <> 'sys'"

# A view whose table has changed would end the whole dump.
dump() {
    await_server 60
    set -f -- -uroot --all-databases --single-transaction --routines --events --hex-blob --flush-privileges --max-allowed-packet=1G
    answers=$("$client" -uroot -NBre "$describe_views" | "$client" -uroot --force 2>&1 >/dev/null) || true
    IFS='
'
    names=
    for answer in $answers; do
        view=${answer#"ERROR 1356 "*"View '"}
        [ "$view" != "$answer" ] || continue
        view=${view%%"' references "*}
        set -- "$@" "--ignore-table=$view"
        printf '%s\n' "-- Left out, since it is broken: view $view"
        names="$names $view"
    done
    if command -v mariadb-dump >/dev/null; then mariadb-dump "$@"; else mysqldump --loose-set-gtid-purged=OFF "$@"; fi
    [ -z "$names" ] || printf '%s\n' "mesoform: it lacks these views, which are broken:$names" >&2
}

# The files may have other passwords, so a refusal also shows that the server has started. Otherwise all tables are read.
check() {
    seconds=0
    until answer=$("$client" -uroot -NBe 'SELECT 1' 2>&1) || [ "${answer#*ERROR 1045}" != "$answer" ]; do
        seconds=$((seconds + 1))
        [ $seconds -lt 600 ] || { echo "the server does not answer: $answer" >&2; exit 1; }
        sleep 1
    done
    [ "${answer#*ERROR 1045}" != "$answer" ] || dump >/dev/null
}

# With an argument, all accounts of the new volume keep their passwords. That of MariaDB's health check always does, since
# the image keeps a random one in the volume. The scheduler judges the errors by their lines, and knows of the first one here.
load() {
    await_server 600
    is_kept="User = 'healthcheck'"
    [ -z "$1" ] || is_kept=TRUE
    {
        printf '%s ' "/*M!100400 CREATE TEMPORARY TABLE mysql.kept AS SELECT * FROM mysql.global_priv WHERE $is_kept */;"
        [ -z "$1" ] || printf '%s ' '/*!50700 CREATE TEMPORARY TABLE mysql.kept AS SELECT * FROM mysql.user */;'
        echo 'SET GLOBAL log_bin_trust_function_creators = 1;'
        cat
        echo '/*M!100400 REPLACE INTO mysql.global_priv SELECT * FROM mysql.kept */;'
        [ -z "$1" ] || echo '/*!50700 REPLACE INTO mysql.user SELECT * FROM mysql.kept */;'
        echo 'FLUSH PRIVILEGES;'
    } | "$client" -uroot --force --max-allowed-packet=1G ${database:+"--database=$database"} >/dev/null
    [ -z "$1" ] || echo "mesoform: accounts that the image has not created have the passwords of the original" >&2
}
