"""Describes the files of a sandbox, without the parts that differ in each run: salts, new keys and times."""

import bz2
import collections
import gzip
import io
import lzma
import os
import re
import stat
import tarfile
import zipfile

from cryptography import x509
from cryptography.hazmat.primitives import serialization
from passlib.hash import apr_md5_crypt

File = collections.namedtuple("File", "mode owner content more")
# Logs, locks and internal files of the programs that modules call.
IGNORED = re.compile(r"/var/(log|cache)|/etc/(\w+-|\.pwd\.lock)$|.*/\.git/(?!HEAD)|.*(\.old|\.gpg~)$|/root/\.gnupg")


def list_files(changes, initial=None):
    """The files that differ from those of this machine. `initial` is the result of the first call for this case."""
    found = {}
    for above, folders, files in os.walk(changes):
        for name in sorted(folders + files):
            path = f"{above}/{name}"[len(changes) :]
            if IGNORED.match(path):
                continue
            file = describe(changes + path)
            if os.path.lexists(path) and describe(path) == file:
                continue
            is_new = initial is not None and all(old.content != file.content for old in initial.values())
            path = re.sub(r"\.\d+\.\d{4}-\d\d-\d\d@[\d:]+~", ".BACKUP", path)
            path = re.sub(r"random\.\w{8}", "random.NAME", path)
            found[path] = file._replace(content=stable_content(file.content)) if is_new else file
    return found


def describe(path):
    status, content, more = os.lstat(path), b"", []
    if stat.S_ISLNK(status.st_mode):
        content = os.readlink(path).encode()
    else:
        more += [os.getxattr(path, name).hex() for name in sorted(os.listxattr(path)) if "acl" in name]
    if stat.S_ISREG(status.st_mode):
        with open(path, "rb") as file:
            content = file.read()
        more += [f"{status.st_nlink} links"] * (status.st_nlink > 1)
    return File(stat.filemode(status.st_mode), f"{status.st_uid}:{status.st_gid}", content, " ".join(more))


def stable_content(content):
    for magic, codec in (b"\x1f\x8b", gzip), (b"BZh", bz2), (b"\xfd7zXZ", lzma):
        if content.startswith(magic):
            return codec.__name__.encode() + b"\n" + stable_content(codec.decompress(content))
    if content[257:262] == b"ustar" or content[:512] == bytes(512):
        archive = tarfile.open(fileobj=io.BytesIO(content))
        return lines((it.name, it.mode & 0o7777, it.uid, it.linkname, it.isfile() and archive.extractfile(it).read()) for it in archive)
    if content.startswith(b"PK"):
        archive = zipfile.ZipFile(io.BytesIO(content))
        return lines((it.filename, it.external_attr >> 16 & 0o777, archive.read(it)) for it in archive.infolist())
    if content.startswith(b"-----BEGIN") and b"PGP" not in content[:20]:
        return content.splitlines()[0] + b"\n" + lines(key_properties(content))
    content = re.sub(rb"\$apr1\$\S{8}\$\S{22}", lambda it: b"apr1:%d" % apr_md5_crypt.verify("secret", it[0]), content)
    content = re.sub(rb"\|1\|\S+", b"|1|HASH", content)
    # The keys of the generated cases have many equal letters.
    return re.sub(rb"\bAAAA(?!\S*(\S)\1{9})\S{60,}", b"KEY", content)


def lines(items):
    return "\n".join(sorted(set(map(str, items)))).encode()


def key_properties(content):
    title = content.splitlines()[0]
    if b"CERTIFICATE" in title:
        parsed = (x509.load_pem_x509_csr if b"REQUEST" in title else x509.load_pem_x509_certificate)(content)
        return [parsed.subject, getattr(parsed, "issuer", None), parsed.signature_algorithm_oid, *parsed.extensions]
    if b"PUBLIC" in title:
        return [content]
    if b"DH" in title:
        return [serialization.load_pem_parameters(content).parameter_numbers().p.bit_length()]
    load = serialization.load_ssh_private_key if b"OPENSSH" in title else serialization.load_pem_private_key
    key = load(content, b"secret" if b"ENCRYPTED" in content else None)
    return [type(key).__name__, getattr(key, "key_size", None), b"ENCRYPTED" in content]
