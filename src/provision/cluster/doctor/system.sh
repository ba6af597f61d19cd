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
  ip -4 route show dev mesoform-vxlan | sed -n '1s/.* src \([0-9.]*\).*/@overlay \1/p'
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
      index($0, hook) && chain != own && table !~ /^(mesoform|firewalld|netavark)$/ { print "@" direction, "nftables", family, table, chain }'
  fi
}

firewall() {
  rules=$(iptables-save; ip6tables-save)
  filter outgoing output OUTPUT
  if grep -qix 'ENABLED=yes' /etc/ufw/ufw.conf; then
    echo @incoming ufw
    grep -qi '^DEFAULT_INPUT_POLICY=.\?ACCEPT' /etc/default/ufw || grep -Eq '169\.254\.53\.53|--dport 53 ' /etc/ufw/user.rules ||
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

engine() {
  is_active mesoform-agent && systemctl show -p StatusText mesoform-agent | grep -q "Docker's firewall rules are gone" &&
    echo @engine-rules-lost
  if is_active docker.service snap.docker.dockerd.service; then
    version=$(timeout 10 docker version --format '{{.Server.Version}}')
    case $? in
    0 | 127) echo "@engine running Docker $version" ;;
    *) echo @engine silent ;;
    esac
  elif is_active docker.socket; then
    echo @engine running Docker
  elif is_active podman.socket podman.service; then
    echo @engine running Podman
  elif command -v dockerd >/dev/null; then
    echo @engine stopped docker.service
  elif command -v podman >/dev/null; then
    echo @engine stopped podman.socket
  fi
}

{
  system
  firewall
  selinux
  for folder in /etc/mesoform /opt/mesoform /var/lib/mesoform/quorum /var/lib/mesoform/agent; do disk $folder; done
  engine
} </dev/null 2>/dev/null
