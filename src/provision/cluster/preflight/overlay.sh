# Lists the addresses and UDP ports that a host uses. overlay.rs reads the output.
PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin

# networks ENGINE TEMPLATE: each network of a container engine, with the subnets that the template prints.
networks() {
  ids=$(timeout 10 "$1" network ls -q)
  # shellcheck disable=SC2086
  [ -z "$ids" ] || timeout 10 "$1" network inspect --format "network {{.Name}} $2" $ids
}

# The test device ends with its namespace.
has_wireguard() {
  [ -e /sys/module/wireguard ] || [ -S /run/wireguard/mesoform-wg.sock ] || unshare --net ip link add test type wireguard
}

# The operator's own chains of nftables that drop by default, and whose table does not name the WireGuard interface.
closed_chains() {
  nft list chains | awk '$1 == "table" { table = $2 " " $3 } $1 == "chain" { chain = $2 }
    /hook (input|forward) .*policy drop/ && chain !~ /^(INPUT|FORWARD)$/ && table ~ /^(ip|inet) / { print table, chain }' |
    while read -r family table chain; do
      nft list table "$family" "$table" | grep -qE 'mesoform(-wg|-?[*])' || echo "closed $family $table $chain"
    done
}

list() {
  if [ "$1" = encrypted ]; then
    has_wireguard || echo no-wireguard
    closed_chains
  fi
  # A network without containers may have no route. Engines are slow to ask, so only before the first start.
  if ! ip -4 route | grep -qE ' dev mesoform-(vxlan|wg) '; then
    networks docker '{{range .IPAM.Config}}{{.Subnet}} {{end}}'
    networks podman '{{range .Subnets}}{{.Subnet}} {{end}}'
  fi
  ip -4 route show table all | sed 's/^/route /'
  sed 's/^/udp /' /proc/net/udp /proc/net/udp6
  grep -h '^nameserver' /etc/resolv.conf /run/systemd/resolve/resolv.conf
  grep '^port:' /etc/mesoform/overlay.yml
  sed -nE '/^wireguard:/,$s/.*[" ]port"?: *([0-9]+).*/wireguard-port: \1/p' /etc/mesoform/overlay.yml
}

list "${1:-}" </dev/null 2>/dev/null
exit 0
