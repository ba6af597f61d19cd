# Functions that try the network from a host, as any user. Each prints one line, or nothing if it cannot tell.
# probe.rs appends the calls. Of the programs that all hosts have, only bash opens connections.
LC_ALL=C
PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin
export LC_ALL PATH
nl='
'
enter=

# with_socket PROTOCOL ADDRESS PORT [COMMAND]: runs the command with the socket as descriptor 3. Prints "open", "silent",
# or the error.
with_socket() {
  error=$(timeout 2 $enter bash --norc -c "exec 3<>\"\$0\" && { ${4:-:}; :; }" "/dev/$1/$2/$3" 2>&1)
  case $? in
  0) echo open ;;
  124 | 143) echo silent ;;
  126 | 127) ;;
  *) error=${error%%"$nl"*} && echo "${error##*: }" ;;
  esac
}

connect() { with_socket tcp "$1" "$2"; }

# connect_from PID ADDRESS PORT: connects from the network of a container, as root. A lost packet gets a second chance.
connect_from() {
  enter="nsenter --target $1 --net --"
  $enter true || return
  answer=$(connect "$2" "$3")
  if [ "$answer" = silent ]; then connect "$2" "$3"; else echo "$answer"; fi
}

# send ADDRESS PORT NUMBER: sends the number in datagrams. One may be lost.
send() { with_socket udp "$1" "$2" "for _ in 1 2 3; do echo @received $3 >&3; done"; }

# send_zeros ADDRESS PORT BYTES: all servers of a cluster close such a connection when its first packet arrives.
send_zeros() { with_socket tcp "$1" "$2" "dd if=/dev/zero bs=$3 count=1 >&3; cat <&3 >/dev/null"; }

# loses_large_packets ADDRESS PORT: prints "yes" if small packets arrive, and those of the full size do not.
loses_large_packets() {
  [ "$(send_zeros "$@" 20000)" = silent ] && [ "$(send_zeros "$@" 100)" = open ] &&
    [ "$(send_zeros "$@" 20000)" = silent ] && echo yes
}

# any_answer ADDRESS SSH_PORT: prints "silent" if no packet returns. A firewall usually lets one of these pass.
any_answer() {
  [ "$(connect "$1" 9)" = silent ] && ! ping -c 1 -W 1 "$1" >/dev/null && connect "$1" "$2"
}

# Prints the TCP ports, in hexadecimal, on which a process listens at all addresses. State 0A is LISTEN.
listening() {
  cat /proc/net/tcp /proc/net/tcp6 | sed -n 's/^ *[0-9]*: 0*:\([0-9A-F]*\) [0:]* 0A .*/\1/p' | tr '\n' ' '
}

# route NAME: prints "unresolved", or the address, and this host's address, interface and MTU on the way there.
route() {
  address=$1
  case $1 in
  *:*) ;;
  *[!0-9.]*)
    command -v getent >/dev/null || return
    address=$(timeout 5 getent ahosts "$1") || { echo unresolved; return; }
    address=${address%% *}
    ;;
  esac
  last= source= device= mtu=
  for word in $(ip route get "$address"); do
    case $last in
    src) source=$word ;;
    dev) device=$word ;;
    esac
    last=$word
  done
  read -r mtu <"/sys/class/net/$device/mtu"
  echo "$address $source $device $mtu"
}

exec 2>/dev/null
