# Runs commands as root, one after the other, so that sudo is called once. The argument is a unique marker, which the
# client also sends as the first line of the input. Then it sends requests: "run", a command and its input, or "become"
# and a command, which replaces this shell; newlines within them are sent as \037. The answer to "run" is the command's
# output, then the marker with the standard error and the exit code.
# The client removes the comments and joins the lines, since "sudo -i" removes line ends. So each command ends with a
# semicolon. Variables have braces, since "sudo -i" replaces those without. Exit code 76: the input has ended.
marker=${1};
restore_newlines() { printf %s "${1}" 2>/dev/null | tr "\037" "\n"; };
say() { printf "\n%s %s\n" "${marker}" "${1}"; };
say ready;
line=;
# Skips input before the marker: the password, if sudo did not ask for it.
until [ "${line}" = "${marker}" ]; do IFS= read -r line || exit 76; done;
exec 4>&1;
while IFS= read -r line; do
IFS= read -r command || exit 76;
command=$(restore_newlines "${command}");
if [ "${line}" = become ]; then
exec 4>&-;
exec sh -c "${command}";
fi;
IFS= read -r input || exit 76;
result=$({
restore_newlines "${input}" | sh -c "${command}" >&4 4>&-;
printf "\n%s" "${?}";
} 2>&1 | tail -c 65536 | tr "\n" "\037");
say "${result}";
done
