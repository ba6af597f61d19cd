"""Redirects all that an action plugin does on a host to mesoform, as calls of modules.

The other methods of `ActionBase`, such as those for temporary folders, are Ansible's own, and build on these.
"""

import base64
import os
import pathlib
import re
import shlex
import sys

from ansible.errors import AnsibleError
from ansible.plugins import loader
from ansible.plugins.action import ActionBase
from mesoform import channel
from mesoform.templating import as_data

# mesoform's modules of these names also do the work of the action plugin, which must not be done twice.
WITH_ACTION = ("assemble", "copy", "synchronize", "unarchive", "uri")


def request(step, argument):
    """Lets the interpreter carry out an `ActionStep` of `actions.rs`."""
    channel.send({"Ok": {step: argument}})
    reply = channel.receive()
    if "Err" in reply:
        raise AnsibleError(reply["Err"])
    return reply["Ok"]


def unsupported(what):
    def refuse(*_, **__):
        raise NotImplementedError("it needs %s, which mesoform does not offer" % what)

    return refuse


def settings(connection, task_vars):
    """What a plugin can change between its calls, as variables."""
    return {
        "ansible_become": bool(connection.become),
        "ansible_become_user": connection.become and connection.become.get_option("become_user"),
        "ansible_python_interpreter": (task_vars or {}).get("ansible_python_interpreter"),
    }


def run_module(connection, name, args, becomes=False, task_vars=None, **options):
    variables = {} if becomes and connection.become else {"ansible_become": False}
    # A plugin such as `synchronize` replaces its connection.
    is_local = not hasattr(connection, "is_redirected")
    if is_local:
        if connection.transport != "local":
            unsupported("its own connection '%s'" % connection.transport)()
        variables.update(ansible_connection="local", ansible_python_interpreter=shlex.quote(sys.executable))
    else:
        for variable, value in settings(connection, task_vars).items():
            if value and value != connection.first_settings[variable]:
                variables.setdefault(variable, value)
    return as_data(request("module", dict(options, name=name, args=args, variables=variables, is_local=is_local)))


def run_command(connection, line, in_data, **options):
    args = {"_raw_params": os.fsdecode(line), "strip_empty_ends": False}
    if in_data:
        args.update(stdin=os.fsdecode(in_data), stdin_add_newline=False)
    result = run_module(connection, "shell", args, **options)
    if "rc" not in result or "stdout" not in result:
        raise AnsibleError(result.get("msg"))
    return {key: result[key] for key in ("rc", "stdout", "stdout_lines", "stderr", "stderr_lines")}


def redirect(connection, task_vars):
    """Replaces the methods of one of Ansible's connections. It keeps its options, and never connects."""

    def transfer(module, **args):
        result = run_module(connection, module, args)
        if result.get("failed"):
            raise AnsibleError("failed to transfer a file: %s" % result.get("msg"))
        return result

    def exec_command(cmd, in_data=None, sudoable=True):
        result = run_command(connection, cmd, in_data)
        return result["rc"], os.fsencode(result["stdout"]), os.fsencode(result["stderr"])

    def put_file(in_path, out_path):
        source = {"src": os.path.abspath(os.fsdecode(in_path))}
        with open(in_path, "rb") as file:
            # `copy` would decrypt it.
            if file.peek().startswith(b"$ANSIBLE_VAULT;"):
                source = {"content": file.read().decode()}
        transfer("copy", dest=os.fsdecode(out_path), **source)

    def fetch_file(in_path, out_path):
        content = transfer("slurp", src=os.fsdecode(in_path))["content"]
        pathlib.Path(os.fsdecode(out_path)).write_bytes(base64.b64decode(content))

    connection.exec_command, connection.put_file, connection.fetch_file = exec_command, put_file, fetch_file
    connection.reset = unsupported("a reset of the connection")
    connection.is_redirected = True
    connection.first_settings = settings(connection, task_vars)


def execute_command(self, cmd, sudoable=True, in_data=None, executable=None, encoding_errors=None, chdir=None):
    line = "cd %s && %s" % (chdir, cmd) if chdir else os.fsdecode(cmd)
    if executable:
        line = "%s -c %s" % (executable, shlex.quote(line))
    if self._connection.transport == "local":
        line = "cd %s 2>/dev/null; %s" % (shlex.quote(self._loader.get_basedir()), line)
    return run_command(self._connection, line, in_data, becomes=sudoable)


def execute_module(
    self, module_name=None, module_args=None, tmp=None, task_vars=None, *_, wrap_async=False, ignore_unknown_opts=False, **__
):
    task = self._task
    if task.check_mode and not self._supports_check_mode:
        raise AnsibleError("check mode is not supported for this operation")
    args = dict(task.args if module_args is None else module_args)
    if ignore_unknown_opts:
        # `_execute_remote_stat` passes it for Windows.
        args.pop("get_size", None)
    name, kind = resolve_module(module_name or task.action, args, task.collections)
    environment = {}
    self._compute_environment_string(environment)
    options = dict(check=bool(task.check_mode), diff=bool(task.diff), is_async=bool(wrap_async), environment=environment)
    return run_module(self._connection, name, args, becomes=True, task_vars=task_vars, kind=kind, **options)


def resolve_module(name, args, collections):
    """The name of a module, and its `ModuleKind`."""
    found = loader.module_loader.find_plugin_with_context(name, collection_list=collections)
    short_name = name.split(".")[-1]
    if found.resolved and not found.plugin_resolved_collection:
        is_python = re.search(rb"(from|import) +[\w.]*module_utils", pathlib.Path(found.plugin_resolved_path).read_bytes())
        return ("ansible.legacy." + short_name, "python") if is_python else (short_name, "custom")
    has_internal_arguments = any(key.startswith("_") and key != "_raw_params" for key in args)
    kind = "python" if has_internal_arguments or short_name in WITH_ACTION else "any"
    return found.resolved_fqcn if found.resolved else name, kind


ActionBase._execute_module = execute_module
ActionBase._low_level_execute_command = execute_command
ActionBase.add_host = ActionBase.add_group = unsupported("to change the inventory")
