from ansible import context, template
from ansible.errors import AnsibleActionFail
from ansible.plugins.action import ActionBase


class ActionModule(ActionBase):
    def run(self, tmp=None, task_vars=None):
        super().run(tmp, task_vars)
        args = dict(self._task.args)
        return getattr(self, args.pop("do"))(task_vars, **args)

    def variables(self, task_vars, name):
        others = [task_vars["hostvars"][host]["number"] for host in task_vars["ansible_play_hosts"]]
        return {"ansible_facts": {"seen": self._templar.template(task_vars[name])}, "others": others}

    def transfer(self, task_vars, text):
        path = self._connection._shell.join_path(self._make_tmp_path(), "data")
        self._transfer_data(path, text)
        self._fixup_perms2([self._connection._shell.tmpdir, path])
        size = self._execute_remote_stat(path, task_vars, follow=False)["size"]
        return dict(self._low_level_execute_command("cat %s -" % path, in_data=b"!"), size=size, path=path)

    def template(self, task_vars, **args):
        task = self._task.copy()
        task.args = args
        parts = (task, self._connection, self._play_context, self._loader, self._templar, self._shared_loader_obj)
        return self._shared_loader_obj.action_loader.get("ansible.builtin.template", *parts).run(task_vars=task_vars)

    def evaluate(self, task_vars, command):
        output = self._low_level_execute_command(command)["stdout"]
        return {"msg": self._templar.template(getattr(template, "trust_as_template", str)("output: %s" % output))}

    def fail(self, task_vars):
        raise AnsibleActionFail("refused")

    def reset(self, task_vars):
        self._connection.reset()

    def hide(self, task_vars, by_task):
        self._task.no_log = by_task
        return {"failed": True, "msg": "secret", "_ansible_no_log": not by_task}

    def options(self, task_vars):
        return {"failed": context.CLIARGS["check"] or context.CLIARGS["tags"] != ("all",)}

    def other_python(self, task_vars):
        return self._execute_module("ping", {"_any": 1}, task_vars=dict(task_vars, ansible_python_interpreter="/no/python"))
