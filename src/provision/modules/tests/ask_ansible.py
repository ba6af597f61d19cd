"""Runs the module calls of cases.json with Ansible's own modules, and prints their answers as JSON.

Each call runs in check mode, then twice for real. `ignore` in a case names the fields, files and phases in which
mesoform differs on purpose, each with the reason. `tests/oracles/ansible.sh` installs only the modules of
ansible-core; for those of collections, PYTHONPATH must name the folder that contains `ansible_collections`.
"""

import functools
import importlib.util
import json
import os
import re
import runpy
import shutil
import subprocess
import sys
import tempfile
import warnings

warnings.filterwarnings("ignore")

from ansible.module_utils import basic  # noqa: E402

PROGRAMS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "programs")
COLLECTIONS = ["community.general", "ansible.posix"]
# Parts of names and contents that are different in each run.
RANDOM = {
    r"\.\d+\.\d{4}-\d\d-\d\d@\d\d:\d\d:\d\d~": ".BACKUP",
    r"\$apr1\$[./0-9A-Za-z]{8}\$[./0-9A-Za-z]{22}": "$apr1$HASH",
    r"DIR/(\w+/)?ansible\.\w{8}": r"DIR/\1ansible.RANDOM",
}
# Fields of results that depend on the time, the machine or the versions of programs.
VOLATILE = """
    atime attr_flags attributes block_size blocks commands ctime delta deprecations dev device_type diff end examined
    exception extract_results inode invocation mtime nlink start version warnings
""".split()


def full_name(module):
    """Returns the Python name of an installed module, or None."""
    names = ["ansible.modules." + module]
    names += [f"ansible_collections.{collection}.plugins.modules.{module}" for collection in COLLECTIONS]
    for name in names:
        try:
            if importlib.util.find_spec(name):
                return name
        except ModuleNotFoundError:
            pass
    return None


def prepare(folder, case):
    """Creates the files of a case, and runs its script."""
    for name, text in case.get("files", {}).items():
        path = os.path.join(folder, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        if text is None:
            os.makedirs(path)
        else:
            with open(path, "w", newline="") as file:
                file.write(text)
    if "setup" in case:
        subprocess.run(["sh", "-ec", case["setup"]], cwd=folder, env={"HOME": folder, "PATH": os.environ["PATH"]}, check=True, stdout=sys.stderr)


def call(name, arguments, folder):
    """Runs the module in a child process, and returns its result."""
    reader, writer = os.pipe()
    if os.fork() == 0:
        os.dup2(writer, 1)
        os.dup2(os.open(os.devnull, os.O_RDWR), 0)
        os.dup2(0, 2)  # Only the result is wanted, not messages.
        os.environ.update(PATH=PROGRAMS + ":/usr/sbin:/usr/bin:/sbin:/bin", HOME=folder, LC_ALL="C.UTF-8")
        basic._ANSIBLE_ARGS = json.dumps({"ANSIBLE_MODULE_ARGS": arguments}).encode()
        basic._ANSIBLE_PROFILE = "legacy"
        sys.argv = [name]
        try:
            runpy.run_module(name, run_name="__main__")
        finally:
            sys.stdout.flush()
            os._exit(0)
    os.close(writer)
    with os.fdopen(reader) as output:
        text = output.read()
    os.wait()
    return without_volatile_fields(json.loads(text))


def without_volatile_fields(value):
    if isinstance(value, list):
        # `find` returns files in the order of the file system.
        if value and isinstance(value[0], dict) and "path" in value[0]:
            value = sorted(value, key=lambda file: file["path"])
        return [without_volatile_fields(item) for item in value]
    if not isinstance(value, dict):
        return value
    is_folder = value.get("state") == "directory" or value.get("isdir")
    return {
        key: without_volatile_fields(item)
        for key, item in value.items()
        if key not in VOLATILE and not (is_folder and key == "size")
    }


def tree(folder):
    """Returns the files in a folder by their names: mode and content, and owners other than root."""
    found = {}
    for above, folders, files in os.walk(folder):
        folders[:] = [name for name in folders if name != ".git"]
        for name in folders + files:
            path = os.path.join(above, name)
            short = os.path.relpath(path, folder)
            status = os.lstat(path)
            mode = format(status.st_mode & 0o7777, "04o")
            if (status.st_uid, status.st_gid) != (0, 0):
                mode += f" {status.st_uid}:{status.st_gid}"
            if os.path.islink(path):
                found[short] = "-> " + os.readlink(path)
            elif os.path.isdir(path):
                found[short] = mode + "/"
            else:
                with open(path, "rb") as file:
                    content = file.read()
                is_text = b"\0" not in content and content == content.decode(errors="ignore").encode()
                found[short] = mode + " " + (content.decode() if is_text else "(binary)")
    return found


def run_case(case):
    """Returns the results of a case in each phase and the files afterwards, or None if its module is not installed."""
    name = full_name(case["module"])
    if name is None:
        return None
    folder = tempfile.mkdtemp(prefix="ask")
    try:
        prepare(folder, case)
        arguments = json.loads(json.dumps(case["args"]).replace("DIR", folder))
        check = call(name, dict(arguments, _ansible_check_mode=True), folder)
        answers = {"check": {key: check[key] for key in ("changed", "failed", "skipped") if key in check}}
        answers["first"] = call(name, arguments, folder)
        answers["second"] = call(name, arguments, folder)
        answers["tree"] = tree(folder)
        text = json.dumps(answers).replace(folder, "DIR").replace(PROGRAMS, "PROGRAMS")
        for pattern, name in RANDOM.items():
            text = re.sub(pattern, name, text)
        answers = json.loads(text)
        for key in case.get("ignore", {}):
            for part in [answers, *answers.values()]:
                part.pop(key, None)
        return answers
    finally:
        shutil.rmtree(folder)


def main():
    os.umask(0o022)
    with open(sys.argv[1]) as file:
        cases = json.load(file)
    answers = {case["name"]: run_case(case) for case in cases}
    answers = {name: answer for name, answer in answers.items() if answer}
    as_text = functools.partial(json.dumps, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    lines = [as_text(name) + ": " + as_text(answer) for name, answer in sorted(answers.items())]
    print("{\n" + ",\n".join(lines) + "\n}")


main()
