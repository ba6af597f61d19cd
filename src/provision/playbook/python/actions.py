"""Runs action plugins. As in Ansible, each run has a forked process, and gets the task's variables unrendered."""

import collections.abc
import functools
import gc
import getpass
import os
import socket
import sys
import tempfile
import types

from ansible import constants, errors
from ansible.module_utils.parsing.convert_bool import boolean
from ansible.playbook.block import Block
from ansible.playbook.play import Play
from ansible.playbook.play_context import PlayContext
from ansible.playbook.task import Task
from ansible.plugins import loader
from ansible.plugins.action import ActionBase
from ansible.template import Templar
from ansible.utils.display import Display
from ansible.vars.hostvars import HostVars
from mesoform import channel
from mesoform.connection import redirect, request, unsupported
from mesoform.templating import HAS_TRUST, as_data, as_template, map_texts, new_loader, set_command_line

ACCEPT_TIMEOUT = 60
# Attributes of `PlayContext`, with their defaults.
LOGIN = dict.fromkeys(("remote_addr", "remote_user", "port", "private_key_file"))
LOGIN.update(connection="ssh", become=False, become_user="root", become_method="sudo")

CHILDREN = []


def fork(name):
    """Starts a process for one run of a plugin. Returns the path of its socket."""
    CHILDREN[:] = [child for child in CHILDREN if not os.waitpid(child, os.WNOHANG)[0]]
    # All runs share what is loaded here.
    loader.action_loader.get(name, class_only=True)
    loader.become_loader.get("sudo")
    for kind in ("local", "ssh"):
        loader.connection_loader.get(kind, class_only=True)
    loader.shell_loader.get("sh")
    path = os.path.join(tempfile.mkdtemp(), "socket")
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path)
        listener.listen()
        listener.settimeout(ACCEPT_TIMEOUT)
        child = os.fork()
        if child:
            CHILDREN.append(child)
            return path
        try:
            gc.freeze()
            channel.switch_to(listener.accept()[0])
            os.remove(path)
            os.rmdir(os.path.dirname(path))
            result = run(name, types.SimpleNamespace(**channel.receive()))
            sys.stdout.flush()
            channel.send({"Ok": {"done": result}})
        except (Exception, SystemExit) as error:
            channel.send({"Err": channel.describe_error(error)})
        finally:
            os._exit(0)


def variables_of(layers):
    """Merges layers, of which the first has priority."""
    variables = {}
    for values, is_template in reversed(layers):
        variables.update((name, (as_template if is_template else as_data)(value)) for name, value in values.items())
    variables.setdefault("ansible_facts", {})
    variables.update(omit=channel.OMIT, ansible_playbook_python=sys.executable)
    if HAS_TRUST:
        del variables["omit"]
    return {name: value for name, value in variables.items() if not str(name).startswith("__mesoform_")}


class Hosts:
    """The inventory and the variable manager for `hostvars`."""

    def __init__(self, names):
        self.hosts = dict.fromkeys(names)

    def get_host(self, name):
        return name if name in self.hosts or name in constants.LOCALHOST else None

    @functools.lru_cache(maxsize=None)
    def get_vars(self, host, **_):
        return variables_of(request("host_vars", host if host in self.hosts else "localhost") or [])


def new_task(call, variables, files):
    written = set()
    map_texts(written.add, call.written_args)
    # Plugins can evaluate an argument that stands in the task as it is, such as a condition.
    written = {text for text in written if "{{" not in text and "{%" not in text and "{#" not in text}
    task = Task(block=Block(play=Play()))
    task.args = map_texts(lambda text: (as_template if text in written else as_data)(text), call.args)
    for name, value in as_data(call.keywords).items():
        setattr(task, name, value)
    task.collections = call.collections + ["ansible.legacy"] if call.collections else None
    task._loader, task._resolved_action = files, call.action
    task.action = call.action
    if not HAS_TRUST:
        task.resolved_action = call.action
    if "role_path" in variables:
        name, path = variables["role_name"], variables["role_path"]
        task._role = types.SimpleNamespace(_role_name=name, _role_path=path, get_name=lambda *_, **__: name)
    search_path = list(variables["ansible_search_path"])
    Task.get_search_path = lambda _: list(search_path)
    Task.get_path = lambda _: call.location
    return task


