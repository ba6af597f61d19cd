"""Cases for the modules that edit lines of a file."""

from case import TOP, attributes, chance, empty_folder, file_to_edit, generator, pick, some

LINES = ["Port 22", "Port 80", "#Port 22", "  Port 22", "", "Match User ä", "end"]
PATTERNS = ["^Port", "^#?Port (\\d+)", "(22)$", "^Match", "^$", "nothing", "(?i)^\\s*(port)", "User \\w"]
KEYS = ["ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIA" + letter * 42 for letter in "BCD"]


def editing():
    return attributes() | some(0.15, backup=[True], validate=["true %s", "grep -q end %s"])


def position():
    return pick({}, {"insertafter": pick("EOF", *PATTERNS)}, {"insertbefore": pick("BOF", *PATTERNS)})


def state():
    return some(state=["absent"])


@generator
def lineinfile():
    search = pick({}, {"regexp": pick(*PATTERNS)}, {"search_string": pick("Port", "22", "x")})
    if chance(0.15):
        search = {"regexp": pick(*PATTERNS), "backrefs": True, "line": pick("New \\1", "\\g<0>\\t!", "end")}
    args = {"path": file_to_edit(LINES), "line": pick(*LINES, "new", "two\nlines", "end\n")}
    return args | search | position() | state() | editing() | some(create=[True], firstmatch=[True])


@generator
def blockinfile():
    lines = LINES + ["# BEGIN x", "# END x", "# BEGIN x\nold\n# END x", "# BEGIN x\nnew\n# END x"]
    args = {"path": file_to_edit(lines), "block": pick("", "new", "new\n", "a\n\n b\n\n"), "marker": pick("# {mark} x", "# {mark} x", "end")}
    return args | position() | state() | editing() | some(create=[True], append_newline=[True], prepend_newline=[True])


@generator
def replace():
    args = {"path": file_to_edit(LINES), "regexp": pick(*PATTERNS, "\\d*", "\\s+$", "^", "\\n\\n", ".+")}
    return args | some(0.8, replace=["x", "#\\g<0>", "\\1\\n"]) | some(after=["Port", "^Match"], before=["end", "22$"]) | editing()


@generator
def ini_file():
    lines = ["[a]", "[a]", "[b]", "[ a ] ; c", " [b]", "k = 1", "k=2", "#k = 1", "; k = 3", " k = 1 ", "k", "k =", "key = 1", "", "# text"]
    args = {"path": file_to_edit(lines)} | some(0.8, section=["a", "a", "b"]) | some(0.9, option=["k"]) | state() | attributes()
    args |= pick({"value": pick("1", "2", "")}, {"value": 1}, {"values": pick(["1", "2"], ["3", "3"])}, {"allow_no_value": True})
    conditions = [[{"option": "key", "value": "1"}], [{"option": "k", "values": ["1", "2"]}], [{"option": "key"}]]
    args |= some(0.15, section_has_values=conditions, allow_no_value=[True], create=[False], backup=[True], follow=[True])
    return args | some(exclusive=[False], no_extra_spaces=[True], ignore_spaces=[True], modify_inactive_option=[False])


@generator
def htpasswd():
    lines = ["web:$apr1$r31.....$HqJZimcKQFAMYayBlzkrA/", "ci:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=", "web2:x", "# text"]
    args = {"path": file_to_edit(lines), "name": pick("web", "web", "ci", "new", "a:b"), "password": pick("secret", "myPassword")}
    return args | state() | attributes() | some(create=[False], hash_scheme=["ldap_sha1"])


@generator
def known_hosts():
    lines = [f"{host} {key}" for host in ("web", "db", "web,db", "[web]:2222", "@revoked web") for key in KEYS[:2]]
    name = pick("web", "web", "new", "[web]:2222")
    args = {"path": file_to_edit(lines + ["# text"]), "name": name} | some(0.85, key=[f"{name} {key}" for key in KEYS])
    return args | state() | some(0.2, hash_host=[True])


@generator
def authorized_key():
    lines = [*KEYS, KEYS[0] + " laptop", KEYS[1] + " two words", 'no-pty,from="a b" ' + KEYS[0], "# text", "# " + KEYS[1]]
    # The original merges the lines for one key, also if the task does not name it.
    existing = [pick(lines[0], lines[3], lines[5]), pick(lines[1], lines[4]), lines[2], *lines[6:], ""]
    args = {"user": "daemon", "path": file_to_edit(existing), "key": pick(*lines[:6], "\n".join(KEYS[:2]), "")} | state()
    return args | some(exclusive=[True], key_options=["no-pty"], comment=["new"], manage_dir=[False], follow=[True])


@generator
def pam_limits():
    lines = ["* soft nofile 1024", "*\thard\tnofile\t4096 # text", "web - nofile unlimited", "#* soft nofile 1", "", "# End of file"]
    args = {"dest": file_to_edit(lines), "domain": pick("*", "*", "web"), "limit_type": pick("soft", "hard", "-"), "limit_item": "nofile"}
    return args | {"value": pick(1024, "2048", "infinity")} | pick({}, {"use_max": True}, {"use_min": True}) | some(comment=["new"], backup=[True])


@generator
def sysctl():
    path = file_to_edit(["a.b=1", "a.b = 2", "#a.b=1", "a.c = 1 2", "a.bc=0", "", "; text"])
    return {"sysctl_file": path, "name": pick("a.b", "a.c"), "value": pick(1, "2", True, "off", "1\t2"), "reload": False} | state()


@generator
def mount():
    usual = ["/dev/a /case/m ext4 defaults 0 0", "/dev/b\t/case/m ext4  ro 0 2"]
    unusual = ["/dev/b\t/case/m  xfs ro", "/dev/a /case/m ext4 defaults 0 0 # text", "/dev/a /case/m/ ext4 ro 0 0"]
    lines = [pick(*usual * 3, *unusual), "/dev/a none swap sw 0 0", "/dev/b none swap sw 0 0", "/dev/a /case/a\\040b ext4 defaults 0 2", "", "# text"]
    path = pick(f"{TOP}/m", f"{TOP}/m", f"{TOP}/m" + "/" * chance(0.3), f"{TOP}/a b", "none")
    if chance(0.5):
        empty_folder(f"{TOP}/m")
    args = {"fstab": file_to_edit(lines), "path": path, "src": "/dev/a", "fstype": "swap" if path == "none" else "ext4"}
    args["state"] = pick("present", "present", "absent", "absent_from_fstab", "present" if path == "none" else "mounted")
    return args | some(0.2, opts=["ro", "sw"], boot=[False], passno=[2], backup=[True])


@generator
def cron():
    lines = ["#Ansible: A\n* * * * * root job", "#Ansible: B\n@daily root other", "* * * * * root job", 'A="job"', "A=1", "B=2", "", "# text"]
    args = {"cron_file": file_to_edit(lines), "user": "root", "name": pick("A", "A", "C"), "job": pick("job", "job\n", "a % b")} | state()
    if chance(0.3):
        return args | {"env": True} | pick({}, {"insertafter": "B"}, {"insertbefore": "B"})
    return args | some(minute=[5, "*/2"], special_time=["daily"], disabled=[True])
