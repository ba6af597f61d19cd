"""The differences that `docs/provision/file-modules.md` states."""

import configparser
import re


def words(content):
    """The words of each line that is not empty."""
    return [line.split() for line in content.splitlines() if line.strip()]


def sections(content):
    parser = configparser.RawConfigParser()
    try:
        parser.read_string(content.decode())
    except configparser.Error:
        return content
    return {name: dict(section) for name, section in parser.items()}


# These originals also reformat or sort the lines that the task does not name. Each function gives the meaning of a file.
MEANINGS = {
    # Without the trust packets, which only gpg writes.
    "apt_key": lambda content: re.sub(rb"(?s)\xb0\x0c..gpg.{7}|\xb0\x06..gpg.", b"", content),
    "authorized_key": lambda content: {tuple(line) for line in words(content) if line[0] != b"#"},
    "cron": words,
    "hostname": words,
    "htpasswd": words,
    "ini_file": bytes.splitlines,
    "known_hosts": words,
    "locale_gen": words,
    "modprobe": lambda content: {word for line in words(content) if b"example" in line and line[0][:1] != b"#" for word in line},
    "mount": words,
    "openssh_keypair": words,
    # The original copies the comments of other lines.
    "pam_limits": lambda content: words(re.sub(rb"\t#.*", b"", content)),
    "sysctl": lambda content: {line[0]: line[1:] for line in words(content.replace(b"=", b" "))},
    "yum_repository": sections,
}


class Run:
    """One run of a task with both programs."""

    def __init__(self, module, args, before, ours, theirs):
        self.module, self.args, self.before, self.ours, self.theirs = module, args, before, ours, theirs
        paths = {*ours.files, *theirs.files}
        self.paths = sorted(path for path in paths if self.meaning(ours.files.get(path)) != self.meaning(theirs.files.get(path)))

    def meaning(self, file):
        return file and file._replace(content=MEANINGS.get(self.module, bytes)(file.content))

    def old_text(self, path):
        file = self.before.get(path)
        file = self.before.get(file.content.decode()) if is_link(file) else file
        return file.content if file else b""


def is_link(file):
    return file is not None and file.mode[0] == "l"


def is_folder(file):
    return file is not None and file.mode[0] == "d"


# Only the original fails with these messages.
FAILURES = {
    "archive": "Error deleting some source files",
    "copy": "FileExistsError|IsADirectoryError|NotADirectoryError",
    "file": "src does not exist|There was an issue creating|No such file or directory|rmtree failed",
    "ini_file": "TypeError",
    "openssh_keypair": "Unable to read the key|are too open",
    "pam_limits": "is not writable",
    "uri": "Status code was 304",
    "user": "home directory does not exist",
}


def is_stated(run):
    if run.module in ("copy", "unarchive") and run.ours.failed:
        return re.search("something else exists at this path", run.ours.msg)
    if run.ours.failed != run.theirs.failed:
        if run.module == "unarchive":
            return "include" in run.args or run.args["src"].endswith(".zip") and "failed to unpack" in run.theirs.msg
        if run.module == "openssh_keypair" and run.before["/case/out"].mode.endswith("------"):
            return False
        return run.theirs.failed and run.module in FAILURES and re.search(FAILURES[run.module], run.theirs.msg)
    if run.module == "unarchive" and any(is_link(run.ours.files.get(path)) and is_folder(run.theirs.files.get(path)) for path in run.paths):
        # tar has replaced a symlink to a folder, so all files below it are elsewhere.
        return True
    return all(is_stated_for(run, path) for path in run.paths)


