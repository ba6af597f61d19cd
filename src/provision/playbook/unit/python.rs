//! Modules and plugins in Python, with the ansible-core that the tests install.

use super::ansible::{programs, programs_of};
use super::harness::{Site, remote};
use super::hosts::TestHosts;
use crate::run::RunOptions;
use crate::{Dialect, LoadOptions, Python, load};

const GREET: &str = "\
from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.greetings import WORD

module = AnsibleModule({'name': {'required': True}, 'end': {'default': ''}}, supports_check_mode=True)
if module.params['name'] == 'nobody':
    module.fail_json(msg='no such name')
module.warn('be careful')
module.exit_json(changed=not module.check_mode, text=WORD + module.params['name'] + module.params['end'])
";

const COUNT: &str = "\
from ansible.module_utils.basic import AnsibleModule
from ..module_utils.numbers import double

module = AnsibleModule({'number': {'type': 'int'}})
module.exit_json(ansible_facts={'doubled': double(module.params['number'])})
";

const FILTERS: &str = "\
class FilterModule:
    def filters(self):
        return {'repeat': lambda text, times=2: text * times, 'crash': lambda value: 1 / 0}
";

const TESTS: &str = "\
class TestModule:
    def tests(self):
        return {'above': lambda number, limit: number > limit}
";

/// Like many public lookups, it renders its terms and variables.
const LOOKUP: &str = "\
from ansible.plugins.lookup import LookupBase

class LookupModule(LookupBase):
    def run(self, terms, variables, **options):
        print('plugins may print')
        return [self._templar.template(text) for text in terms + [variables['suffix']]]
";

fn site(tasks: &str) -> Site {
    let play = format!(
        "\
- hosts: all
  gather_facts: no
  vars: {{suffix: '{{{{ 1 + 1 }}}}', broken: '{{{{ undefined }}}}'}}
  module_defaults: {{group/own.tools.all: {{number: 4}}}}
  tasks:
{tasks}"
    );
    let collection = |file: &str| format!("collections/ansible_collections/own/tools/{file}");
    Site::new(&[
        ("site.yml", &play),
        ("library/greet.py", GREET),
        ("module_utils/greetings.py", "WORD = 'hello '\n"),
        (&collection("plugins/modules/count.py"), COUNT),
        (&collection("plugins/modules/paired.py"), COUNT),
        (&collection("plugins/action/paired.py"), "import absent\n"),
        (&collection("plugins/module_utils/numbers.py"), "def double(n): return 2 * n\n"),
        (&collection("plugins/filter/own.py"), FILTERS),
        (
            &collection("meta/runtime.yml"),
            "action_groups: {all: [metadata: {extend_group: base}], base: [count]}\n",
        ),
        ("roles/counting/meta/main.yml", "collections: [own.tools]\n"),
        ("roles/counting/tasks/main.yml", "- {name: collection, count: {}}\n"),
        ("action_plugins/paired.py", "import absent\n"),
        ("filter_plugins/own.py", FILTERS),
        ("test_plugins/own.py", TESTS),
        ("lookup_plugins/echo.py", LOOKUP),
        ("page.j2", "{% include 'part.j2' %}"),
        ("part.j2", "{{ 'x' | repeat(times=3) }}"),
    ])
}

pub fn options() -> Option<RunOptions> {
    let python = Python::in_folders(vec![programs()?], &[]);
    Some(RunOptions { load: LoadOptions { python, ..LoadOptions::default() }, ..remote() })
}

#[test]
#[ignore = "needs ansible"]
fn modules_of_library_and_collections_run() {
    let Some(options) = options() else { return };
    let site = site(
        "  - {name: own, greet: name=a, register: own}
  - {name: check, greet: name=b, check_mode: yes}
  - import_role: {name: counting}
  - {name: delegated, greet: {name: c}, delegate_to: localhost, register: delegated}
  - {name: see, debug: {msg: '{{ own.text }}, {{ delegated.text }}, {{ doubled }}'}}
  - {name: failing, greet: name=nobody}
",
    );
    let log = site.run_with("h\n", options).normalized();
    let expected = "\
own: h=changed
check: h=ok
counting : collection: h=ok
delegated: h=changed
see: h=hello a, hello c, 8
failing: h=failed(no such name)
";
    assert_eq!(log.text(), expected);
    assert_eq!(log.warnings, ["be careful"]);
}

