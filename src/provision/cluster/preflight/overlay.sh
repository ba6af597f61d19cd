# Lists the addresses and UDP ports that a host uses. overlay.rs reads the output.
PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin

# networks ENGINE TEMPLATE: each network of a container engine, with the subnets that the template prints.
networks() {
  for name in $(timeout 10 "$1" network ls --format '{{.Name}}'); do
    echo "network $name $(timeout 10 "$1" network inspect --format "$2" "$name")"
  done
}

list() {
  # A network without containers may have no route. Engines are slow to ask, so only before the first start.
  if [ ! -e /sys/class/net/mesoform-vxlan ]; then
    networks docker '{{range .IPAM.Config}}{{.Subnet}} {{end}}'
    networks podman '{{range .Subnets}}{{.Subnet}} {{end}}'
  fi
  ip -4 route show table all | sed 's/^/route /'
  sed 's/^/udp /' /proc/net/udp /proc/net/udp6
  grep -h '^nameserver' /etc/resolv.conf /run/systemd/resolve/resolv.conf
  grep '^port:' /etc/mesoform/overlay.yml
}

list </dev/null 2>/dev/null
exit 0
