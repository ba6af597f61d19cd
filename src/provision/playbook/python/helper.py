"""Finds Ansible's modules and runs its plugins for mesoform, on the operator's machine.

Each message is a request, and gets one reply. The key `function` names one of `FUNCTIONS`.
"""

import collections.abc
import contextlib
import functools
import glob
import importlib
import importlib.util
import os
import re
import signal
import sys
import warnings

from mesoform import channel

signal.signal(signal.SIGINT, signal.SIG_DFL)
warnings.filterwarnings("ignore", ".* is deprecated", module=r"ansible\.")

HAS_ANSIBLE = importlib.util.find_spec("ansible") and importlib.util.find_spec("ansible.release")
if HAS_ANSIBLE:
    from ansible import constants, module_utils, template
    from ansible.parsing.dataloader import DataLoader
    from ansible.plugins import loader
    from ansible.release import __version__ as VERSION
    from ansible.utils.collection_loader import AnsibleCollectionConfig

    if hasattr(loader, "init_plugin_loader"):
        loader.init_plugin_loader()

    from mesoform.templating import DATA, NeedsVariable, Variables, as_data, new_loader, set_command_line

# The folders of playbooks and roles.
FOLDERS = []


@functools.lru_cache(maxsize=None)
def shared_templar():
    """For filters and tests. Old versions read the folders of plugins once for each templar."""
    return template.Templar(loader=DataLoader())


def describe():
    return {"has_ansible": bool(HAS_ANSIBLE), "version": VERSION if HAS_ANSIBLE else None}


def add_folders(folders, module_folders):
    FOLDERS.extend(folders)
    shared_templar.cache_clear()
    if HAS_ANSIBLE:
        for folder in folders:
            loader.add_all_plugin_dirs(folder)
        for folder in module_folders:
            loader.module_loader.add_directory(folder)
        AnsibleCollectionConfig.playbook_paths = FOLDERS


def find_collection(name):
    try:
        return list(importlib.import_module("ansible_collections." + name).__path__)[0]
    except (ImportError, IndexError):
        return None


def missing_collection(name):
    """The collection in the name of a module or plugin, if it is not installed."""
    collection = ".".join(name.split(".")[:2])
    is_needed = name.count(".") > 1 and collection not in ("ansible.builtin", "ansible.legacy")
    return collection if is_needed and not find_collection(collection) else None


def find_module(name, collections, arguments):
    """Describes a module. `arguments` are those that the caller wants to pass."""
    collections = collections + ["ansible.legacy"]
    if missing_collection(name):
        return {"missing": {"collection": missing_collection(name)}}
    found = loader.module_loader.find_plugin_with_context(name, collection_list=collections)
    if not found.resolved:
        # ansible-core knows to which collection each of its former modules has moved.
        return {"missing": {"collection": missing_collection((found.redirect_list or [name])[-1])}}
    path, collection = found.plugin_resolved_path, found.plugin_resolved_collection
    with open(path, "rb") as file:
        source = file.read()
    short_name = found.plugin_resolved_name.split(".")[-1]
    if collection == "ansible.builtin":
        package = "ansible/modules"
    elif collection:
        folder = os.path.relpath(os.path.dirname(path), find_collection(collection))
        package = "/".join(["ansible_collections"] + collection.split(".") + [folder])
    else:
        package = "ansible/legacy"
    is_python = not path.endswith(".ps1") and bool(re.search(rb"(from|import) +[\w.]*module_utils", source))
    if is_python:
        compile(source, path, "exec", dont_inherit=True)
    stem = os.path.splitext(os.path.basename(path))[0]
    full_name = found.resolved_fqcn if collection else short_name
    # Built-in modules pass arguments that they lack only to the module, except `synchronize`.
    has_action = arguments and short_name != "synchronize" and action_of(name, collections)
    module = {
        "name": full_name,
        "import_name": package.replace("/", ".") + "." + stem,
        "version": VERSION,
        "is_python": is_python,
        "has_action_plugin": bool(has_action),
        "accepts_arguments": not arguments or accepts(path, collection, arguments),
        "interpreter": constants.config.get_config_value("INTERPRETER_PYTHON"),
        "operator_interpreter": sys.executable,
        "packages": {package: {stem + ".py": path}, **module_utils_of(source, collection)},
    }
    return {"module": module}