#[test]
#[ignore = "needs ansible"]
fn arguments_that_a_built_in_module_lacks_run_in_python() {
    let Some(options) = options() else { return };
    let play = "\
- hosts: all
  gather_facts: no
  tasks:
  - {name: known, community.general.timezone: {novelty: a}}
  - {name: computed, timezone: '{{ {\"novelty\": 1} }}'}
  - {name: unknown, timezone: '{{ {\"absurdity\": 1} }}'}
";
    let module = "\
DOCUMENTATION = 'options: {novelty: {}}'
from ansible.module_utils.basic import AnsibleModule
AnsibleModule({'novelty': {}}).exit_json(changed=True)
";
    let file = "collections/ansible_collections/community/general/plugins/modules/timezone.py";
    let site = Site::new(&[("site.yml", play), (file, module)]);
    let playbook = load(&[site.path("site.yml")], &options.load).unwrap();
    let [line] = &playbook.python_uses[..] else { panic!("{:?}", playbook.python_uses) };
    assert!(
        line.contains("the argument 'novelty' of the module 'timezone' needs Python"),
        "{line}"
    );
    let expected = "\
known: h=changed
computed: h=changed
unknown: h=failed(unsupported parameter for (timezone) module: absurdity)
";
    assert_eq!(site.run_with("h\n", options).normalized().text(), expected);
    assert!(site.errors().contains("install ansible-core"), "{}", site.errors());
}

