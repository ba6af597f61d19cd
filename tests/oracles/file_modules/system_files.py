"""Cases for the modules that write keys, or the files of `/etc`."""

import os

from case import TOP, URL, attributes, chance, empty_folder, file_to_edit, generator, pick, shell, some, tree, write
from edited_files import state

NEW_KEY = "openssl ecparam -genkey -noout -name prime256v1 -out"


@generator
def yum_repository():
    sections = ["[a]\nbaseurl = http://x\nname = A\n\n", "# text\n[b]\nname=B\nbaseurl=http://y\n"]
    empty_folder(f"{TOP}/etc")
    if chance(0.7):
        write(f"{TOP}/etc/a.repo", "".join(filter(lambda _: chance(0.6), sections)))
    args = {"reposdir": f"{TOP}/etc", "name": "a", "description": "A", "baseurl": pick("http://x", "http://x", ["http://x", "http://y"])}
    args |= some(0.2, enabled=[False, "true"], gpgcheck=["no", 1], exclude=[["a*", "b"], "a,b"], gpgkey=["file:///a\nfile:///b"], file=["b"])
    return args | state() | attributes()


@generator
def apt_repository():
    sources = ["deb http://x/d a main", "deb-src http://x/d a main", "deb [arch=arm64] http://y b main"]
    empty_folder("/etc/apt/sources.list.d")
    for name in "sources.list", "sources.list.d/own.list":
        lines = [pick(line, "# " + line, line + " # text") + "\n" for line in sources if chance(0.35)]
        write("/etc/apt/" + name, "".join(lines) or "# text\n")
    return {"repo": pick(*sources), "update_cache": False} | state() | some(0.5, filename=["own", "own", "new.list"]) | some(mode=["0640"])


@generator
def deb822_repository():
    write(f"{TOP}/web/key", pick("-----BEGIN PGP PUBLIC KEY BLOCK-----\n\nabc\n", "binary"))
    for name in "my-repo", "myrepo", "my_repo":
        file_to_edit(["Types: deb"], f"/etc/apt/sources.list.d/{name}.sources")
    args = {"name": pick("my-repo", "My Repo", "my_repo", "my.repo"), "uris": "http://x", "suites": pick("a", ["a", "b"])} | state()
    return args | some(types=[["deb-src"]], enabled=[False], mode=["0600"], pdiffs=[True], signed_by=[URL + "/key", f"{TOP}/web/key", "a\n\nb\n"])


@generator
def apt_key():
    shell("gpg --batch --passphrase '' --quick-gen-key test ed25519; gpg --export -a >key; gpg --export >old.gpg; gpgconf --kill all")
    shell("gpg -k --with-colons | awk -F: '/^fpr/ { printf $10 }' >id")
    with open(f"{TOP}/id") as file:
        return {"id": file.read()[pick(0, 24, 32) :], "file": f"{TOP}/key", "keyring": f"{TOP}/{pick('old', 'new')}.gpg"} | state()


@generator
def modprobe():
    write(f"/lib/modules/{os.uname().release}/modules.builtin", "kernel/example.ko\n")
    for folder, lines in ("modules-load.d", ["example", "other"]), ("modprobe.d", ["options example a=1", "options other a=1"]):
        file_to_edit(lines + ["# text"], empty_folder("/etc/" + folder) + pick("/example.conf", "/all.conf"))
    return {"name": "example", "persistent": pick("present", "absent")} | some(0.6, params=["a=1", "a=2 b=1"])


@generator
def locale_gen():
    write("/usr/share/i18n/SUPPORTED", "aa_DJ.UTF-8 UTF-8\naa_DJ ISO-8859-1\nC.UTF-8 UTF-8\n")
    write("/etc/locale.gen", "".join(pick("", "# ") + line for line in open("/usr/share/i18n/SUPPORTED")))
    os.chmod(write("/usr/bin/locale", "#!/bin/sh\nsed '/^#/d; s/ .*//; s/UTF-8/utf8/' /etc/locale.gen\n"), 0o755)
    return {"name": pick("aa_DJ.UTF-8", "aa_DJ", "C.UTF-8", "xx")} | state()


