# shellcheck shell=sh
# Runs in an instance of MySQL or MariaDB, with the variables of the official images. The scheduler appends the name of a function.
set -e
export MYSQL_PWD="${MARIADB_ROOT_PASSWORD:-$MYSQL_ROOT_PASSWORD}"
file=${MARIADB_ROOT_PASSWORD_FILE:-$MYSQL_ROOT_PASSWORD_FILE}
[ -z "$file" ] || MYSQL_PWD=$(cat "$file")
database=${MARIADB_DATABASE:-$MYSQL_DATABASE}
client=$(command -v mariadb || command -v mysql) || { echo "the image has neither mariadb nor mysql" >&2; exit 1; }

# While the image creates its files, it runs a server without a network.
await_server() {
    seconds=0
    until answer=$("$client" -uroot -NBe "SELECT IF(@@skip_networking, 'starting', 'ready')" 2>&1) && [ "${answer%ready}" != "$answer" ]; do
        seconds=$((seconds + 1))
        [ $seconds -lt "$1" ] || { echo "root cannot log in with MYSQL_ROOT_PASSWORD or MARIADB_ROOT_PASSWORD: $answer" >&2; exit 1; }
        sleep 1
    done
}

dump() {
    await_server 60
    set -- -uroot --all-databases --single-transaction --routines --events --hex-blob --flush-privileges --max-allowed-packet=1G
    if command -v mariadb-dump >/dev/null; then mariadb-dump "$@"; else mysqldump --loose-set-gtid-purged=OFF "$@"; fi
}

# MariaDB's image keeps a random password for its health check in the new volume. So that account must stay as it is.
load() {
    await_server 600
    {
        echo "/*M!100400 CREATE TEMPORARY TABLE mysql.kept AS SELECT * FROM mysql.global_priv WHERE User = 'healthcheck' */;"
        cat
        echo "/*M!100400 REPLACE INTO mysql.global_priv SELECT * FROM mysql.kept */; FLUSH PRIVILEGES;"
    } | "$client" -uroot --max-allowed-packet=1G ${database:+"--database=$database"}
}
