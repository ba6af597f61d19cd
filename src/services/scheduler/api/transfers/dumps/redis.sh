# shellcheck shell=sh
# Runs in an instance of Redis or Valkey before its snapshot. By default, these write their file only every few minutes, or hourly.
# Standard input has three lines from the server's arguments, which may be empty: the port, the password or its variable, and the file of settings.
set -e
read -r port
read -r password
read -r file
setting() { [ ! -r "$file" ] || sed -n "s/^[[:space:]]*$1[[:space:]]*[\"']\{0,1\}\([^\"']*\).*/\1/p" "$file" | tr -d '\r' | tail -n 1; }
port=${port:-$(setting 'port ')}
client=$(command -v redis-cli || command -v valkey-cli) || { echo "the image has no redis-cli" >&2; exit 1; }
case $password in
\$*) eval "password=\$$(printf %s "$password" | tr -cd A-Za-z0-9_)" ;;
esac
password=${password:-$(setting 'requirepass ')}
export REDISCLI_AUTH="${password:-${REDISCLI_AUTH:-${REDIS_PASSWORD:-$VALKEY_PASSWORD}}}"
[ -n "$REDISCLI_AUTH" ] || unset REDISCLI_AUTH

ask() { "$client" -p "${port:-6379}" "$@" 2>&1; }
says() { [ "${state#*"$1"}" != "$state" ]; }

await_save() {
    seconds=0
    while state=$(ask info persistence) || true; ! says rdb_bgsave_in_progress:0; do
        says rdb_bgsave_in_progress:1 || { echo "$state" >&2; exit 1; }
        seconds=$((seconds + 1))
        [ $seconds -lt 600 ] || { echo "it has not saved within 10 minutes" >&2; exit 1; }
        sleep 1
    done
}

await_save
# The log has each write, and a server without times to save is a cache.
if says aof_enabled:1 || says rdb_changes_since_last_save:0 || [ "$(ask config get save)" = save ]; then exit 0; fi
state=$(ask bgsave) || true
says 'Background sav' || { echo "$state" >&2; exit 1; }
await_save
says rdb_last_bgsave_status:ok || { echo "its save has failed" >&2; exit 1; }