def new_connection(call, task, templar):
    """A connection with the options of the host that the task runs on, and its `PlayContext`."""
    variables, context = templar.available_variables, PlayContext()
    host = task.delegate_to or variables["inventory_hostname"]
    if task.delegate_to:
        of_delegate = variables["hostvars"][host] if host in variables["hostvars"] else {}
        variables["ansible_delegated_vars"] = {host: of_delegate}
    is_own_host = host == variables["inventory_hostname"]
    variables = variables if is_own_host else of_delegate

    def rendered(names):
        return {name: templar.template(variables[name]) for name in names if name in variables}

    for attribute, default in LOGIN.items():
        names = constants.MAGIC_VARIABLE_MAPPING[attribute]
        values = [*rendered(names).values(), call.keywords.get(attribute), *map(call.login_defaults.get, names)]
        setattr(context, attribute, next((value for value in values if value is not None), default))
    context.remote_addr = context.remote_addr or host
    context.check_mode, context.diff, context.no_log = task.check_mode, task.diff, task.no_log
    context.become = boolean(context.become)
    is_local = call.is_local if is_own_host else context.connection.endswith("local")
    context.connection = "local" if is_local else "ssh"
    if is_local:
        context.remote_user = getpass.getuser()
    connection = loader.connection_loader.get(context.connection, context, *([] if HAS_TRUST else [None]))
    options = {**call.login_defaults, "ansible_host": context.remote_addr, "ansible_user": context.remote_user}
    options.update(rendered(constants.config.get_plugin_vars("connection", context.connection)))
    connection.set_options(var_options=options)
    connection._shell.set_options(var_options=rendered(constants.config.get_plugin_vars("shell", "sh")))
    if context.become:
        # Only its user is read: mesoform applies the task's method.
        connection.set_become_plugin(loader.become_loader.get("sudo"))
        connection.become.set_options(direct={"become_user": context.become_user})
    redirect(connection, templar.available_variables)
    return connection, context


def register_host_variables(self, variables, *_, **__):
    """The results of `set_fact` and `include_vars` also have the variables."""
    if variables and self._task.action not in ("include_vars", "set_fact"):
        unsupported("register_host_variables")()


ActionBase.register_host_variables = register_host_variables


def run(name, call):
    Display().verbosity = call.verbosity
    set_command_line()
    variables = variables_of(call.layers)
    files = new_loader(variables["playbook_dir"])
    hosts = Hosts(variables["groups"]["all"])
    variables["hostvars"] = HostVars(hosts, hosts, files)
    variables["vars"] = variables.copy()
    templar = Templar(loader=files, variables=variables)
    task = new_task(call, variables, files)
    connection, context = new_connection(call, task, templar)
    parts = dict(connection=connection, play_context=context, loader=files, templar=templar, shared_loader_obj=loader)
    plugin = loader.action_loader.get(name, task=task, **parts)
    if getattr(plugin, "BYPASS_HOST_LOOP", False) and not task.run_once and len(variables["ansible_play_batch"]) > 1:
        raise errors.AnsibleError("it runs once for all hosts (BYPASS_HOST_LOOP); give the task run_once")
    try:
        result = plugin.run(task_vars=variables)
    except (errors.AnsibleActionFail, errors.AnsibleActionSkip) as error:
        status = "failed" if isinstance(error, errors.AnsibleActionFail) else "skipped"
        result = {**(error._result if HAS_TRUST else error.result), status: True, "msg": error.message}
    except errors.AnsibleError as error:
        result = {"failed": True, "msg": str(error)}
    finally:
        plugin.cleanup()
        files.cleanup_all_tmp_files()
    if not isinstance(result, collections.abc.Mapping):
        raise TypeError("its result is not a dictionary")
    if "add_host" in result or "add_group" in result:
        unsupported("to change the inventory")()
    is_hidden = result.get("_ansible_no_log") or (task.no_log and not call.keywords["no_log"])
    result = {key: item for key, item in result.items() if key == "_ansible_verbose_always" or key[:9] != "_ansible_"}
    result.pop("invocation", None)
    if is_hidden:
        result["_ansible_no_log"] = True
    # Ansible renders the playbook's templates in a result when they are used. mesoform never renders a result.
    return map_texts(templar.template, result) if HAS_TRUST or name == "include_vars" else result
