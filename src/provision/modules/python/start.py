import runpy, sys

root, name = sys.argv[1:]
del sys.argv[1:]
sys.path = [root] + [folder for folder in sys.path if folder]

# Compiling the library takes longer than most modules run.
setting, sys.dont_write_bytecode = sys.dont_write_bytecode, False
from ansible.module_utils import basic
sys.dont_write_bytecode = setting

basic._ANSIBLE_ARGS = getattr(sys.stdin, "buffer", sys.stdin).read()
basic._ANSIBLE_PROFILE = "legacy"
# Modules such as apt need these names to restart themselves with the system's Python.
names = {"_module_fqn": name, "_modlib_path": root}
runpy.run_module(name, init_globals=names, run_name="__main__", alter_sys=True)
