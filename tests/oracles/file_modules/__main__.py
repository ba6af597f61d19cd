"""Compares the built-in modules that write or delete files with their originals, for random files and arguments.

    sudo "$(sudo tests/oracles/file_modules.sh)" -B tests/oracles/file_modules target/debug/mesoform 0-59 [MODULE...]

Each task runs in check mode, and then twice. The built-in module must leave the original's files, modes and owners, or fail
without a change. `changed` must be the original's, or say whether files have changed. `allowed.py` has the exceptions.
"""

import collections
import functools
import http.server
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import types

import allowed
import links
import edited_files, system_files, whole_files  # noqa: E401, F401: they fill GENERATORS
from case import GENERATORS, TOP
from kept_seeds import KEPT_SEEDS
from listing import list_files
from sandbox import isolate, sandbox

PROGRAM, SEEDS, MODULES = os.path.realpath(sys.argv[1]), sys.argv[2].split("-"), sys.argv[3:] or sorted(GENERATORS)
FOLDER = tempfile.mkdtemp(prefix="file-modules-")
NEEDED = [os.path.dirname(PROGRAM), os.path.dirname(sys.prefix)]

isolate(FOLDER)
tempfile.tempdir = os.environ["ANSIBLE_HOME"] = FOLDER
import original  # noqa: E402: Ansible creates its temporary folder here
from ansible import constants  # noqa: E402

constants.DEFAULT_LOCAL_TMP = tempfile.tempdir = os.environ["TMPDIR"]


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def start_web_server():
    handler = functools.partial(QuietHandler, directory=f"{FOLDER}/case/ours{TOP}/web")
    server = http.server.HTTPServer(("127.0.0.1", 8080), handler)
    # The child ends with the namespace.
    if os.fork() == 0:
        server.serve_forever()


def play(module, args, check):
    with open("play.yml", "w") as file:
        json.dump([{"hosts": "localhost", "gather_facts": False, "tasks": [{module: args}]}], file)
    output = subprocess.run([PROGRAM, "play", "play.yml", "-o", "json"] + ["--check"] * check, capture_output=True, text=True)
    ends = [event for event in map(json.loads, output.stdout.splitlines()) if event["event"] == "task-end"]
    assert ends or output.returncode == 1, output
    return ends[0]["result"] if ends else {"failed": True, "msg": output.stdout + output.stderr}


def generate(module, seed):
    random.seed(f"{module} {seed}")
    os.mkdir(TOP)
    args = GENERATORS[module]()
    return args, links.add(args, random.Random(f"links {module} {seed}"))


def run_case(module, seed):
    """Returns the arguments, the first files, and the result and files of each program after each of the three runs."""
    shutil.rmtree(f"{FOLDER}/case", ignore_errors=True)
    ours, theirs = f"{FOLDER}/case/ours", f"{FOLDER}/case/theirs"

    def steps(run, program, changes):
        for check in True, False, False:
            result = run(lambda: program(module, linked_args, check))
            flags = {name: bool(result.get(name)) for name in ("changed", "failed", "crashed")}
            yield types.SimpleNamespace(**flags, msg=str(result.get("msg")), files=list_files(changes, initial))

    with sandbox(ours, NEEDED) as run:
        args, linked_args = run(lambda: generate(module, seed))
        initial = list_files(ours)
        subprocess.run(["cp", "-a", ours, theirs], check=True)
        our_steps = list(steps(run, play, ours))
    with sandbox(theirs, NEEDED) as run:
        return args, initial, our_steps, list(steps(run, original.run, theirs))


def judge(module, args, before, our_steps, their_steps):
    """Returns a word for the summary, and the text of a difference."""
    if our_steps[0].files != before:
        return "differ", "check mode has changed files"
    for number in 1, 2:
        ours, theirs = our_steps[number], their_steps[number]
        run = allowed.Run(module, args, before, ours, theirs)
        if ours.failed and links.REFUSAL in ours.msg:
            is_right = links.is_foreign(ours.msg, ours.files) or theirs.failed
            return ("foreign", None) if is_right else ("differ", f"run {number}: {ours.msg}")
        if ours.failed and theirs.failed and all(ours.files.get(path) == before.get(path) for path in run.paths):
            return "fail" if number == 1 else "equal", None
        if ours.failed and ours.files == before and number == 1:
            return "refused", ours.msg
        if ours.failed != theirs.failed or run.paths:
            return ("allowed", None) if allowed.is_stated(run) else ("differ", f"run {number}: {explain(run)}")
        if ours.changed not in (theirs.changed, ours.files != before):
            return "differ", f"run {number}: {explain(run)}"
        predictions = [(step.changed, step.failed) for step in (our_steps[0], their_steps[0], ours)]
        if number == 1 and predictions[0] not in predictions[1:]:
            return "differ", f"check mode: (changed, failed) is {predictions[0]}: {our_steps[0].msg}"
        before = ours.files
    return "equal", None


def explain(run):
    def outcome(step):
        return f"fails ({step.msg[:160]})" if step.failed else f"changed={step.changed}"

    lines = [f"mesoform {outcome(run.ours)}, the original {outcome(run.theirs)}"]
    for path in [path for path in run.paths if not allowed.is_stated_for(run, path)][:2]:
        lines.append(path)
        for name, files in ("before", run.before), ("mesoform", run.ours.files), ("original", run.theirs.files):
            file = files.get(path)
            # The other lines of these files belong to this machine.
            content = file and (file.content.splitlines()[-1] if "shadow" in path else file.content[-700:])
            lines.append(f" {name} {file and f'{file.mode} {file.owner} {content} {file.more}'}")
    return "\n  ".join(lines)


def main():
    start_web_server()
    total = collections.Counter()
    for module in MODULES:
        original.load(module)
        counts = collections.Counter()
        for seed in sorted({*range(int(SEEDS[0]), int(SEEDS[-1]) + 1), *KEPT_SEEDS.get(module, [])}):
            args, *runs = run_case(module, seed)
            word, difference = judge(module, args, *runs)
            counts[word] += 1
            if difference:
                print(f"{module} {seed}: {json.dumps(args, ensure_ascii=False)}\n  {difference}", flush=True)
        print(f"== {module}: {dict(counts)}", flush=True)
        # A module that never succeeds would look like its original.
        counts["differ"] += counts.total() > 3 and not counts["equal"]
        total += counts
    print(f"{total.total()} cases: {total['equal']} equal, {total['fail']} fail in both, {total['refused']} refused, {total['foreign']} with a foreign link, {total['allowed']} allowed, {total['differ']} differ")
    sys.exit(total["differ"] > 0)


main()