#[test]
#[ignore = "needs ansible"]
fn filters_tests_and_lookups_run() {
    let Some(options) = options() else { return };
    let site = site(
        r#"  - {name: filter, debug: {msg: "{{ 'a' | repeat }} {{ 'b' | own.tools.repeat(3) }}"}}
  - {name: items, debug: {msg: "{{ [1, 2, 3] | select('above', 1) | map('repeat') | join }}"}}
  - {name: many, debug: {msg: "{% for n in [1, 2, 1] %}{{ n | repeat | repeat }}{% endfor %}"}}
  - {name: test, debug: {msg: big}, when: 3 is above 2 and 1 is not above(2)}
  - {name: included, debug: {msg: "{{ lookup('template', 'page.j2') }}"}}
  - {name: undefined, debug: {msg: "{{ broken | repeat | default('none') }}"}}
  - {name: lookup, debug: {msg: "{{ lookup('echo', 'a', 'b') | default }}"}, vars: {suffix: c}}
  - {name: loop, command: 'test {{ item }} -lt 3', with_echo: [1]}
  - {name: error, debug: {msg: "{{ 1 | crash }}"}}
"#,
    );
    let text = site.run_with("h\n", options).normalized().text();
    let expected = "\
filter: h=aa bbb
items: h=46
many: h=484
test: h=big
included: h=xxx
undefined: h=none
lookup: h=a,b,c
loop: h=changed
error: h=failed(";
    assert!(text.starts_with(expected) && text.contains("division by zero"), "{text}");
}

#[test]
#[ignore = "needs ansible"]
fn text_from_hosts_is_not_evaluated_in_python() {
    let Some(options) = options() else { return };
    let site = site(
        r#"  - {command: 'true', register: result}
  - {set_fact: {suffix: "{{ result.stdout }}"}}
  - {name: see, debug: {msg: "{{ lookup('echo', result.stdout) }} {{ result.stdout | repeat(1) }}"}}
"#,
    );
    let hosts = TestHosts {
        modify_result: Some(|sent| drop(sent.insert("stdout".into(), "{{ 6 * 7 }}".into()))),
        ..TestHosts::default()
    };
    let text = site.run_on("h\n", options, &hosts).normalized().text();
    assert!(text.ends_with("see: h={{ 6 * 7 }},{{ 6 * 7 }} {{ 6 * 7 }}\n"), "{text}");
}

#[test]
#[ignore = "needs ansible"]
fn messages_say_what_needs_python_and_what_to_install() {
    let Some(options) = options() else { return };
    let load = |tasks: &str| {
        let site = site(tasks);
        let lines = match load(&[site.path("site.yml")], &options.load) {
            Ok(playbook) => [playbook.python_uses, playbook.warnings].concat().join("\n"),
            Err(errors) => errors.to_string(),
        };
        // The process keeps the folder of the collection.
        (lines.replace(&site.path("").display().to_string(), ""), site)
    };
    let (uses, _site) = load(
        "  - greet: name=a
  - greet: {name: '{{ 1 | repeat | nosuch }}'}
  - subversion: {repo: \"{{ lookup('no.such.secret') }}\"}
",
    );
    let expected = "\
site.yml:6:5: the module 'greet' needs Python on the host (also at site.yml:7:5)
site.yml:7:19: the filter 'repeat' runs in Python on this machine
site.yml:8:5: the module 'ansible.builtin.subversion' needs Python on the host
site.yml:7:19: filter nosuch is unknown
site.yml:8:24: lookup no.such.secret is unknown; install the collection no.such (ansible-galaxy collection install no.such)";
    assert_eq!(uses, expected);
    let (errors, _) = load(
        "  - coppy: {}\n  - no.such.tool: {}\n  - own.tools.paired: {}\n  - ping: dta=1\n  - paired: {}\n",
    );
    let expected = "\
site.yml:6:5: there is no module 'coppy'; did you mean 'copy'?
site.yml:7:5: there is no module 'no.such.tool'; to run it in Python, install the collection no.such (ansible-galaxy collection install no.such)
site.yml:8:5: the module 'own.tools.paired' cannot run: ModuleNotFoundError: No module named 'absent'
site.yml:9:5: ping: unsupported parameter for (ping) module: dta; did you mean 'data'?
site.yml:10:5: action_plugins/paired.py: the module 'paired' cannot run: ModuleNotFoundError: No module named 'absent'";
    assert_eq!(errors, expected);
}

#[test]
#[ignore = "needs ansible"]
fn a_missing_interpreter_is_named() {
    let Some(options) = options() else { return };
    let log =
        site("  - greet: name=a\n").run_with("h ansible_python_interpreter=/no/python\n", options);
    let text = log.normalized().text();
    assert!(
        text.contains("needs Python, and '/no/python' is not installed on this host"),
        "{text}"
    );
}

#[test]
fn a_missing_role_names_the_command_that_installs_it() {
    let files = [("site.yml", "- {hosts: all, roles: [a.b]}\n"), ("requirements.yml", "- a.b\n")];
    let cure = "install it with: ansible-galaxy install -r requirements.yml";
    let expected = format!("site.yml:1:24: the role 'a.b' was not found; {cure}");
    assert_eq!(Site::new(&files).errors(), expected);
}

#[test]
#[ignore = "needs ansible"]
fn tasks_and_blocks_can_name_collections() {
    let Some(options) = options() else { return };
    let play = "- hosts: all
  gather_facts: no
  tasks:
  - {name: task, own: , collections: [a.b]}
  - {block: [{name: block, own: }], collections: [a.b]}
";
    let module = "import ansible.module_utils.basic\nprint('{}')\n";
    let site = Site::new(&[
        ("site.yml", play),
        ("collections/ansible_collections/a/b/plugins/modules/own.py", module),
    ]);
    assert_eq!(site.run_with("h\n", options).normalized().text(), "task: h=ok\nblock: h=ok\n");
}

/// Playbooks refuse to run with other versions than those that they support.
#[test]
#[ignore = "needs ansible"]
fn ansible_version_is_the_installed_one() {
    let site = site(
        "  - name: see
    debug: {msg: '{{ ansible_version.full }} {{ hostvars.h.ansible_version.minor + 1 }}'}
    vars: {ansible_version: ignored}
",
    );
    assert_eq!(site.run("h\n").normalized().text(), "see: h=2.19.3 20\n");
    let Some(programs) = programs_of(&["oldest"]) else { return };
    let python = Python::in_folders(vec![programs], &[]);
    // The modern dialect does not evaluate templates as this version does.
    for (dialect, expected) in [(Dialect::Legacy, "2.14.18 15"), (Dialect::Modern, "2.19.3 20")] {
        let (python, dialect) = (python.clone(), Some(dialect));
        let load = LoadOptions { python, dialect, ..LoadOptions::default() };
        let log = site.run_with("h\n", RunOptions { load, ..remote() }).normalized();
        assert_eq!(log.text(), format!("see: h={expected}\n"));
    }
}