@generator
def hostname():
    write("/etc/hostname", pick("old", "old\n"))
    # The strategy for Alpine works without systemd.
    return {"name": pick("old", "new"), "use": "alpine"}


@generator
def timezone():
    shell("ln -sf /usr/share/zoneinfo/Asia/Tokyo /etc/localtime")
    write("/etc/timezone", "Asia/Tokyo\n")
    return {"name": pick("Asia/Tokyo", "Europe/Berlin", "Nowhere")}


@generator
def user():
    tree("skeleton", 1)
    if chance(0.6):
        tree("home", 1)
    if chance(0.7):
        shell(f"useradd -M -d {TOP}/home -G daemon example; chown -R example: home || true")
    args = {"name": "example", "home": TOP + pick("/home", "/home", "/new/home")} | state() | some(0.5, remove=[True], move_home=[True])
    args |= some(0.2, force=[True], create_home=[False], skeleton=[f"{TOP}/skeleton"], umask=["077"], uid=[4321], group=["bin"], password=["*"])
    args |= pick({}, {"groups": pick("bin", "")}, {"groups": "bin", "append": True})
    return args | pick({}, {}, {"generate_ssh_key": True, "ssh_key_type": "ed25519"})


@generator
def group():
    shell(pick("", "groupadd example", "useradd -M example"))
    return {"name": "example"} | state() | some(gid=[4321, 1], system=[True], force=[True])


def key_file(*scripts):
    """The file `out` is missing, damaged, or written by one of these scripts."""
    shell(pick("", "echo damaged >out", *scripts, *scripts) + pick("", "\nchmod 640 out || true"))
    return {"path": f"{TOP}/out"} | some(0.15, state=["absent"], force=[True]) | attributes()


def regenerate():
    return some(0.5, regenerate=["never", "fail", "partial_idempotence", "full_idempotence", "always"])


@generator
def openssh_keypair():
    create = "ssh-keygen -q -t ed25519 -a 1 -C old -f out -N "
    args = key_file(create + "''", create + "secret", create + "''; rm out.pub")
    return args | {"type": pick("ed25519", "ed25519", "ecdsa")} | regenerate() | some(comment=["old", "new"])


@generator
def openssl_privatekey():
    args = key_file(NEW_KEY + " out", NEW_KEY + " key; openssl ec -in key -aes256 -passout pass:secret -out out")
    args |= pick({"type": "Ed25519"}, *({"type": "ECC", "curve": it} for it in ("secp256r1", "secp256r1", "secp384r1")))
    return args | regenerate() | some(backup=[True], passphrase=["secret"], format=["pkcs8"], format_mismatch=["convert"])


def signing():
    shell(f"{NEW_KEY} key; {NEW_KEY} other")
    return {"privatekey_path": TOP + pick("/key", "/key", "/other")} | some(backup=[True])


@generator
def openssl_publickey():
    return signing() | key_file("openssl pkey -in key -pubout -out out") | some(format=["OpenSSH"])


@generator
def openssl_csr():
    args = signing() | key_file("openssl req -new -key key -subj /CN=a -addext subjectAltName=DNS:a -out out")
    return args | {"common_name": pick("a", "a", "b")} | some(0.2, subject_alt_name=["DNS:a,IP:10.0.0.1"], key_usage=["digitalSignature"])


@generator
def x509_certificate():
    args = signing()
    shell(f"openssl req -new -key {args['privatekey_path']} -subj /CN={pick('a', 'b')} -out csr")
    return args | key_file("openssl req -x509 -key key -subj /CN=a -out out") | {"provider": "selfsigned", "csr_path": f"{TOP}/csr"}


@generator
def openssl_dhparam():
    return key_file("openssl dhparam -out out 512") | {"size": pick(512, 520)} | some(backup=[True])