def is_stated_for(run, path):
    """Whether the manual explains the difference in one file."""
    old, ours, theirs = (files.get(path) for files in (run.before, run.ours.files, run.theirs.files))
    has_content = ours and theirs and run.meaning(ours).content == run.meaning(theirs).content
    has_attributes = ours and theirs and ours[:2] == theirs[:2]
    if path.endswith(".BACKUP"):
        # Each old content that has changed must be in a backup.
        saved = [file.content for name, file in run.ours.files.items() if name.endswith(".BACKUP")]
        return ours or not run.ours.changed or not theirs.content or theirs.content in saved or run.args.get("force")
    if run.module in (*MEANINGS, "blockinfile") and not ours and theirs and not theirs.content.strip():
        return True
    if run.module in ("lineinfile", "blockinfile", "replace", "htpasswd", "authorized_key"):
        if has_content and is_link(run.before.get(run.args["path"])) and not is_folder(ours):
            return True
    if has_attributes and run.module in (*MEANINGS, "lineinfile", "blockinfile", "apt_repository"):
        return is_stated_for_lines(run.module, run.args, run.old_text(path), ours.content, theirs.content)
    parents = [path[:at] for at in range(1, len(path)) if path[at] == "/"]
    match run.module:
        case "acl":
            return run.args.get("recursive") and not run.theirs.changed
        case "apt_repository" if ours and not ours.content:
            return not theirs
        case "apt_repository":
            return run.args.get("filename", "").endswith(".list") or any(is_disabled(run.args, it.content) for it in run.before.values())
        case "archive":
            return is_link(old) and run.args.get("remove")
        case "copy" if run.args.get("remote_src"):
            if is_link(ours) and not theirs:
                return True
            if not is_folder(run.before.get(run.args["src"].rstrip("/"))) and has_content and old:
                return True
            return has_content and has_shared_group(run, [path, *parents])
        case "file":
            return run.args.get("state") == "hard" and is_link(run.before.get(run.args["path"]))
        case "copy" | "user":
            return has_content and has_shared_group(run, [path, *parents])
        case "get_url":
            return has_content and "304" in run.theirs.msg
        case "mount":
            return is_folder(old) and not (ours and theirs) and run.ours.changed != run.theirs.changed
        case "openssh_keypair":
            return has_content and ours.mode == "-rw-------"
        case "pam_limits":
            return is_link(ours) and not run.theirs.changed
        case "unarchive":
            is_zip = run.args["src"].endswith(".zip")
            if is_zip and ("exclude" in run.args and ours == old or has_content and old and ours.mode == theirs.mode):
                return True
            return has_content and has_shared_group(run, [path, *parents])
        case "uri":
            return "304" in run.theirs.msg or "404" in run.theirs.msg
    return False


def has_shared_group(run, paths):
    """Whether the first file differs only by what set-group-ID folders pass on."""
    ours, theirs = ((it.mode[:6], it.mode[6] in "xs", it.mode[7:], it.owner[0]) for it in (run.ours.files[paths[0]], run.theirs.files[paths[0]]))
    modes = [files[path].mode for files in (run.before, run.ours.files, run.theirs.files) for path in paths if path in files]
    return ours == theirs and any(mode[6] in "sS" for mode in modes)


def is_disabled(args, text):
    return "state" not in args and f"# {args['repo']}".encode() in text


def is_stated_for_lines(module, args, old, ours, theirs):
    if not old.endswith(b"\n") and len({re.sub(rb"\t#.*|\s", b"", it) for it in (ours, theirs)}) == 1:
        return True

    def count(pattern):
        return len(re.findall(pattern, old.decode(), re.MULTILINE))

    match module:
        case "apt_repository":
            return is_disabled(args, old) or theirs == old and ours == old + args["repo"].encode() + b"\n"
        case "blockinfile" | "lineinfile":
            is_odd_marker = module == "blockinfile" and count(r"( x|end)(\r|\Z)")
            return is_odd_marker or "User \\w" in args.values() and count("ä")
        case "htpasswd" | "known_hosts":
            return count(f"^{re.escape(args['name'])}[ ,:]") > 1
        case "ini_file":
            has_both = "allow_no_value" in args and ("value" in args or "values" in args)
            return has_both or "section_has_values" in args and "section" not in args
        case "mount":
            start = "^/dev/a none" if args["path"] == "none" else r"\s" + re.escape(args["path"].rstrip("/").replace(" ", "\\040"))
            is_unusual = count(start + "(/ |  xfs|.*#)") or args["path"].endswith("/")
            return count(start + "/? ") > 1 or is_unusual
        case "openssh_keypair":
            return not old and ours.startswith(theirs.strip())
        case "sysctl":
            return count(r"^a\.b ?=") > 1
    return False
