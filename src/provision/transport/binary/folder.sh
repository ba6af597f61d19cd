# Prints the first folder in which this user can install and execute the binary, and which no other user can change.
# Arguments: the folder for all users, the path of the binary within a folder, and its size.
# If there is none, prints each folder with the reason, and exits with 1.
set -uf
umask 022
export LC_ALL=C
binary=$2 size=$3 uid=$(id -u)
reject() { printf %s "${1##*: }"; exit 1; }
try() { output=$("$@" 2>&1) || reject "$output"; }
check_owner() {
    case $(stat -c %u:%A -- "$1") in
    0:l* | "$uid":l* | 0:*t | 0:d????-??-? | "$uid":d????-??-?) ;;
    *) reject "another user can change $1" ;;
    esac
}
check_path() {
    path=$PWD
    while [ -n "${path#/}" ]; do
        check_owner "$path"
        # The login user executes the binary that root installs.
        case $uid:$(stat -c %A -- "$path") in 0:*-) reject "other users cannot enter $path" ;; esac
        path=${path%/*}
    done
}
check_disk() {
    free=$(df -Pk . | tail -n 1 | tr -s " " | cut -d " " -f 4)
    probe=$(mktemp ./.probe.XXXXXX 2>&1) || reject "$probe"
    trap 'rm -f "$probe"' EXIT
    try chmod 700 "$probe"
    "$probe" || reject "mounted with noexec"
    if [ "$free" -le $((size / 1024)) ]; then reject "only $free KiB are free"; fi
    case $(fallocate -l "$size" "$probe" 2>&1) in *uota*) reject "the quota is exceeded" ;; esac
}
# Prints the path without links, or the reason.
check() {
    try mkdir -p -- "$1"
    check_owner "$1"
    cd -P -- "$1" || reject "Permission denied"
    check_path
    [ -x "$binary" ] || check_disk
    printf %s "$PWD"
}
shared=$1 own=mesoform-$uid
if [ "$uid" = 0 ]; then
    set -- "$shared" "/usr/local/lib/$own" "/var/lib/$own" "/run/$own"
else
    set -- "${HOME:-}/.cache/mesoform" ${TMPDIR:+"$TMPDIR/$own"}
fi
reasons=
for folder in "$@" "/var/tmp/$own" "/tmp/$own" "/dev/shm/$own" ${XDG_RUNTIME_DIR:+"$XDG_RUNTIME_DIR/$own"}; do
    if result=$(check "$folder"); then
        # The folder for all users keeps its name where /opt is a link.
        [ "$folder" != "$shared" ] || result=$shared
        printf %s "$result"
        exit
    fi
    [ ! -O "$folder" ] || rmdir -- "$folder"
    reasons="$reasons${reasons:+, }$folder ($result)"
done
printf %s "$reasons"
exit 1
