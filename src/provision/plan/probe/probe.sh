# Collects the state of a host and changes nothing. Needs a POSIX shell with coreutils or busybox.
# Each result is a line `@word …`, with encoded content in the lines after it. parse.rs reads the output.
# script.rs appends the calls, and three functions about the files in the plan: `detailed` succeeds for files that need a
# hash, `wanted` sets the variable `wanted` to the hash that a file has in the plan, and `unchanged` succeeds for files
# with a known checksum.
LC_ALL=C
PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin
export LC_ALL PATH
nl='
'

if command -v base64 >/dev/null; then
  encoding=base64
  enc() { base64; }
else
  encoding=hex
  enc() { od -An -v -tx1; }
fi

# first WORD FILE: prints the first line of a file as the result WORD.
first() {
  if [ -r "$2" ]; then
    IFS= read -r line <"$2"
    [ -z "$line" ] || printf '@%s %s\n' "$1" "$line"
  fi
}

system() {
  echo "@uname $(uname -nrm)"
  # Busybox may not support %N, and then prints only the seconds.
  echo "@time $(date '+%s %N')"
  echo "@uid $(id -u)"
  if [ -d /run/systemd/system ]; then
    version=$(systemctl --version)
    version=${version#systemd }
    echo "@systemd ${version%% *}"
    # The start of a 32-bit ELF file. `uname` describes only the kernel.
    case $(od -An -tx1 -N5 "$(command -v systemctl)") in
      *'7f 45 4c 46 01'*) echo "@userland 32" ;;
    esac
  fi
  os=/etc/os-release
  [ -r "$os" ] || os=/usr/lib/os-release
  if [ -r "$os" ]; then
    while IFS= read -r line; do printf '@os %s\n' "$line"; done <"$os"
  fi
}

resources() {
  while read -r key value _; do
    if [ "$key" = MemTotal: ]; then
      echo "@mem $value"
      break
    fi
  done </proc/meminfo
  echo "@cpus $(nproc || grep -c '^processor' /proc/cpuinfo)"
  opt=/opt
  [ -d "$opt" ] || opt=/
  var=/var/lib
  [ -d "$var" ] || var=/
  df -Pk "$opt" "$var" | sed 's/^/@df /'
  # State 0A is LISTEN.
  grep -h ' 0A 00000000:' /proc/net/tcp /proc/net/tcp6 | sed 's/^/@tcp /'
  ip -o addr show scope global | sed 's/^/@ip /'
}

