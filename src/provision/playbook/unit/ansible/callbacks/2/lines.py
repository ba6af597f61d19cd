"""Prints [task, host, status] for each result of ansible-playbook, and the recap at the end, as lines of JSON.

Tasks with the name `see` have their message in place of `ok`. Ansible 2.7 runs this file with Python 2.7.
"""

from __future__ import absolute_import, print_function

import json
import sys

from ansible.plugins.callback import CallbackBase

DOCUMENTATION = """
name: lines
type: stdout
short_description: one line of JSON for each result
description: For comparisons.
"""

# After so many seconds without a result, Ansible hangs.
LIMIT = 120


def watch():
    """On busy machines, Ansible can wait forever for the result of a worker. Ends it with a traceback instead."""
    if sys.version_info.major > 2:
        import faulthandler

        faulthandler.dump_traceback_later(LIMIT, exit=True)


def print_json(value):
    print(json.dumps(value))
    sys.stdout.flush()


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "stdout"
    CALLBACK_NAME = "lines"

    def v2_playbook_on_start(self, playbook):
        watch()

    def say(self, result, status):
        watch()
        print_json([result._task.get_name(), result._host.get_name(), status])

    def v2_runner_on_ok(self, result):
        if result._task.get_name() == "see":
            self.say(result, str(result._result["msg"]))
        else:
            self.say(result, "changed" if result._result.get("changed") else "ok")

    def v2_runner_on_failed(self, result, ignore_errors=False):
        self.say(result, "ignored" if ignore_errors else "failed")

    def v2_runner_on_skipped(self, result):
        self.say(result, "skipped")

    def v2_playbook_on_stats(self, stats):
        recap = {host: stats.summarize(host) for host in stats.processed}
        for counts in recap.values():
            counts["failed"] = counts.pop("failures")
        print_json({"recap": recap})
