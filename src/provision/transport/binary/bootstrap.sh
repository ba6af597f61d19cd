# Executes the mesoform binary with a certain hash, after downloading or receiving it if necessary.
# Arguments: its folder, its sha256, its cksum, its size, the mode, then the arguments of the binary.
# Modes: "never": fail if the binary is missing; "ask": see below.
# Prints "mesoform-carry ready", "mesoform-carry missing REASON" or "mesoform-carry error KIND REASON". KIND is "full"
# (no disk space), "root" (no permission), "hash", or "place" (another problem with the folder). With "ask",
# each "missing" gets an answer on standard input: "fetch ADDRESS PATH SECONDS", to download from another host, or one of
# "gzip BYTES", "plain BYTES" and "skip BYTES", with as many bytes behind it.
# Exit code 75 (EX_TEMPFAIL): the binary was not executed.
# POSIX sh and coreutils; no single quotes, since the script is passed in single quotes.
set -uf
umask 022
dir=$1 sum=$2 crc=$3 size=$4 mode=$5
shift 5
bin=$dir/mesoform
say() { printf "mesoform-carry %s\n" "$*"; }
one_line() { printf "%s" "$1" | tr "\n\r" "  "; }
fail() { kind=$1; rm -f -- "${tmp:-}" 2>/dev/null; say error "$kind" "$(one_line "$2")"; exit 75; }
# openssl uses the instructions of the processor, and is five times as fast as the sha256sum of Debian.
sha256_of() { { openssl dgst -sha256 -r <"$1" || sha256sum <"$1"; } 2>/dev/null | cut -c1-64; }
# A new binary is verified by its sha256. An installed one is only checked for damage, which cksum does 30 times faster.
is_intact() { [ "$(cksum <"$1" 2>/dev/null)" = "$crc $size" ] || [ "$(sha256_of "$1")" = "$sum" ]; }
is_installed() { [ -x "$bin" ] && is_intact "$bin"; }
fail_disk_full() {
free=$(df -Pk "$dir" 2>/dev/null | tail -n 1 | tr -s " " | cut -d " " -f 4)
fail full "${free:-?} KiB"
}
fail_because() {
case $1 in
*"No space left"* | *"quota exceeded"*) fail_disk_full ;;
*"ermission denied"*) fail root "$1" ;;
*) fail place "$1" ;;
esac
}
prepare_folder() {
output=$(mkdir -p -- "$dir" 2>&1) || fail_because "$output"
tmp=$dir/.arriving.$$
}
read_gzip() { head -c "$1" | gzip -dc; }
# head copies small blocks, so that an upload takes a quarter longer. Not every dd has these options.
read_blocks() { dd bs=65536 count="$1" iflag=count_bytes,fullblock status=none; }
read_plain() { if [ "$(echo ab | read_blocks 1 2>/dev/null)" = a ]; then read_blocks "$1"; else head -c "$1"; fi; }
# Prints its input after the file is flushed, or else the error. So the disk works while the hash is computed.
after_flush() { if output=$(sync "$tmp" 2>&1); then cat; else printf "%s" "$output"; return 1; fi; }
receive() {
prepare_folder
output=$({ "read_$1" "$2" >"$tmp"; } 2>&1) || fail_because "$output"
got=$(sha256_of "$tmp" | after_flush) || fail_because "$got"
[ "$got" = "$sum" ] || fail hash "$got"
install_binary
}
# The download needs no encryption, since the hash is verified.
fetch() {
prepare_folder
why=$({ http_get "$@" </dev/null | head -c "$size" >"$tmp"; } 2>&1)
if [ "$(sha256_of "$tmp")" = "$sum" ]; then
install_binary
else
[ -s "$tmp" ] || why=${why:-nothing came}
why=${why:-the hash of the received file is wrong}
rm -f -- "$tmp"
return 1
fi
}
http_get() {
unset http_proxy all_proxy ALL_PROXY
if command -v curl >/dev/null; then
timeout "$3" curl -qfsS --connect-timeout 3 -y 5 -Y 10000 "http://$1/$2"
elif command -v bash >/dev/null; then
name=${1%:*}
name=${name#[}
http_get_with_bash "${name%]}" "${1##*:}" "$2" "$3"
elif command -v wget >/dev/null; then
# Gives up a host that does not answer. The wget of some versions of busybox lacks this option.
case $(wget --help 2>&1) in
*-T*) idle="-T 5" ;;
*) idle= ;;
esac
timeout "$3" wget -q -t 1 $idle -O - "http://$1/$2"
else
echo "there is none of curl, wget and bash" >&2
fi
}
# bash has no time-out of its own for a host that does not answer.
http_get_with_bash() {
timeout 3 bash -c ": <>\"/dev/tcp/\$0/\$1\"" "$1" "$2" &&
timeout "$4" bash -c "exec 3<>\"/dev/tcp/\$0/\$1\" &&
printf \"GET /%s HTTP/1.0\r\n\r\n\" \"\$2\" >&3 &&
while IFS= read -r line <&3 && [ \${#line} -gt 1 ]; do :; done && exec cat <&3" "$1" "$2" "$3"
}
install_binary() {
output=$({ chmod 0755 "$tmp" && sync "$tmp"; } 2>&1) || fail_because "$output"
# Another session may have installed the binary in the meantime, and run it, so it must not be replaced.
if ln -- "$tmp" "$bin" 2>/dev/null || is_installed; then
rm -f -- "$tmp"
else
output=$(mv -f -- "$tmp" "$bin" 2>&1) || fail_because "$output"
fi
}
# Where /opt is a link to /var/opt (Fedora CoreOS), files can get the SELinux type var_t, which systemd may not execute.
set_selinux_type() {
case $(stat -c %C -- "$bin" 2>/dev/null) in
*:var_t:*)
output=$(chcon -t bin_t -- "$bin" 2>&1) || [ "$(getenforce 2>/dev/null)" != Enforcing ] ||
fail place "SELinux does not let systemd execute it ($output); give $bin the type bin_t"
;;
esac
}
follow_instructions() {
why=
while say missing "$(one_line "$why")"; do
read -r instruction one two three || exit 75
case $instruction in
gzip | plain) receive "$instruction" "$one"; return ;;
skip) read_plain "$one" >/dev/null ;;
fetch) fetch "$one" "$two" "$three" && return ;;
*) exit 75 ;;
esac
done
}
if ! is_installed; then
case $mode in
ask) follow_instructions ;;
*) say missing; exit 75 ;;
esac
fi
set_selinux_type
say ready
exec "$bin" "$@"
