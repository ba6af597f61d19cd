"""The same lines as those of ../2/lines.py for Ansible 1.9. It needs `--forks 1`: other processes would get the results."""

import json

# Ansible 1.9 reports only the items of a loop. The task has the first of these that one of its items has.
STATUSES = ["failed", "ignored", "changed", "ok", "skipped"]


class CallbackModule(object):
    def __init__(self):
        self.title = None
        self.statuses = {}

    def add(self, host, status):
        # Delegated tasks have `host -> other`.
        self.statuses.setdefault(host.split(" -> ")[0], []).append(status)

    def end_task(self):
        for host, statuses in self.statuses.items():
            status = next((status for status in STATUSES if status in statuses), statuses[0])
            print(json.dumps([self.title, host, status]))
        self.statuses = {}

    def playbook_on_task_start(self, name, is_handler):
        self.end_task()
        self.title = name.replace(" | ", " : ")

    def runner_on_ok(self, host, result):
        if self.title == "see":
            self.add(host, str(result["msg"]))
        else:
            self.add(host, "changed" if result.get("changed") else "ok")

    def runner_on_failed(self, host, result, ignore_errors=False):
        self.add(host, "ignored" if ignore_errors else "failed")

    def runner_on_skipped(self, host, item=None):
        self.add(host, "skipped")

    def playbook_on_stats(self, stats):
        self.end_task()
        recap = {host: stats.summarize(host) for host in stats.processed}
        for counts in recap.values():
            counts["failed"] = counts.pop("failures")
        print(json.dumps({"recap": recap}))
