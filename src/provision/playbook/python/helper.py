"""Finds Ansible's modules and runs its plugins for mesoform, on the operator's machine.

Each line on standard input is a request in JSON, and gets one line as its reply. The key `function` names one of
`FUNCTIONS`. Values can come from hosts, so this program marks none of them as a template.
"""

import sys

sys.path = [folder for folder in sys.path if folder]

import collections.abc
import functools
import glob
import importlib
import importlib.util
import json
import os
import re
import signal

# Plugins may print, and may start programs that read their input.
REQUESTS = os.fdopen(os.dup(0), encoding="utf-8")
REPLIES = os.fdopen(os.dup(1), "w", encoding="utf-8")
os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
os.dup2(2, 1)
signal.signal(signal.SIGINT, signal.SIG_DFL)

HAS_ANSIBLE = importlib.util.find_spec("ansible") and importlib.util.find_spec("ansible.release")
if HAS_ANSIBLE:
    from ansible import constants, module_utils, template
    from ansible.parsing.dataloader import DataLoader
    from ansible.plugins import loader
    from ansible.release import __version__ as VERSION
    from ansible.utils.collection_loader import AnsibleCollectionConfig

    if hasattr(loader, "init_plugin_loader"):
        loader.init_plugin_loader()

# The folders of playbooks and roles.
FOLDERS = []


class NeedsVariable(BaseException):
    """Stops a lookup, which mesoform repeats with this variable. Plugins do not catch a `BaseException`."""


class Variables(collections.abc.MutableMapping):
    """The variables of a task. mesoform renders only those that a lookup reads."""

    def __init__(self, names, known):
        self._names, self._known = dict.fromkeys(names), known

    def __contains__(self, name):
        return name in self._names

    def __getitem__(self, name):
        if name in self._names and name not in self._known:
            raise NeedsVariable(name)
        return self._known[name]

    def __setitem__(self, name, value):
        self._names[name], self._known[name] = None, value

    def __delitem__(self, name):
        del self._names[name]
        self._known.pop(name, None)

    def __iter__(self):
        return iter(self._names)

    def __len__(self):
        return len(self._names)

    def copy(self):
        return Variables(self._names, dict(self._known))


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
    if not found.resolved and not arguments and loader.action_loader.has_plugin(name, collection_list=collections):
        return "action"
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
    has_action = getattr(found, "action_plugin", None) or any(
        loader.action_loader.has_plugin(known, collection_list=collections) for known in (name, full_name)
    )
    module = {
        "name": full_name,
        "import_name": package.replace("/", ".") + "." + stem,
        "version": VERSION,
        "is_python": is_python,
        "has_action_plugin": bool(has_action),
        "accepts_arguments": not arguments or accepts(path, collection, arguments),
        "groups": action_groups(collection, short_name),
        "interpreter": constants.config.get_config_value("INTERPRETER_PYTHON"),
        "operator_interpreter": sys.executable,
        "packages": {package: {stem + ".py": path}, **module_utils_of(source, collection)},
    }
    return {"module": module}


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


def action_groups(collection, name):
    """The groups for `module_defaults` that contain a module."""
    if not collection:
        return []
    groups = importlib.import_module("ansible_collections." + collection)._collection_meta.get("action_groups")
    return [group for group, names in (groups or {}).items() if name in names or collection + "." + name in names]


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


OWN_PLUGINS = {}


def own_functions(kind):
    """The filters or tests beside playbooks and in roles, for a Python without ansible-core."""
    functions = {}
    for folder in FOLDERS:
        for path in sorted(glob.glob(os.path.join(glob.escape(folder), kind + "_plugins", "[!_]*.py"))):
            if path not in OWN_PLUGINS:
                spec = importlib.util.spec_from_file_location("plugin%d" % len(OWN_PLUGINS), path)
                module = importlib.util.module_from_spec(spec)
                try:
                    spec.loader.exec_module(module)
                    OWN_PLUGINS[path] = getattr(getattr(module, kind.title() + "Module")(), kind + "s")()
                except (AttributeError, ImportError):
                    OWN_PLUGINS[path] = {}
            functions.update(OWN_PLUGINS[path])
    return functions


def call_plugin(kind, name, inputs, args, named, variable_names, variables):
    """Applies a filter or test to each input, or runs a lookup. Returns None for an unknown name."""
    if not find_plugin(kind, name):
        return None
    if not HAS_ANSIBLE:
        return {"values": [own_functions(kind)[name](value, *args, **named) for value in inputs]}
    inputs, args, named, variables = map(as_data, (inputs, args, named, variables))
    if kind != "lookup":
        code = "value %s %s(*args, **named)" % ("|" if kind == "filter" else "is", name)
        return {"values": evaluate(code, [{"value": value, "args": args, "named": named} for value in inputs])}
    files = DataLoader()
    if "playbook_dir" in variables:
        files.set_basedir(variables["playbook_dir"])
    variables = Variables(variable_names, variables)
    try:
        lookup = loader.lookup_loader.get(name, loader=files, templar=template.Templar(loader=files, variables=variables))
        found = lookup.run(args, variables=variables, **named)
    except NeedsVariable as needs:
        return {"needs": needs.args[0]}
    return {"values": [found] if isinstance(found, (str, collections.abc.Mapping)) else list(found or [])}


def as_data(value):
    """Keeps Ansible from rendering the strings in a value. From 2.19 on, it renders only those marked as trusted."""
    if hasattr(template, "trust_as_template"):
        return value
    from ansible.utils.unsafe_proxy import wrap_var

    return wrap_var(value)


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


def to_json(value):
    """Converts the values that JSON has no type for."""
    if isinstance(value, collections.abc.Mapping):
        return dict(value)
    if isinstance(value, bytes):
        return value.decode(errors="replace")
    if hasattr(value, "isoformat"):
        return value.isoformat()
    return list(value) if isinstance(value, collections.abc.Iterable) else str(value)


FUNCTIONS = [add_folders, call_plugin, describe, find_collection, find_module, find_plugin]


def serve():
    functions = {function.__name__: function for function in FUNCTIONS}
    for line in REQUESTS:
        request = json.loads(line)
        try:
            value = functions[request.pop("function")](**request)
            reply = json.dumps({"Ok": value}, default=to_json, allow_nan=False)
        except (Exception, SystemExit) as error:
            is_complete = type(error).__module__.startswith("ansible")
            reply = json.dumps({"Err": str(error) if is_complete else "%s: %s" % (type(error).__name__, error)})
        REPLIES.write(reply + "\n")
        REPLIES.flush()


serve()
