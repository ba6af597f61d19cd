#!/bin/sh
# cloud-init-per FREQUENCY NAME COMMAND...: runs a command once, once per machine id (instance), or always.
# As with cloud-init's program, a command that has failed counts as run, and - and _ in NAME are the same.
refuse() {
    echo "cloud-init-per: $1; usage: cloud-init-per once|instance|always NAME COMMAND..." >&2
    exit 1
}

[ $# -ge 3 ] || refuse 'arguments are missing'
case $2 in */*) refuse "the name $2 contains a slash" ;; esac
markers=$(dirname "$0")/../cloud-init-per
marker=$markers/$(printf %s "$2" | tr - _).$1
case $1 in
once) ;;
instance) marker=$marker.$(cat /etc/machine-id 2>/dev/null) ;;
always) shift 2 && exec "$@" ;;
*) refuse "the frequency $1 is unknown" ;;
esac
shift 2

[ ! -e "$marker" ] || exit 0
mkdir -p "$markers" || exit
"$@"
code=$?
# Without the flush, a crash could repeat a command such as mkfs.
echo "$code" >"$marker" && sync "$marker" "$markers" || exit
exit "$code"