# The processes with listening ports, if the user may see them: port, process id, unit, name.
listeners() {
  command -v ss >/dev/null || return 0
  ss -ltnpH | while read -r _ _ _ at _ who; do
    pid=${who#*pid=}
    pid=${pid%%,*}
    [ -r "/proc/$pid/cgroup" ] || continue
    unit=-
    while IFS= read -r line; do
      case $line in
      *.service*)
        unit=${line%.service*}
        unit=${unit##*/}.service
        break
        ;;
      esac
    done <"/proc/$pid/cgroup"
    name=
    IFS= read -r name <"/proc/$pid/comm"
    echo "@listener ${at##*:} $pid $unit $name"
  done
}

# A reboot passes these stages in this order: a child of cloud-init waits, logind schedules it, systemd has its job.
is_booting() {
  [ -d /run/cloud-init ] && [ ! -e /run/cloud-init/disabled ] || return 1
  grep -qx cloud-init /proc/[0-9]*/comm && return
  due=$(sed -n 's/^USEC=\(.*\)......$/\1/p' /run/systemd/shutdown/scheduled)
  [ -n "$due" ] && [ "$((due - $(date +%s)))" -lt 600 ] && return
  systemctl list-jobs --no-legend | grep -Eq ' (cloud-final.service|shutdown.target) '
}

mesoform_state() {
  if [ ! -e /var/lib/mesoform/runs/last ] && is_booting; then
    echo '@first-boot yes'
  fi
  first cluster /etc/mesoform/cluster
  first lock /var/lib/mesoform/lock
  first last /var/lib/mesoform/runs/last
  if [ -r /var/lib/mesoform/runs/last ]; then
    IFS= read -r run </var/lib/mesoform/runs/last
    case $run in
    */*) ;;
    *) first outcome "/var/lib/mesoform/runs/$run/outcome.json" ;;
    esac
  fi
}

users() {
  while IFS=: read -r name _; do
    for user; do
      [ "$user" != "$name" ] || echo "@user $user"
    done
  done </etc/passwd
}

units() {
  if [ -d /run/systemd/system ]; then
    systemctl show -p Id,LoadState,ActiveState,UnitFileState,NeedDaemonReload -- "$@" |
      sed 's/^/@unit /'
  fi
  for unit; do
    first "inputs $unit" "/var/lib/mesoform/units/$unit.inputs"
  done
}

# Resolves a name like musl, the C library of the services: only from /etc/hosts and DNS, and without the search domains
# if the name has a dot (unless `ndots` is set). `hosts` instead of `ahosts` would query the DNS for IPv6 even if
# /etc/hosts has an IPv4 address.
resolves() (
  case $1 in
  *.*) grep -q '^options.*ndots:' /etc/resolv.conf || export LOCALDOMAIN=. ;;
  esac
  timeout 5 getent -s 'hosts:files dns' ahosts "$1"
  code=$?
  # Exit code 1 is a wrong call: the getent of musl has no -s, and needs none.
  [ "$code" = 1 ] || exit "$code"
  timeout 5 getent ahosts "$1"
)

# Resolves all names in parallel, since each may need the full timeout.
resolve() {
  command -v getent >/dev/null || return 0
  for name; do
    { resolves "$name" >/dev/null || echo "@unresolved $name"; } &
  done
  wait
}

# versions DIR LINKS: the installed versions with their times, the links in the folder LINKS, and the running versions.
versions() {
  (
    cd "$1" || exit
    set -- *
    [ -d "$1" ] && stat -c '@version %Y %n' -- "$@"
  )
  for link in "$2"/*; do
    [ ! -h "$link" ] || echo "@version-link $link $(readlink "$link")"
  done
  ls -l /proc/[0-9]*/exe | sed -n "s|.* -> $1/\([A-Za-z0-9._-]*\)/.*|@runs \1|p" | sort -u
}

# package NAME COMMAND…: the state of a package, which the command prints.
package() {
  name=$1
  shift
  ! state=$("$@") || echo "@package $name $state"
}

# files PATH…: the results refer to the paths by index. Each loop removes all paths from the argument list and appends
# those that the next loop needs.
files() {
  n=$#
  i=0
  existing=
  while [ "$i" -lt "$n" ]; do
    path=$1
    shift
    if [ -e "$path" ] || [ -h "$path" ]; then
      set -- "$@" "$path"
      existing="$existing $i"
    fi
    i=$((i + 1))
  done
  [ $# -gt 0 ] || return 0
  echo "@existing$existing"
  stat -c '@stat %f %u %g %U:%G' -- "$@"

  hashed=
  for id in $existing; do
    path=$1
    shift
    if [ -h "$path" ]; then
      echo "@link $id"
      readlink "$path" | enc
    elif [ -f "$path" ] && [ -r "$path" ] && detailed "$id"; then
      if unchanged "$id" "$path"; then
        printf '@hashed %s\n@sha %s\n' "$id" "$sum"
      else
        set -- "$@" "$path"
        hashed="$hashed $id"
      fi
    fi
  done
  [ $# -gt 0 ] || return 0
  echo "@hashed$hashed"
  sums=$(sha256sum -- "$@")
  printf '%s\n' "$sums" | sed 's/^/@sha /'

  for id in $hashed; do
    path=$1
    shift
    # If a name contains a backslash or a newline, the line of coreutils starts with a backslash.
    sum=${sums%%"$nl"*}
    sums=${sums#*"$nl"}
    sum=${sum#\\}
    wanted "$id"
    if [ -n "$wanted" ] && [ "$wanted" != "${sum%% *}" ]; then
      echo "@text $id"
      # One byte more than the longest text that content.rs accepts, so that it can ignore longer ones.
      head -c 65537 "$path" | enc
    fi
  done
}
