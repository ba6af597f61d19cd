"""Rewrites targets of Ansible's integration suite, so that one run shows all of their assertions that fail.

    prepare.py LIST FOLDER

- Each condition of an `assert` becomes a task with the name `<<assertion FILE:LINE>>`.
- Other tasks get the name `<<step FILE:LINE>>`.
- Both ignore errors. Tasks that are meant to fail (`fail`, `ignore_errors`, or in a block with `rescue`) stay as they are.
- Tasks that need a network are removed.

Each target gets a script `run.sh`, which calls the function `play` for each playbook, and a list of its `assertions`.
"""

import re
import sys
from copy import deepcopy
from pathlib import Path

import yaml
from yaml import MappingNode, ScalarNode, SequenceNode

SECTIONS = ("pre_tasks", "tasks", "post_tasks", "block", "rescue", "always")
NETWORK = {"apt", "get_url", "package", "pip", "uri"}
# The keywords of these tasks would apply to the tasks that they include.
INCLUDES = {"import_playbook", "import_role", "import_tasks", "include_role", "include_tasks", "meta"}
# The lines of a `runme.sh` that run a playbook which must succeed, and those that prepare it.
COMMAND = re.compile(r"""((?:\w+=\S+ +)*)ansible-playbook +([^|&>]*)""")
PREPARATION = re.compile(r"(export |unset |ln -s |[A-Z_]+=('[^']*'|[^'\s]*)$)")

INVENTORY = "[testgroup]\ntesthost ansible_connection=local ansible_python_interpreter=/usr/bin/python3\n"
ROLE_PLAYBOOK = "- hosts: testhost\n  roles: [{}]\n"
ROLE_COMMAND = 'ANSIBLE_ROLES_PATH=.. play ../../{}.yml -i ../../inventory -e output_dir="$OUTPUT_DIR"'


def entries(node):
    """The values of a mapping by their keys, without a prefix such as `ansible.builtin.`."""
    return {str(key.value).rsplit(".", 1)[-1]: value for key, value in node.value}


def with_entries(node, **changes):
    kept = [(key, value) for key, value in node.value if str(key.value).rsplit(".", 1)[-1] not in changes]
    return MappingNode(node.tag, [(text(key), value) for key, value in changes.items()] + kept)


def text(value):
    return ScalarNode("tag:yaml.org,2002:str", value)


def marked(task, kind, place, **changes):
    true = ScalarNode("tag:yaml.org,2002:bool", "true")
    # Without a copy, tasks would share their other keys through YAML aliases.
    return deepcopy(with_entries(task, name=text(f"<<{kind} {place}>>"), ignore_errors=true, **changes))


def rewrite_task(task, file, assertions):
    """Returns the tasks that replace a task, a block or a play."""
    keys = entries(task)
    if "ignore_errors" in keys or ("fail" in keys and "when" not in keys) or INCLUDES & keys.keys():
        return [task]
    if "hosts" in keys or "block" in keys:
        for section in SECTIONS:
            if section != "block" or "rescue" not in keys:
                rewrite_list(keys.get(section), file, assertions)
        return [task]
    if NETWORK & keys.keys():
        return []
    arguments = keys.get("assert")
    that = entries(arguments).get("that") if isinstance(arguments, MappingNode) else None
    if that is None or "register" in keys:
        return [marked(task, "step", f"{file}:{task.start_mark.line + 1}")]
    tasks = []
    for condition in that.value if isinstance(that, SequenceNode) else [that]:
        place = f"{file}:{condition.start_mark.line + 1}"
        assertions.append(place)
        tasks.append(marked(task, "assertion", place, **{"assert": with_entries(arguments, that=condition)}))
    return tasks


def rewrite_list(node, file, assertions):
    if isinstance(node, SequenceNode) and all(isinstance(item, MappingNode) for item in node.value):
        node.value = [new for task in node.value for new in rewrite_task(task, file, assertions)]


def rewrite_file(path, targets, assertions):
    try:
        top = yaml.compose(path.read_text(), yaml.CSafeLoader)
    except (yaml.YAMLError, UnicodeError):
        return
    if isinstance(top, SequenceNode) and path.parent.name != "handlers":
        rewrite_list(top, path.relative_to(targets), assertions)
        path.write_text(yaml.serialize(top, Dumper=yaml.SafeDumper, allow_unicode=True, width=10_000))


def commands(script, left_out):
    must_succeed = True
    for line in script.replace("\\\n", " ").splitlines():
        must_succeed = {"set +e": False, "set -e": True}.get(line, must_succeed)
        command = COMMAND.fullmatch(line)
        # `--start-at-task` needs the original names.
        if command and must_succeed and not (left_out | {"--start-at-task"}) & set(line.split()):
            yield f"{command[1]}play {command[2]}"
        elif PREPARATION.match(line) and not command:
            yield line


def prepare(target, left_out, folder):
    targets, assertions = folder / "targets", []
    home = targets / target
    for name in left_out:
        (home / name).write_text("- meta: noop\n")
    for path in sorted(home.rglob("*.y*ml")):
        if not path.is_symlink() and path.is_file():
            rewrite_file(path, targets, assertions)
    script = home / "runme.sh"
    lines = list(commands(script.read_text(), left_out)) if script.exists() else []
    if not lines:
        (folder / f"{target}.yml").write_text(ROLE_PLAYBOOK.format(target))
        lines = [ROLE_COMMAND.format(target)]
    (home / "run.sh").write_text("".join(f"{line}\n" for line in lines))
    (home / "assertions").write_text("".join(f"{place}\n" for place in assertions))


def main(listing, folder):
    (folder / "inventory").write_text(INVENTORY)
    for line in listing.read_text().splitlines():
        if line and not line.startswith("#"):
            target, *left_out = line.split()
            prepare(target, set(left_out), folder)


main(*map(Path, sys.argv[1:]))