def action_of(name, collections):
    """The full name of a task's action and that of its action plugin, or None."""
    if missing_collection(name):
        return None
    module = loader.module_loader.find_plugin_with_context(name, collection_list=collections)
    if module.resolved and module.plugin_resolved_path.endswith(".ps1") or ".windows.win_" in (module.resolved_fqcn or ""):
        return None
    if module.resolved and module.action_plugin:
        return module.resolved_fqcn, module.action_plugin
    found = loader.action_loader.find_plugin_with_context(name, collection_list=collections)
    if not found.resolved:
        return None
    # With a short name, one of Ansible's actions runs the module of `library/`.
    is_short = found.plugin_resolved_collection in (None, "", "ansible.builtin")
    name = name.replace("ansible.legacy.", "") if is_short else found.resolved_fqcn
    return name, name


def find_action(name, collections):
    name, plugin = action_of(name, collections + ["ansible.legacy"]) or (None, None)
    if not plugin:
        return None
    if not loader.action_loader.get(plugin, class_only=True):
        raise TypeError("its action plugin is no subclass of ActionBase")
    return {"name": name}


def fork_action(name):
    found = action_of(name, None)
    if not found:
        cure = "; install it with: ansible-galaxy collection install %s" % missing_collection(name)
        raise LookupError("it was not found" + (cure if missing_collection(name) else ""))
    return importlib.import_module("mesoform.actions").fork(found[1])


def start_vars_plugins(**inventory):
    return importlib.import_module("mesoform.vars_plugins").start(**inventory)


def run_vars_plugin(**query):
    return importlib.import_module("mesoform.vars_plugins").read(**query)


def accepts(path, collection, arguments):
    """Whether the module's documentation has the arguments. A value other than None must be one of the choices."""
    from ansible.utils.plugin_docs import get_docstring

    documentation = get_docstring(path, loader.fragment_loader, collection_name=collection, is_module=True)[0]
    options = {}
    for name, option in ((documentation or {}).get("options") or {}).items():
        options.update(dict.fromkeys([name] + list(option.get("aliases") or []), option))

    def is_choice(option, value):
        return value is None or not option.get("choices") or str(value) in map(str, option["choices"])

    return all(name in options and is_choice(options[name], value) for name, value in arguments.items())


def group_members(group):
    """The full names of the modules and actions in a group for `module_defaults`."""
    from ansible.playbook.play import Play

    return Play()._resolve_group(group, mandatory=False)[1]


def module_utils_of(source, collection):
    """The files of the `module_utils` that a module may import, by package."""
    own = [folder for folder in loader.module_utils_loader._get_paths(subdirs=False) if os.path.isdir(folder)]
    core = os.path.dirname(module_utils.__file__)
    own = [folder for folder in own if not os.path.samefile(folder, core)]
    packages = {"ansible/module_utils": python_files([core] + own[::-1])}
    pending = imported_collections([source] + read_all(python_files(own))) | {collection}
    seen = {None, "", "ansible.builtin"}
    while pending - seen:
        name = min(pending - seen)
        seen.add(name)
        folder = find_collection(name)
        files = python_files([os.path.join(folder, "plugins", "module_utils")]) if folder else {}
        if files:
            packages["ansible_collections/%s/plugins/module_utils" % name.replace(".", "/")] = files
            pending |= imported_collections(read_all(files))
    return packages


def imported_collections(sources):
    pattern = re.compile(rb"ansible_collections\.(\w+\.\w+)\.plugins\.module_utils")
    return {name.decode() for source in sources for name in pattern.findall(source)}


def python_files(folders):
    """Paths by their name in the folder. Later folders have priority."""
    files = {}
    for folder in folders:
        for path in glob.glob(os.path.join(glob.escape(folder), "**", "*.py"), recursive=True):
            files[os.path.relpath(path, folder)] = path
    return files


def read_all(files):
    sources = []
    for path in files.values():
        with open(path, "rb") as file:
            sources.append(file.read())
    return sources


