"""Runs vars plugins. mesoform merges their variables."""

import contextlib
from unittest import mock

from ansible import constants
from ansible.errors import AnsibleError
from ansible.inventory.data import InventoryData
from ansible.inventory.group import Group
from ansible.inventory.host import Host
from ansible.plugins.loader import vars_loader
from ansible.vars import plugins
from mesoform.templating import as_template, new_loader, with_marks

INVENTORY = None
PLUGINS = {}


def start(groups, hosts):
    """Takes the inventory. Returns the names of the plugins of each stage, from the lowest priority."""
    global INVENTORY
    INVENTORY = InventoryData()
    for name, variables in hosts.items():
        INVENTORY.add_host(name)
        INVENTORY.hosts[name].vars.update(as_template(variables))
    for name in groups:
        INVENTORY.groups.setdefault(name, Group(name))
    for name, group in groups.items():
        INVENTORY.groups[name].vars.update(as_template(group["vars"]))
        for child in group["children"]:
            INVENTORY.groups[name].add_child_group(INVENTORY.groups[child])
    for name, group in groups.items():
        for host in group["hosts"]:
            INVENTORY.groups[name].add_host(INVENTORY.hosts[host])
    return [names_at("inventory"), names_at("task")]


def names_at(stage):
    """Records which plugins Ansible calls, since the rules for their choice and order differ between its versions."""
    names = []

    def record(plugin, *_):
        names.append(plugin.ansible_name)
        PLUGINS[plugin.ansible_name] = plugin
        return {}

    if hasattr(plugins, "_prime_vars_loader"):
        # These versions call the plugins in the order of their cache, which must be filled as in a run of Ansible.
        if vars_loader._paths is None:
            plugins._prime_vars_loader()
        loaded = map(vars_loader.get, list(vars_loader._plugin_instance_cache))
    else:
        loaded = vars_loader.all()
    classes = {type(plugin) for plugin in loaded if plugin}
    for name in filter(None, constants.VARIABLE_PLUGINS_ENABLED):
        plugin = vars_loader.get(name)
        if plugin is None:
            raise AnsibleError("'%s' was not found; install it, or remove it from vars_plugins_enabled" % name)
        classes.add(type(plugin))
    with contextlib.ExitStack() as patches:
        for plugin_class in classes:
            patches.enter_context(mock.patch.object(plugin_class, "get_vars", record, create=True))
        plugins.get_vars_from_path(new_loader(), ".", [], stage)
    return names


def read(plugin, folder, groups, hosts):
    """The variables of each group, and then those of each host."""
    entities = [INVENTORY.groups.get(name) or Group(name) for name in groups]
    entities += [INVENTORY.hosts.get(name) or Host(name) for name in hosts]
    files, plugin = new_loader(folder), PLUGINS[plugin]
    # Up to 2.19, plugins can have other methods in place of `get_vars`.
    if not hasattr(plugin, "get_vars") and hasattr(plugins, "get_plugin_vars"):
        return [with_marks(plugins.get_plugin_vars(files, plugin, folder, [entity])) for entity in entities]
    return [with_marks(plugin.get_vars(files, folder, [entity])) for entity in entities]
