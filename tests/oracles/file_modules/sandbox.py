"""Runs code in a copy-on-write view of this machine. All writes go to one folder in memory, whatever their paths are."""

import contextlib
import ctypes
import os
import pickle
import signal
import socket
import subprocess
import sys
import traceback

LIBC = ctypes.CDLL(None, use_errno=True)
NEW_MOUNTS, NEW_HOST_NAME, NEW_IPC, NEW_PROCESSES, NEW_NETWORK = 0x20000, 0x4000000, 0x8000000, 0x20000000, 0x40000000
READ_ONLY, REMOUNT, BIND, RECURSIVE, PRIVATE = 1, 32, 4096, 16384, 1 << 18
DETACH = 2
# Seconds for one function. A case takes less than one.
TIME_LIMIT = 120
# Fakes of the programs that would change the kernel are in the first folder of `PATH`.
ENVIRONMENT = {"PATH": "/run/fakes:/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/run/home", "TMPDIR": "/run/tmp", "LC_ALL": "C.UTF-8"}
FAKES = "apt-get crontab dpkg-reconfigure hwclock locale-gen modprobe mount sysctl umount".split()


def checked(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def mount(source, target, kind="", flags=0, options=""):
    checked(LIBC.mount(source.encode(), target.encode(), kind.encode(), ctypes.c_ulong(flags), options.encode()))


def isolate(folder):
    """Continues in a child process that sees no other process and no network. The parent removes the empty `folder`."""
    checked(LIBC.unshare(NEW_PROCESSES))
    if os.fork():
        status = os.wait()[1]
        os.rmdir(folder)
        sys.exit(os.waitstatus_to_exitcode(status))
    checked(LIBC.unshare(NEW_MOUNTS | NEW_HOST_NAME | NEW_IPC | NEW_NETWORK))
    mount("none", "/", flags=RECURSIVE | PRIVATE)
    mount("tmpfs", folder, "tmpfs", options="size=200m")
    os.umask(0o022)
    os.environ.clear()
    os.environ.update(ENVIRONMENT)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def in_child(function):
    """Returns the result of a function that runs in a process of its own."""
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            signal.alarm(TIME_LIMIT)
            with os.fdopen(writer, "wb") as output:
                pickle.dump(function(), output)
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(0)
    os.close(writer)
    with os.fdopen(reader, "rb") as output:
        result = pickle.load(output)
    os.waitpid(child, 0)
    return result


@contextlib.contextmanager
def sandbox(changes, needed):
    """Gives a function that runs other functions. Their files are in `changes`. `needed`: folders on other file systems."""
    root, work = changes + ".root", changes + ".work"
    for folder in changes, root, work:
        os.makedirs(folder, exist_ok=True)
    mount("overlay", root, "overlay", options=f"lowerdir=/,upperdir={changes},workdir={work},metacopy=off,index=off")
    mount("proc", root + "/proc", "proc", READ_ONLY)
    for folder in "/dev", "/run":
        mount("tmpfs", root + folder, "tmpfs")
    for device in "/dev/null", "/dev/random", "/dev/urandom":
        open(root + device, "w").close()
        mount(device, root + device, flags=BIND)
    os.symlink("/proc/self/fd", root + "/dev/fd")
    os.symlink("fd/0", root + "/dev/stdin")
    for name in "fakes", "home", "tmp":
        os.mkdir(f"{root}/run/{name}")
    for name in FAKES:
        os.symlink("/bin/true", f"{root}/run/fakes/{name}")
    for folder in needed:
        os.makedirs(root + folder, exist_ok=True)
        mount(folder, root + folder, flags=BIND)
        mount("none", root + folder, flags=BIND | REMOUNT | READ_ONLY)
    socket.sethostname("old")

    def inside(function):
        os.chroot(root)
        os.chdir("/run/home")
        return function()

    try:
        yield lambda function: in_child(lambda: inside(function))
    finally:
        checked(LIBC.umount2(root.encode(), DETACH))
