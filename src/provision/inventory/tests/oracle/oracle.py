"""Answers questions about inventories with Ansible's own code. It takes a second to load, so one process answers many.

Each line of the input is a question as JSON, and gets one line of JSON as its answer:

    {"select": [path, pattern...]}   the hosts of each pattern, or the error text; null where Ansible refuses the file
    {"inventory": [argument...]}     what `ansible-inventory` prints; null where it fails
    {"add": [path, folder, result...]}  the inventory after the tasks of a playbook in the folder had these results, each
                                     as JSON: which of them changed something, the hosts of each group, and the groups
                                     and variables of each host
"""
import json
import os
import sys
import tempfile

from ansible.cli.inventory import InventoryCLI
from ansible.inventory.manager import InventoryManager
from ansible.parsing.dataloader import DataLoader
from ansible.vars.manager import VariableManager


def hosts(inventory, pattern):
    try:
        return [host.name for host in inventory.get_hosts(pattern)]
    except Exception as e:
        return str(e)


def select(path, *patterns):
    try:
        inventory = InventoryManager(loader=DataLoader(), sources=[path])
        return [hosts(inventory, pattern) for pattern in patterns]
    except Exception:
        return None


def inventory(*arguments):
    """In a process of its own: the command keeps its options in global variables, and ends with an exit code."""
    with tempfile.TemporaryFile() as output:
        child = os.fork()
        if child == 0:
            os.dup2(output.fileno(), 1)
            # Ends with sys.exit.
            InventoryCLI.cli_executor(["ansible-inventory", *arguments])
        _, status = os.waitpid(child, 0)
        output.seek(0)
        return output.read().decode() if status == 0 else None


def add(path, folder, *results):
    loader = DataLoader()
    inventory = InventoryManager(loader=loader, sources=[path])
    loader.set_basedir(folder)
    variables = VariableManager(loader=loader, inventory=inventory)
    results = [json.loads(result) for result in results]
    for result in results:
        if "add_host" in result:
            inventory.add_dynamic_host(result["add_host"], result)
        else:
            inventory.add_dynamic_group(inventory.get_host(result["host"]), result)
    values = {name: variables.get_vars(host=host) for name, host in inventory.hosts.items()}
    return {
        "changed": [result["changed"] for result in results],
        "groups": {group: sorted(hosts) for group, hosts in inventory.get_groups_dict().items()},
        "group_names": {name: found["group_names"] for name, found in values.items()},
        "vars": {
            name: {key: value for key, value in found.items() if key.startswith("v_")}
            for name, found in values.items()
        },
    }


for line in sys.stdin:
    [(kind, arguments)] = json.loads(line).items()
    answer = {"select": select, "inventory": inventory, "add": add}[kind](*arguments)
    print(json.dumps(answer), flush=True)
