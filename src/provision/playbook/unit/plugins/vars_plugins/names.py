from ansible.plugins.vars import BaseVarsPlugin

VARS = {
    "all": {"of_all": "plugin", "number": 0},
    "web": {"of_group": "plugin", "of_host": "plugin"},
    "added": {"of_host": "plugin"},
}


class VarsModule(BaseVarsPlugin):
    def get_vars(self, loader, path, entities):
        return {name: value for entity in entities for name, value in VARS.get(entity.name, {}).items()}
