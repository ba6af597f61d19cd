# Prints the state of a host that only `doctor` needs; system.rs reads it. Calls nothing that writes a file, loads a
# module or starts a service, such as `ufw status`, `timedatectl` or `podman info`.
LC_ALL=C
PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin
export LC_ALL PATH

is_active() { systemctl is-active --quiet "$@"; }

system() {
  echo "@boot $(cat /proc/sys/kernel/random/boot_id)"
  for program in apt-get dnf yum zypper; do
    command -v $program >/dev/null && echo "@packages $program" && break
  done
  ip -4 route | grep -E ' dev mesoform-(vxlan|wg) ' | sed -n '1s/.* src \([0-9.]*\).*/@overlay \1/p'
  if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
    grep -qw memory /sys/fs/cgroup/cgroup.controllers
  else
    [ -e /sys/fs/cgroup/memory/memory.limit_in_bytes ]
  fi || echo "@no-memory-controller $(ls /boot/cmdline.txt /boot/firmware/cmdline.txt | tail -n 1)"
  awk '$1 == "SwapTotal:" && $2 > 0 { print "@swap" }' /proc/meminfo
  # A container has the clock of its machine.
  if systemd-detect-virt --container --quiet ||
    is_active chronyd chrony systemd-timesyncd ntpd ntp ntpsec openntpd ntpd-rs phc2sys; then
    echo @time-source
  fi
}

# filter DIRECTION HOOK CHAIN: the rules of iptables or the chains of nftables that may drop packets.
filter() {
  if printf '%s\n' "$rules" | grep -Eq "^:$3 DROP|^-A $3 .*-j (DROP|REJECT)"; then
    echo "@$1 iptables"
  else
    nft list chains | awk -v direction="$1" -v hook="type filter hook $2 " -v own="$3" '
      $1 == "table" { family = $2; table = $3 }
      $1 == "chain" { chain = $2 }
      index($0, hook) && chain != own && table !~ /^(mesoform|mesoform-private|mesoform-metadata|firewalld|netavark)$/ { print "@" direction, "nftables", family, table, chain }'
  fi
}

firewall() {
  rules=$(iptables-save; ip6tables-save)
  filter outgoing output OUTPUT
  if grep -qix 'ENABLED=yes' /etc/ufw/ufw.conf; then
    echo @incoming ufw
    grep -qi '^DEFAULT_INPUT_POLICY=.\?ACCEPT' /etc/default/ufw && return
    grep -Eq '169\.254\.53\.53|--dport 53 |-input -i (mesoform|docker|podman)0 -j ACCEPT' /etc/ufw/user.rules ||
      echo @dns-closed
  elif is_active firewalld; then
    echo @incoming firewalld
    timeout 20 firewall-cmd --get-active-zones |
      awk '/^[^ ]/ { zone = $1 } $1 == "interfaces:" { for (i = 2; i <= NF; i++) print "@zone", $i, zone }'
  else
    filter incoming input INPUT
  fi
}

selinux() {
  mode=$(getenforce) || { grep -q 1 /sys/fs/selinux/enforce && mode=Enforcing; }
  echo "@selinux ${mode:-Disabled}"
  [ "$mode" = Enforcing ] || return
  stat -L -c '@label %C' /opt/mesoform/bin/mesoform
  timeout 10 ausearch --input-logs --message avc --start recent --raw | grep 'denied.*mesoform' | sed -n '$s/.*avc: */@denial /p'
}

# disk FOLDER: the file system on which the folder is, or will be.
disk() {
  path=$1
  until [ -e "$path" ]; do path=$(dirname "$path"); done
  echo "@disk $1 $(timeout 5 stat -f -c '%S %b %a %c %d' "$path") $(findmnt -rn -o FSTYPE,OPTIONS,TARGET -T "$path" | tail -n 1)"
}

# containers ENGINE: the cluster's running containers, with their addresses and host ports.
# An older mesoform cannot list them, but the engine's command can, if it is installed.
containers() {
  timeout 20 /opt/mesoform/bin/mesoform containers || timeout 10 "$1" inspect --format '{{.State.Pid}} {{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}
    {{- range $port, $all := .NetworkSettings.Ports}}{{range $all}} {{$port}}={{.HostPort}}{{end}}{{end}}' \
    $(timeout 10 "$1" ps --quiet --filter label=mesoform.cluster | head -n 20)
}

bridged_containers() {
  containers "$1" |
    while read -r pid address ports; do
      bridge=$(ip -4 route get "$address" | sed -n '1s/.* dev \([^ ]*\).*/\1/p')
      [ -z "$bridge" ] || echo "@container $pid $address $bridge $ports"
    done
}

engine() {
  is_active mesoform-agent && timeout 10 /opt/mesoform/bin/mesoform report --diagnose | grep -q '"kind": *"network"' &&
    echo @engine-rules-lost
  if is_active docker.service snap.docker.dockerd.service; then
    version=$(timeout 10 docker version --format '{{.Server.Version}}')
    case $? in
    0 | 127) echo "@engine running Docker $version" && bridged_containers docker ;;
    *) echo @engine silent ;;
    esac
  elif is_active docker.socket; then
    echo @engine running Docker
  elif is_active podman.socket podman.service; then
    echo @engine running Podman
    ! pgrep -x conmon >/dev/null || bridged_containers podman
  elif command -v dockerd >/dev/null; then
    echo @engine stopped docker.service
  elif command -v podman >/dev/null; then
    echo @engine stopped podman.socket
  fi
}

# system.rs sets the two variables.
kernel() {
  for path in ${settings:-}; do echo "@kernel $path $(cat "$path")"; done
  for path in ${sysctl_files:-}; do
    [ ! -e "$path" ] || echo "@sysctl $path $(sed 's/[#;].*//' "$path" | tr -d ' \t\r' | tr '\n' ' ')"
  done
}

{
  system
  kernel
  firewall
  selinux
  for folder in /etc/mesoform /opt/mesoform /var/lib/mesoform/quorum /var/lib/mesoform/agent; do disk $folder; done
  engine
} </dev/null 2>/dev/null
