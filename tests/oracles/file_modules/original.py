"""Runs Ansible's modules and their action plugins. `ansible-playbook` would need a second for each task."""

import functools
import importlib
import io
import json
import logging
import sys
import warnings

from ansible.errors import AnsibleActionSkip
from ansible.module_utils import _internal, basic
from ansible.parsing.dataloader import DataLoader
from ansible.playbook.play_context import PlayContext
from ansible.playbook.task import Task
from ansible.plugins import loader
from ansible.template import Templar

from sandbox import in_child

ACTIONS = ["assemble", "copy", "fetch", "template", "unarchive"]
COLLECTIONS = ["community.general", "ansible.posix", "community.crypto"]

loader.init_plugin_loader([sys.prefix + "/collections"])
warnings.simplefilter("ignore")
logging.disable()


@functools.cache
def load(name):
    """Imports a module. Child processes then start quickly."""
    if name in ACTIONS:
        loader.action_loader.get(name, class_only=True)
        loader.action_loader.get("ansible.legacy.copy", class_only=True)
        loader.connection_loader.get("local", PlayContext())
        for used in {"stat", "file", "copy"} - {name}:
            load(used)
    for package in ["ansible", *(f"ansible_collections.{collection}.plugins" for collection in COLLECTIONS)]:
        try:
            return importlib.import_module(f"{package}.modules.{name}")
        except ModuleNotFoundError:
            pass
    raise LookupError(name)


def run_module(name, args, check):
    _internal.is_controller = False
    args = dict(args, _ansible_check_mode=check, _ansible_remote_tmp="/run/tmp", _ansible_keep_remote_files=False)
    basic._ANSIBLE_ARGS, basic._ANSIBLE_PROFILE = json.dumps({"ANSIBLE_MODULE_ARGS": args}).encode(), "legacy"
    if name == "modprobe":
        # A kernel without modules lacks this file.
        load(name).open = lambda path, *mode: open(path.replace("/proc/modules", "/dev/null"), *mode)
    sys.stdout = io.StringIO()
    try:
        load(name).main()
    except SystemExit:
        return json.loads(sys.stdout.getvalue())
    except Exception as error:
        return {"failed": True, "crashed": True, "msg": repr(error)}


def run(name, args, check):
    """Returns the result of a task. Call this in a process of its own."""
    if name not in ACTIONS:
        return run_module(name, args, check)

    def execute(_action, module_name, module_args=None, ignore_unknown_opts=False, **_):
        module_args = dict(module_args or args, _ansible_ignore_unknown_opts=ignore_unknown_opts)
        return in_child(lambda: run_module(module_name.split(".")[-1], module_args, check))

    importlib.import_module("ansible.plugins.action").ActionBase._execute_module = execute
    task, context, files = Task(), PlayContext(), DataLoader()
    task.action, task.args, task.check_mode, task._loader = name, dict(args), check, files
    connection = loader.connection_loader.get("local", context)
    connection.set_options()
    connection._shell.set_options(direct={"remote_tmp": "/run/tmp"})
    action = loader.action_loader.get(name, task, connection, context, files, Templar(files))
    try:
        result = action.run(task_vars={"inventory_hostname": "localhost"})
        return {"changed": bool(result.get("changed")), "failed": bool(result.get("failed")), "msg": str(result.get("msg"))}
    except AnsibleActionSkip:
        return {}
    except Exception as error:
        return {"failed": True, "msg": str(error)}
