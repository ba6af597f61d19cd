from ansible import template
from ansible.plugins.lookup import LookupBase


class LookupModule(LookupBase):
    def run(self, terms, variables, **options):
        if hasattr(template, "trust_as_template"):
            return [self._templar.evaluate_expression(template.trust_as_template(term)) for term in terms]
        return [self._templar.template("{{ %s }}" % term) for term in terms]
