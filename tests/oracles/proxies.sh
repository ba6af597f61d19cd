#!/bin/sh
# Installs Debian's HAProxy, and the servers behind it in the comparison with the load balancer, if they are missing.
set -eu

PATH=$PATH:/usr/sbin
policy=/usr/sbin/policy-rc.d

is_installed() {
    command -v haproxy && command -v nginx && /usr/bin/python3 -c 'import grpc, gunicorn'
} >/dev/null 2>&1

is_installed && exit 0
# The packages must not start their services on this machine.
if [ ! -e "$policy" ]; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod 0755 "$policy"
fi
install="apt-get install -qq -y --no-install-recommends haproxy nginx-light python3-gunicorn python3-grpcio"
DEBIAN_FRONTEND=noninteractive
export DEBIAN_FRONTEND
$install >&2 || { apt-get update -qq >&2 && $install >&2; }
is_installed
