"""Random choices and files, from which the generators make their cases. Generators run in the sandbox."""

import os
import random
import shutil
import subprocess

# The generator of each module. It creates the files of a case, and returns the arguments of the task.
GENERATORS = {}
TOP = "/case"
# Serves `/case/web`.
URL = "http://127.0.0.1:8080"
NAMES = ["app", "data", "a.log", ".env", "b ä.txt"]
MODES = ["0600", "0644", "755", 0o640, "2775", "u+x", "go-rwx", "u=rwX,g=rX,o=", "g=u"]


def generator(function):
    GENERATORS[function.__name__] = function
    return function


def pick(*choices):
    return random.choice(choices)


def chance(probability):
    return random.random() < probability


def some(probability=0.3, **choices):
    """Some of these arguments, each with one of its values."""
    return {name: pick(*values) for name, values in choices.items() if chance(probability)}


def attributes():
    return some(mode=MODES, owner=["daemon", "0"], group=["bin", "0"])


def shell(script):
    subprocess.run(["sh", "-ec", script], cwd=TOP, check=True, capture_output=True)


def text(lines):
    """Some of these lines. The last one may lack its end."""
    end = "\r\n" if chance(0.08) else "\n"
    chosen = random.choices(lines, k=random.randint(0, 8))
    return end.join(chosen) + (end if chosen and chance(0.85) else "")


def set_attributes(path, *modes):
    if chance(0.25):
        os.chown(path, 1, 2)
    os.chmod(path, pick(*modes))


def empty_folder(path):
    shutil.rmtree(path, ignore_errors=True)
    os.makedirs(path)
    set_attributes(path, 0o755, 0o755, 0o700, 0o2775)
    return path


def write(path, content):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "w", newline="") as file:
        file.write(content)
    set_attributes(path, 0o644, 0o644, 0o600, 0o775)
    # Files of the same time and size must be equal, since tar and unzip do not always compare contents.
    os.utime(path, (pick(10**9, 2**30) + 2 * sum(content.encode()),) * 2)
    return path


def file_to_edit(lines, path=None):
    """Mostly a file with some of these lines; or a link to one, or a missing file."""
    if path is None and chance(0.05):
        return f"{TOP}/new/file"
    path = path or empty_folder(f"{TOP}/etc") + "/file"
    if os.path.lexists(path):
        os.remove(path)
    if chance(0.15):
        os.symlink(write(f"{TOP}/real-{os.path.basename(path)}", text(lines)), path)
    elif chance(0.85):
        write(path, text(lines))
    return path


def tree(name, depth=2):
    """A folder with files, folders, and links to earlier ones."""
    folder = empty_folder(f"{TOP}/{name}")
    for child in filter(lambda _: chance(0.6), NAMES):
        similar = [other for other in sorted(os.listdir(folder)) if ("." in other) == ("." in child)]
        if similar and chance(0.2):
            os.symlink(pick(*similar), f"{folder}/{child}")
        elif "." in child:
            write(f"{folder}/{child}", pick("", "one\n", "one\n", "two"))
        elif depth:
            tree(f"{name}/{child}", depth - 1)
    return folder


def path_in(folder):
    """Mostly a path that exists."""
    paths = [folder, *(f"{folder}/{above}{name}" for above in ("", "", "app/") for name in NAMES)]
    return pick(*(filter(os.path.lexists, paths) if chance(0.6) else paths))
