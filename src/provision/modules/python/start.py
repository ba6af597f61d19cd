"""Runs a module of Ansible on a host, also with Python 2.7.

`ROOT NAME` runs one module, whose arguments are on standard input. With only `ROOT`, standard input is a socket, and this
process forks for each request: see `server.rs`.
"""

import sys

ROOT, NAMES = sys.argv[1], sys.argv[2:]
del sys.argv[1:]
sys.path = [ROOT] + [folder for folder in sys.path if folder]

import atexit, gc, glob, io, json, mmap, os, pkgutil, runpy, select, signal, site, struct, time, traceback

# Compiling the library takes longer than most modules run.
setting, sys.dont_write_bytecode = sys.dont_write_bytecode, False
from ansible.module_utils import basic
sys.dont_write_bytecode = setting

# The server imports these once a module has used them. Other libraries may read the host's state when they are imported.
COMMON_IMPORTS = """
    ansible.module_utils.urls base64 configparser csv http.client ipaddress logging socket ssl tarfile urllib.request
    uuid xml.etree.ElementTree zipfile
    ansible.module_utils._internal._json._profiles._module_legacy_c2m
    ansible.module_utils._internal._json._profiles._module_legacy_m2c
""".split()
# Python and its C libraries read these only once.
SYSTEM_FILES = """
    /etc/crypto-policies/back-ends /etc/ld.so.cache /etc/ld.so.preload /etc/localtime /etc/nsswitch.conf
    /etc/pki/tls/openssl.cnf /etc/selinux/config /etc/ssl/openssl.cnf /usr/lib/locale /usr/lib/locale/locale-archive
""".split()
# Seconds to keep reading after a module has exited. Its daemons may hold the pipes open.
BACKGROUND_OUTPUT_LIMIT = 1

now = getattr(time, "monotonic", time.time)


def run(name, arguments):
    basic._ANSIBLE_ARGS, basic._ANSIBLE_PROFILE = arguments, "legacy"
    sys.excepthook = print_exception
    # Modules such as apt need these names to restart themselves with the system's Python.
    names = {"_module_fqn": name, "_modlib_path": ROOT}
    runpy.run_module(name, init_globals=names, run_name="__main__", alter_sys=True)


def print_exception(*exception):
    """A module that crashes does not list its secrets, so they are masked here."""
    mask = getattr(sys.modules.get("ansible.module_utils.secrets"), "mask_secrets", str)
    sys.stderr.write(mask("".join(traceback.format_exception(*exception))))


def startup_files():
    """The files and folders that determine the state of a new interpreter."""
    paths = SYSTEM_FILES + sys.path + [sys.executable, os.path.join(sys.prefix, "pyvenv.cfg"), site.USER_SITE]
    paths += getattr(site, "getsitepackages", list)()
    paths += [path for folder in sys.path for path in glob.glob(os.path.join(folder, "*.pth"))]
    paths += [getattr(module, "__dict__", {}).get("__file__") for module in list(sys.modules.values())]
    paths += [path for name in ("LD_LIBRARY_PATH", "LD_PRELOAD") for path in os.environ.get(name, "").split(":")]
    return [path for path in paths if path and not path.startswith(ROOT)]


def version_of(path):
    try:
        found = os.stat(path)
        return found.st_dev, found.st_ino, found.st_size, found.st_ctime
    except OSError:
        return None


def serve():
    requests, replies = os.fdopen(os.dup(0), "rb"), os.fdopen(os.dup(0), "wb")
    with open(os.devnull) as empty:
        os.dup2(empty.fileno(), 0)
    versions = dict((path, version_of(path)) for path in startup_files())
    # Shared with the children: one flag for each of the common imports.
    used = mmap.mmap(-1, len(COMMON_IMPORTS))
    while requests.readline() and all(version_of(path) == version for path, version in versions.items()):
        new = [name for name, flag in zip(COMMON_IMPORTS, bytearray(used[:])) if flag and name not in sys.modules]
        if new:
            list(map(__import__, new))
            versions = dict((path, version_of(path)) for path in startup_files())
        replies.write(b"+")
        replies.flush()
        (name, limit, max_output), arguments = json.loads(requests.readline().decode()), requests.readline()
        readers, writers = zip(os.pipe(), os.pipe())
        # The garbage collector of the child would copy all pages.
        getattr(gc, "freeze", list)()
        child = os.fork()
        if child == 0:
            requests.close()
            replies.close()
            prepare_child(readers, writers)
            return run_in_child(str(name), arguments, used)
        close(writers)
        is_late, code, (stdout, stderr) = wait(child, readers, limit, max_output)
        close(readers)
        replies.write(struct.pack(">4i", is_late, code, len(stdout), len(stderr)) + stdout + stderr)
        replies.flush()
    os._exit(0)


def run_in_child(name, arguments, used):
    """Ends as Python does, but leaves the objects of the server alone. Freeing them takes longer than most modules run."""
    inherited = set(sys.modules)
    try:
        return run(name, arguments)
    except SystemExit as end:
        code = end.code
        if not isinstance(code, int) or not hasattr(gc, "freeze"):
            raise
    used[:] = bytes(name in sys.modules for name in COMMON_IMPORTS)
    if "threading" in sys.modules:
        sys.modules["threading"]._shutdown()
    atexit._run_exitfuncs()
    files = [found for found in gc.get_objects() if type(found) in (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom)]
    flush(files)
    for name in set(sys.modules) - inherited:
        del sys.modules[name]
    gc.collect()
    flush(files + [sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__])
    os._exit(code)


def flush(files):
    for file in files:
        try:
            file.flush()
        except (AttributeError, OSError, ValueError):
            pass


def prepare_child(readers, writers):
    os.setpgid(0, 0)
    os.dup2(writers[0], 1)
    os.dup2(writers[1], 2)
    close(readers + writers)
    # Each call has other packages in this folder.
    for folder in (ROOT, os.path.join(ROOT, "ansible")):
        sys.path_importer_cache.pop(folder, None)


def wait(child, pipes, limit, max_output):
    """Returns whether the child has timed out, its exit code, and what it has written to each pipe."""
    outputs, open_pipes, status, pause = [bytearray() for _ in pipes], list(pipes), None, 0.0005
    deadline = float("inf") if limit is None else now() + limit
    while open_pipes or status is None:
        # The pipes are read once more after the deadline, since this process may have been paused.
        is_late = now() > deadline
        for pipe in select.select(open_pipes, [], [], 0.1 if open_pipes else pause)[0]:
            chunk, output = os.read(pipe, 1 << 16), outputs[pipes.index(pipe)]
            output += chunk[: max_output - len(output)]
            if not chunk:
                open_pipes.remove(pipe)
        pause = pause if open_pipes else min(2 * pause, 0.1)
        if status is None:
            has_ended, found = os.waitpid(child, os.WNOHANG)
            if has_ended:
                status, deadline = found, now() + BACKGROUND_OUTPUT_LIMIT
            elif is_late:
                kill(child)
                return True, 0, outputs
        elif is_late:
            break
    return False, -os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status), outputs


def kill(child):
    os.kill(child, signal.SIGKILL)
    try:
        os.killpg(child, signal.SIGKILL)
    except OSError:
        pass  # The child had no group yet.
    os.waitpid(child, 0)


def close(descriptors):
    for descriptor in descriptors:
        os.close(descriptor)


if NAMES:
    run(NAMES[0], getattr(sys.stdin, "buffer", sys.stdin).read())
else:
    serve()
