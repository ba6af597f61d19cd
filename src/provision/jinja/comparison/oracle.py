"""Renders templates with the installed Ansible.

Each line of the input is a JSON string. It is printed again, with a tab and the answer: {"value": stored form},
{"error": message}, or {} if the template needs too much time or memory. The answer to "" is the result of `describe`.
"""

import copy
import datetime
import importlib
import json
import os
import pkgutil
import resource
import signal
import sys
import traceback
from collections.abc import Mapping

import jinja2.defaults
from ansible import errors, template
from ansible.parsing.dataloader import DataLoader
from ansible.plugins import loader

TAG = "\U0010ff00"
OLD_OMIT = "__omit_place_holder__"
IS_OLD = not hasattr(template, "trust_as_template")
ESCAPED_BYTES = {0xDC00 + byte: ord(TAG) + byte for byte in range(0x80, 0x100)}

VARIABLES = {
    "word": "web-01",
    "three": 3,
    "lines": "first line\n  second\tline\r\n\nlast\n",
    "quotes": "it's \"a\" \\ <b> & $HOME",
    "controls": "\x00a\x1c\x7f\x85\xa0b\u2028",
    "latin1": "caf\udce9 \udcff",
    "ascii_bytes": b"ab c",
    "raw_bytes": b"\x00\xff\xc3\xa9",
    "infinity": float("inf"),
    "not_a_number": float("nan"),
    "day": datetime.date(2024, 2, 29),
    "moment": datetime.datetime(2023, 12, 31, 23, 5, 9),
    "zoned": datetime.datetime(2021, 1, 3, 4, 5, 6, 7000, datetime.timezone(datetime.timedelta(hours=-5.5))),
    "numbers": [3, 1, 2, 1],
    "words": ["b", "A", "c", "a"],
    "config": {"b": 1, "a": {"x": [1, 2], "y": None}, "C": "text"},
    "typed_keys": {10: "a", 5: "b", 100: "c"},
    "mixed_keys": {True: 1, None: 2, 1.5: 3, "a": 4},
    "users": [
        {"name": "bob", "id": 2, "on": True, "groups": ["x", "y"], "home": {"size": 5}},
        {"name": "Al", "id": 10, "on": False, "groups": [], "home": {"size": 1.5}, "shell": "sh"},
        {"name": "al", "id": 1, "on": True, "groups": ["x"], "home": {"size": 5}},
    ],
    "lazy_text": "{{ word }}:{{ three }}",
    "lazy_list": ["{{ word }}", "x{{ three }}"],
    "lazy_map": {"a": "{{ numbers }}", "b": "{{ word }}"},
    "lazy_omit": {"a": "{{ omit }}", "b": 1},
    "broken_text": "a{{ missing }}",
    "broken_list": ["a", "{{ missing }}"],
    "broken_map": {"a": 1, "b": {"c": "{{ missing }}"}},
}


def describe():
    """The variables, and each filter, test and method with the grammar's rule for its input."""
    names = []
    for kind in "filter", "test":
        found = set(getattr(jinja2.defaults, f"DEFAULT_{kind.upper()}S"))
        package = importlib.import_module(f"ansible.plugins.{kind}")
        for module in pkgutil.iter_modules(package.__path__, f"{package.__name__}."):
            plugin = getattr(importlib.import_module(module.name), f"{kind.title()}Module")()
            found.update(getattr(plugin, f"{kind}s")())
        names += [(kind, name, "any") for name in sorted(found)]
    types = dict(text=str, bytes=bytes, int=int, float=float, list=list, tuple=tuple, range=range, map=dict)
    types.update(date=datetime.date, time=datetime.datetime, duration=datetime.timedelta)
    for rule, owner in types.items():
        for name in dir(owner):
            if not name.startswith("_"):
                names.append(("method" if callable(getattr(owner, name)) else "attribute", name, rule))
    return {"names": names, "variables": stored(VARIABLES)}


def stored(value):
    """All scalars but strings are tagged, so that no JSON reader rounds them."""
    if isinstance(value, str):
        return TAG + "o" if value == OLD_OMIT else str.translate(value, ESCAPED_BYTES)
    if isinstance(value, bytes):
        return TAG + "b" + stored(value.decode(errors="surrogateescape"))
    if value is None or isinstance(value, bool):
        return TAG + ("n" if value is None else "t") + json.dumps(value)
    if isinstance(value, (int, float)):
        return TAG + ("i" if isinstance(value, int) else "f") + repr(value)
    if isinstance(value, datetime.date):
        return TAG + ("m" if isinstance(value, datetime.datetime) else "d") + value.isoformat()
    if isinstance(value, Mapping):
        return {str(stored(key)): stored(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [stored(item) for item in value]
    return f"<{type(value).__name__} {value}>"


def trusted(value):
    if isinstance(value, dict):
        return {key: trusted(item) for key, item in value.items()}
    if isinstance(value, list):
        return [trusted(item) for item in value]
    return template.trust_as_template(value) if isinstance(value, str) and "{" in value else value


class TimeLimit(BaseException):
    """Ansible catches each `Exception`."""


def on_timer(_signal, frame):
    # The first use of a plugin may import much.
    while frame:
        if frame.f_code.co_name in ("_find_and_load", "exec_module"):
            return
        frame = frame.f_back
    raise TimeLimit


def render(templar, text):
    signal.setitimer(signal.ITIMER_PROF, 0.2, 0.2)
    try:
        if not IS_OLD:
            return stored(templar.template(trusted(text)))
        # In old versions, a template can change the variables.
        templar.available_variables = dict(copy.deepcopy(VARIABLES), omit=OLD_OMIT)
        return stored(templar.template(text, convert_data=False))
    except getattr(errors, "AnsibleValueOmittedError", ()):
        return TAG + "o"
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)


def answer(templar, text):
    try:
        value = render(templar, text)
        return {"value": value} if len(str(value)) < 100_000 else {}
    except TimeLimit:
        return {}
    except Exception as error:
        # `str` fails for an error that holds an undefined value.
        return {"error": traceback.format_exception_only(type(error), error)[0].strip().split(": ", 1)[-1][-160:]}


def main():
    resource.setrlimit(resource.RLIMIT_AS, (1 << 30, 1 << 30))
    resource.setrlimit(resource.RLIMIT_CPU, (900, 900))
    signal.signal(signal.SIGPROF, on_timer)
    if not IS_OLD:
        loader.init_plugin_loader()
    templar = template.Templar(loader=DataLoader(), variables={} if IS_OLD else trusted(VARIABLES))
    for line in sys.stdin.readlines():
        text = json.loads(line)
        reply = json.dumps(answer(templar, text) if text else describe(), ensure_ascii=False)
        # A single write, since other tests append to the same file.
        os.write(1, f"{line[:-1]}\t{reply}\n".encode(errors="replace"))


main()
