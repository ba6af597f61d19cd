# Listens on the ports in the arguments (tcp/2380, udp/4789) until standard input ends, but at most for ten minutes.
# Prints "@listening PORT" for each one that it has opened, then "@ready", then the datagrams that arrive.
exec 2>/dev/null
export SYSTEMD_LOG_TARGET=null

is_bound() {
  cat "/proc/net/${1%/*}" "/proc/net/${1%/*}6" | grep -q ": [0-9A-F]*:$(printf %04X "${1#*/}") 0*:0000 "
}

listeners=
for port; do
  ! is_bound "$port" || continue
  case $port in
  tcp/*) timeout 600 systemd-socket-activate --listen "${port#*/}" --accept --inetd /bin/sh -c 'exec head -c 1' & ;;
  udp/*) timeout 600 systemd-socket-activate --listen "${port#*/}" --datagram /bin/sh -c 'exec cat <&3' & ;;
  esac
  attempts=100
  while kill -0 $! && ! is_bound "$port" && [ $((attempts -= 1)) -gt 0 ]; do sleep 0.02; done
  kill -0 $! && listeners="$listeners $!" && is_bound "$port" && echo "@listening $port"
done
echo @ready
read -r _
kill $listeners
wait
