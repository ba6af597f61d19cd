"""Messages from and to mesoform: lines of JSON, with values in the stored form of the crate `mesoform-value`."""

import collections.abc
import datetime
import json
import math
import os
import queue
import re
import threading

TAG = "\U0010ff00"
OMIT = TAG + "o"
# The distance between mesoform's character for a byte that is not UTF-8, and Python's surrogate.
ESCAPE_OFFSET = ord(TAG) - 0xDC00

PARSERS = {
    "i": int,
    "f": float,
    "t": json.loads,
    "n": json.loads,
    "b": lambda text: text.encode(errors="surrogateescape"),
    "d": datetime.date.fromisoformat,
    "m": datetime.datetime.fromisoformat,
    "o": lambda _: OMIT,
}


def from_stored(value):
    if isinstance(value, dict):
        return {from_stored(key): from_stored(item) for key, item in value.items()}
    if isinstance(value, list):
        return [from_stored(item) for item in value]
    if not isinstance(value, str) or value.isascii():
        return value
    text = re.sub("[\U0010ff80-\U0010ffff]", lambda found: chr(ord(found[0]) - ESCAPE_OFFSET), value)
    return PARSERS[text[1]](text[2:]) if text[0] == TAG and text[1:2] in PARSERS else text


def to_stored(value):
    if value is None or isinstance(value, int) and -(2**63) <= value < 2**64:
        return value
    if isinstance(value, float) and math.isfinite(value):
        return value
    if isinstance(value, collections.abc.Mapping):
        return {to_stored_key(key): to_stored(item) for key, item in value.items()}
    if isinstance(value, collections.abc.Iterable) and not isinstance(value, (str, bytes)) and not is_encrypted(value):
        return [to_stored(item) for item in value]
    return to_stored_key(value)


def to_stored_key(value):
    if value is None or isinstance(value, bool):
        return TAG + ("n" if value is None else "t") + json.dumps(value)
    if isinstance(value, (int, float)):
        return TAG + ("i%d" % value if isinstance(value, int) else "f%r" % float(value))
    if isinstance(value, bytes):
        return TAG + "b" + escaped(value.decode(errors="surrogateescape"))
    if isinstance(value, datetime.date):
        return TAG + ("m" if isinstance(value, datetime.datetime) else "d") + value.isoformat()
    if isinstance(value, tuple):
        raise TypeError("a tuple cannot be a key in a variable")
    text = str(value)
    return text if text == OMIT else escaped(text)


def escaped(text):
    def escape(found):
        return "".join(chr(ord(TAG) + byte) for byte in found[0].encode(errors="surrogateescape"))

    return re.sub("[\ud800-\udfff\U0010ff00-\U0010ffff]", escape, text)


def is_encrypted(value):
    """Whether the value has the tag `!vault`. `str` decrypts it."""
    return type(value).__name__ in ("AnsibleVaultEncryptedUnicode", "EncryptedString")


# Plugins may print, and may start programs that read their input.
_input = os.fdopen(os.dup(0), encoding="utf-8")
_output = os.fdopen(os.dup(1), "w", encoding="utf-8")
os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
os.dup2(2, 1)


def switch_to(connection):
    """Lets a forked process use its own socket. The process ends with the connection, also if its plugin hangs."""
    global _input, _output
    _input.close()
    _output.close()
    lines = queue.Queue(1)

    def read():
        try:
            for line in connection.makefile(encoding="utf-8"):
                lines.put(line)
        finally:
            os._exit(0)

    threading.Thread(target=read, daemon=True).start()
    _input, _output = iter(lines.get, None), connection.makefile("w", encoding="utf-8")


def receive():
    """The next message, or None at the end."""
    return from_stored(json.loads(next(_input, "null")))


def send(message):
    _output.write(json.dumps(to_stored(message)) + "\n")
    _output.flush()


def ask(question, argument):
    """Asks a `Question` of `questions.rs`."""
    send({"Ask": {question: argument}})
    return receive()


def describe_error(error):
    is_complete = type(error).__module__.startswith("ansible") or isinstance(error, NotImplementedError)
    return str(error) if is_complete else "%s: %s" % (type(error).__name__, error)
