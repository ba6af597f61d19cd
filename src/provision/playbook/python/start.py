"""Starts the helper. The argument has the sources of this folder by their module names, in JSON."""

import sys

# Files in the working directory must not replace Python's modules.
sys.path = [folder for folder in sys.path if folder]

import gc
import importlib.util
import json

SOURCES = json.loads(sys.argv.pop())


class Importer:
    def find_spec(self, name, *_):
        return importlib.util.spec_from_loader(name, self, is_package=True) if name in SOURCES else None

    def create_module(self, _):
        return None

    def exec_module(self, module):
        exec(compile(SOURCES[module.__name__], module.__name__, "exec"), vars(module))


sys.meta_path.insert(0, Importer())
# The many objects of Ansible's imports stay, so the collector need not visit them.
gc.disable()
helper = importlib.import_module("mesoform.helper")
gc.freeze()
gc.enable()
helper.serve()