def find_plugin(kind, name):
    """Whether there is a filter, test or lookup of this name."""
    if not re.fullmatch(r"[\w.-]+", name):
        return False
    if not HAS_ANSIBLE:
        return kind != "lookup" and name in own_functions(kind)
    name = current_name(kind, name)
    if missing_collection(name):
        return False
    if kind == "lookup":
        return loader.lookup_loader.has_plugin(name)
    environment = getattr(shared_templar(), "_engine", shared_templar()).environment
    try:
        return (environment.filters if kind == "filter" else environment.tests).get(name) is not None
    except Exception as error:
        # Old versions raise a syntax error for an unknown name.
        if "Could not load" in str(error):
            return False
        raise


@functools.lru_cache(maxsize=None)
def functions_in(kind, path):
    spec = importlib.util.spec_from_file_location("plugin", path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return getattr(getattr(module, kind.title() + "Module")(), kind + "s")()


def function_names(kind, path):
    return list(functions_in(kind, path))


def own_functions(kind):
    """The filters or tests beside playbooks and in roles, for a Python without ansible-core."""
    functions = {}
    for folder in FOLDERS:
        for path in sorted(glob.glob(os.path.join(glob.escape(folder), kind + "_plugins", "[!_]*.py"))):
            with contextlib.suppress(AttributeError, ImportError, SyntaxError):
                functions.update(functions_in(kind, path))
    return functions


def current_name(kind, name):
    """Filters such as `ipaddr` moved to ansible.netcommon, and then to ansible.utils. Ansible follows only one move."""
    if not HAS_ANSIBLE or kind != "filter":
        return name
    routes = importlib.import_module("ansible_collections.ansible.builtin")._collection_meta["plugin_routing"]["filter"]
    target = routes.get(name, {}).get("redirect", name)
    moved = target.replace("ansible.netcommon.", "ansible.utils.")
    return moved if moved != target and name not in own_functions(kind) and find_plugin(kind, moved) else name


def call_plugin(kind, name, inputs, args, named, variable_names, variables):
    """Applies a filter or test to each input, or runs a lookup. Returns None for an unknown name."""
    name = current_name(kind, name)
    if not find_plugin(kind, name):
        return None
    if not HAS_ANSIBLE:
        return {"values": [own_functions(kind)[name](value, *args, **named) for value in inputs]}
    inputs, args, named, variables = map(as_data, (inputs, args, named, variables))
    if kind != "lookup":
        # Filters and tests have no templar, and the check would take quadratic time.
        DATA.clear()
        code = "value %s %s(*args, **named)" % ("|" if kind == "filter" else "is", name)
        return {"values": evaluate(code, [{"value": value, "args": args, "named": named} for value in inputs])}
    set_command_line()
    files = new_loader(variables.get("playbook_dir"))
    variables = Variables(variable_names, variables)
    try:
        lookup = loader.lookup_loader.get(name, loader=files, templar=template.Templar(loader=files, variables=variables))
        found = lookup.run(args, variables=variables, **named)
    except NeedsVariable as needs:
        return {"needs": needs.args[0]}
    return {"values": [found] if isinstance(found, (str, collections.abc.Mapping)) else list(found or [])}


def evaluate(code, variable_sets):
    """The values of an expression, one for each set of variables."""
    templar, values = shared_templar(), []
    for variables in variable_sets:
        if hasattr(template, "trust_as_template"):
            templar.available_variables = variables
            values.append(templar.evaluate_expression(template.trust_as_template(code)))
        else:
            # Old versions turn the value of a template into text.
            templar.available_variables = dict(variables, keep=values.append)
            templar.template("{{ keep(%s) }}" % code)
    return values


FUNCTIONS = [add_folders, call_plugin, describe, find_collection, find_module, find_plugin, function_names]
FUNCTIONS += [find_action, fork_action, group_members, run_vars_plugin, start_vars_plugins]


def serve():
    functions = {function.__name__: function for function in FUNCTIONS}
    for request in iter(channel.receive, None):
        try:
            channel.send({"Ok": functions[request.pop("function")](**request)})
        except (Exception, SystemExit) as error:
            channel.send({"Err": channel.describe_error(error)})
        if HAS_ANSIBLE:
            DATA.clear()
