"""Hands values to Ansible's templar and loader, and keeps text from hosts from being evaluated.

From 2.19 on, Ansible renders only the strings that are marked as trusted. Older versions render all that are not marked
as unsafe. A plugin can undo both marks, so `refuse_data` also checks each source that the templar compiles.
"""

import collections.abc
import functools
import re

from ansible import context, template
from ansible.errors import AnsibleError
from ansible.parsing import vault
from ansible.parsing.dataloader import DataLoader
from mesoform import channel

HAS_TRUST = hasattr(template, "trust_as_template")
UNSAFE, VAULT = "__ansible_unsafe", "__ansible_vault"

# The strings of the current call that may come from a host, except plain names and numbers.
DATA = set()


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


def map_texts(function, value):
    if isinstance(value, collections.abc.Mapping):
        return {key: map_texts(function, item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [map_texts(function, item) for item in value]
    return function(value) if isinstance(value, str) or channel.is_encrypted(value) else value


def as_data(value):
    """Keeps Ansible from rendering the strings in a value."""
    if isinstance(value, dict):
        return {as_data(key): as_data(item) for key, item in value.items()}
    if isinstance(value, list):
        return [as_data(item) for item in value]
    if isinstance(value, str) and not re.fullmatch(r"[\w.]*", value):
        DATA.add(value.strip())
    return value if HAS_TRUST else wrap_var(value)


def as_template(value):
    """Lets Ansible render the strings in a value of the playbook or the inventory."""
    if isinstance(value, list):
        return [as_template(item) for item in value]
    if not isinstance(value, dict):
        return template.trust_as_template(value) if HAS_TRUST and isinstance(value, str) else value
    if list(value) == [UNSAFE]:
        return as_data(value[UNSAFE])
    if list(value) == [VAULT]:
        return new_loader().load("!vault |\n " + "\n ".join(value[VAULT].split()))
    return {key: as_template(item) for key, item in value.items()}


def with_marks(value):
    """The reverse of `as_template`."""

    def mark(text):
        is_trusted = template.is_trusted_as_template(text) if HAS_TRUST else not hasattr(text, "__UNSAFE__")
        return text if is_trusted or not re.search(r"\{[{%#]|^#jinja2:", str(text)) else {UNSAFE: text}

    return map_texts(mark, value)


def refuse_data(compile_source, takes_expression=False):
    """Wraps a method of the templar. A string of `DATA` may become code only if the playbook has the same string."""

    @functools.wraps(compile_source)
    def checked(self, data, *args, **named):
        source = data.strip() if isinstance(data, str) else ""
        single = re.fullmatch(r"\{\{(.*)\}\}", source, re.S)
        expression = source if takes_expression else single and single[1].strip()
        code = r"\{[{%].*[%}]\}" + (r"|\w\s*\(.*\)|\|\s*\w" if expression else "")
        for text in DATA:
            is_code = text in source and (text == expression or re.search(code, text, re.S))
            if is_code and not is_own_text(text):
                raise AnsibleError(
                    "the plugin evaluates a computed text, which may come from a host; "
                    "write the expression into the playbook, without {{ }} in it"
                )
        return compile_source(self, data, *args, **named)

    return checked


def is_own_text(text):
    return channel.ask("is_own_text", text)


class Password(vault.VaultSecret):
    """A password of Ansible Vault. mesoform reads it, or asks for it, at its first use."""

    def __init__(self, number):
        super().__init__()
        self._number = number

    @property
    def bytes(self):
        return (channel.ask("password", self._number) or "").encode()


@functools.lru_cache(maxsize=None)
def passwords():
    secrets = [("default", Password(number)) for number in range(channel.ask("password_count", None))]
    if HAS_TRUST:
        vault.VaultSecretsContext.initialize(vault.VaultSecretsContext(secrets))
    return secrets


def new_loader(folder=None):
    files = DataLoader()
    files.set_vault_secrets(passwords())
    if folder:
        files.set_basedir(folder)
    return files


if HAS_TRUST:
    from ansible._internal._templating import _jinja_bits
    from ansible._internal._templating._engine import TemplateEngine

    TemplateEngine._compile_template = refuse_data(TemplateEngine._compile_template)
    TemplateEngine._compile_expression = refuse_data(TemplateEngine._compile_expression, takes_expression=True)
    # The templar accepts only a `dict` of variables, and copies all its values.
    _layers_of = _jinja_bits._flatten_and_lazify_vars
    _jinja_bits._flatten_and_lazify_vars = lambda it: [it] if isinstance(it, Variables) else _layers_of(it)
else:
    from ansible.utils.unsafe_proxy import wrap_var

    template.Templar.do_template = refuse_data(template.Templar.do_template)


def set_command_line():
    """Fills `context.CLIARGS`, from which plugins read the options of the run."""
    context.CLIARGS = context.CLIArgs(channel.ask("command_line", None))
