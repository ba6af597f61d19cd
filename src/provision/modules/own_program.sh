# Executes "mesoform module --calls" for a user who may be unable to reach the binary by its path.
# Arguments: that path, the binary's device and inode, its size, and the working folder for tasks.
# Prints "mesoform-program found", or "mesoform-program wanted" to receive the line "mesoform-program" and the binary.
# The caller removes the comments and joins the lines, since "sudo -i" removes line ends. Variables have braces, since it
# replaces those without. No exclamation marks, which csh replaces.
path=${1}; inode=${2}; size=${3}; relative=./${1##*/};
is_binary() { [ "$(stat -c %d:%i "${1}" 2>/dev/null)" = "${inode}" ]; };
open_binary() { is_binary "${1}" && [ -x "${1}" ] && [ -r "${1}" ] && exec 3<"${1}"; };
run() { exec /proc/self/fd/3 module --calls; };
open_binary "${relative}" || open_binary "${path}"; status=${?};
if is_binary "${relative}"; then { cd "${4}" || cd || cd /; } 2>/dev/null; fi;
if [ "${status}" = 0 ]; then echo mesoform-program found; run; fi;
for folder in /tmp /var/tmp /dev/shm "${HOME}" /run; do
    [ -k "${folder}" ] || [ -O "${folder}" ] || continue;
    [ "$(($(stat -f -c "%a * %S" "${folder}/")))" -gt "${size}" ] || continue;
    file=$(mktemp "${folder}/.mesoform-XXXXXX" 2>/dev/null) || continue;
    # The empty file runs unless the folder is mounted with noexec.
    chmod 755 "${file}" && "${file}" 2>/dev/null || { rm -f "${file}"; continue; };
    exec 3<"${file}" 4>"${file}";
    rm -f "${file}";
    echo mesoform-program wanted;
    # Skips the password, if sudo did not ask for it.
    (until [ "${line}" = mesoform-program ]; do read -r line || exit; done) || exit;
    head -c "${size}" >&4 || exit;
    exec 4>&-;
    run;
done;
echo "this user can execute neither ${path} nor a copy in /tmp, /var/tmp, /dev/shm or ${HOME};"
    "give the user access to that file, or a home folder with free space and without noexec" >&2;
exit 1
