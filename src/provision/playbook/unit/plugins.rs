//! The operator's own plugins, which are in the folder `plugins`.

use super::harness::Site;
use super::python::options;
use crate::load::files_below;
use crate::python::{PluginCall, PluginKind, PluginReply};
use crate::run::{RunOptions, prepare_plugins};
use crate::{LoadOptions, load};
use mesoform_inventory::{ExtraVars, Inventory};
use serde_json::json;
use std::path::Path;

fn site(play: &str) -> Site {
    let site = Site::new(&[("site.yml", play)]);
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("unit/plugins");
    for file in files_below(&folder, 2, &|_| true) {
        let copy = site.path("").join(file.strip_prefix(&folder).unwrap());
        std::fs::create_dir_all(copy.parent().unwrap()).unwrap();
        std::fs::copy(file, copy).unwrap();
    }
    site
}

fn assert_passes(playbook: &str) {
    let Some(options) = options() else { return };
    let log = site(&format!("- import_playbook: {playbook}\n")).run_with_files(options);
    let text = log.normalized().text();
    assert!(text.contains("All assertions passed") && !text.contains("failed("), "{text}");
}

#[test]
#[ignore = "needs ansible"]
fn action_plugins_run() {
    assert_passes("actions.yml");
}

#[test]
#[ignore = "needs ansible"]
fn vars_plugins_have_the_precedence_of_files() {
    assert_passes("vars.yml");
}

#[test]
#[ignore = "needs ansible"]
fn plugins_evaluate_only_the_text_of_the_playbook() {
    let Some(options) = options() else { return };
    let play = r#"
- hosts: all
  gather_facts: no
  tasks:
  - {name: own, debug: {msg: "{{ lookup('evaluate', 'number * 7') }}"}}
  - {name: host, command: expr substr 6*78 1 3, register: result}
  - {name: lookup, debug: {msg: "{{ lookup('evaluate', result.stdout) }}"}, when: number == 1}
  - {name: action, probe: {do: evaluate, command: "echo '{'{ 6 }}"}}
"#;
    let text = site(play).run_with_files(options).normalized().text();
    assert!(text.starts_with("own: a=7 b=14\n"), "{text}");
    assert_eq!(text.matches("the plugin evaluates a computed text").count(), 2, "{text}");
}

#[test]
#[ignore = "needs ansible"]
fn a_plugin_that_needs_more_is_named() {
    let Some(options) = options() else { return };
    let site = site("- {hosts: a, gather_facts: no, tasks: [probe: do=reset]}\n");
    let text = site.run_with_files(options).normalized().text();
    assert!(text.contains("plugin 'probe' failed: it needs a reset of the connection"), "{text}");
}

#[test]
#[ignore = "needs ansible"]
fn values_keep_their_types_and_own_filters_replace_built_in_ones() {
    let Some(RunOptions { load: options, .. }) = options() else { return };
    let site = site("- hosts: all\n");
    let playbook = load(&[site.path("site.yml")], &options).unwrap();
    let (kind, replaced) = (PluginKind::Filter, &playbook.plays[0].program.replaced_plugins);
    assert_eq!(**replaced, [(kind, "b64encode".to_owned())].into());
    let apply = |name: &str, input| {
        let (args, named, variable_names, variables) = Default::default();
        let (name, inputs) = (name.to_owned(), vec![input]);
        let call = PluginCall { kind, name, inputs, args, named, variable_names, variables };
        options.python.call_plugin(&call).unwrap()
    };
    assert_eq!(apply("b64encode", json!("a")), PluginReply::Values(vec![json!("own")]));
    for (stored, in_python) in [
        (json!("\u{10ff00}i18446744073709551616"), "18446744073709551616"),
        (json!({"\u{10ff00}i5": "\u{10ff00}finf", "\u{10ff00}ttrue": 1.0}), "{5: inf, True: 1.0}"),
        (json!("\u{10ff00}d2024-02-29"), "datetime.date(2024, 2, 29)"),
        (json!("\u{10ff00}ba\u{10ffe9}"), r"b'a\xe9'"),
        (json!("a\u{10ffe9}"), r"'a\udce9'"),
    ] {
        let expected = PluginReply::Values(vec![json!([in_python, stored])]);
        assert_eq!(apply("described", stored), expected);
    }
}

#[test]
fn plugins_that_do_not_run_stop_the_run() {
    let play = "- {hosts: all, strategy: own, tasks: [ping: , stat: path=a]}\n";
    let site = Site::new(&[
        ("site.yml", play),
        ("action_plugins/ping.py", ""),
        ("connection_plugins/ssh.py", ""),
        ("library/stat.py", "import ansible.module_utils.basic\n"),
    ]);
    let cure = "needs Ansible; install ansible-core on this machine (pipx install ansible-core); or remove the file to use the built-in";
    let expected = format!(
        "\
connection_plugins/ssh.py:1:1: the connection plugin 'ssh' cannot be replaced; remove this file
site.yml:1:3: the strategy plugin 'own' is not supported; use linear or free
site.yml:1:39: action_plugins/ping.py {cure} 'ping'
site.yml:1:47: library/stat.py {cure} 'stat'"
    );
    assert_eq!(site.errors(), expected);
    let mut options = LoadOptions::default();
    options.settings.plugins.jinja2_extensions = vec!["jinja2.ext.do".into(), "own.Tags".into()];
    let errors = load(&[site.path("site.yml")], &options).unwrap_err().to_string();
    assert!(errors.contains("extension own.Tags") && !errors.contains("ext.do"), "{errors}");
}

#[test]
fn other_connections_are_refused_only_if_a_task_needs_them() {
    let error = |hosts: &str, task: &str| {
        let (site, options) =
            (Site::with_handlers(&format!("  - {task}\n"), ""), RunOptions::default());
        let playbook = load(&[site.path("site.yml")], &options.load).unwrap();
        let mut inventory =
            Inventory::parse(hosts, Path::new("hosts"), &ExtraVars::default()).unwrap();
        prepare_plugins(&playbook, &mut inventory, &Default::default(), &options).err()
    };
    let hosts = "a\nb ansible_connection=winrm\n";
    assert!(error(hosts, "ping:").unwrap().contains("b: the connection plugin 'winrm'"));
    for task in ["debug:", "{ping: , delegate_to: a}", "{ping: , vars: {ansible_connection: ssh}}"]
    {
        assert_eq!(error(hosts, task), None, "{task}");
    }
    let hosts = "a ansible_become_method=pbrun\n";
    assert!(error(hosts, "{ping: , become: yes}").unwrap().contains("the become plugin 'pbrun'"));
    assert_eq!(error(hosts, "ping:"), None);
}

#[test]
#[ignore = "needs ansible"]
fn settings_of_an_action_plugin_take_effect() {
    let Some(options) = options() else { return };
    let play = "
- hosts: a
  gather_facts: no
  tasks:
  - {name: options, probe: do=options}
  - {probe: do=other_python, register: result, failed_when: \"'/no/python' not in result.msg\"}
  - {name: hide, probe: {do: hide, by_task: '{{ item }}'}, loop: [yes, no]}
";
    let log = site(play).run_with_files(options);
    assert_eq!((log.recap.0["a"].ok, log.recap.0["a"].failed), (2, 1), "{:#?}", log.lines);
    assert!(!format!("{:?}", log.lines).contains("secret"), "{:#?}", log.lines);
}

#[test]
#[ignore = "needs ansible"]
fn own_modules_also_run_for_the_actions_that_call_them() {
    let Some(options) = options() else { return };
    let site =
        site("- {hosts: a, tasks: [{shell: 'false'}, {name: fact, debug: {msg: '{{ own }}'}}]}");
    let module = "import ansible.module_utils.basic\nprint('{\"ansible_facts\": {\"own\": 1}}')\n";
    std::fs::create_dir_all(site.path("library")).unwrap();
    std::fs::write(site.path("library/setup.py"), module).unwrap();
    std::fs::write(site.path("library/command.py"), module.replace("own", "other")).unwrap();
    let text = site.run_with_files(options).normalized().text();
    assert!(text.contains("fact: a=1"), "{text}");
}

#[test]
#[ignore = "needs ansible"]
fn vars_plugins_run_again_for_each_play() {
    let Some(options) = options() else { return };
    let site = site(
        "
- {hosts: a, gather_facts: no, tasks: [copy: {content: '', dest: '{{ playbook_dir }}/mark'}]}
- {hosts: a, gather_facts: no, tasks: [assert: {that: has_mark}]}
",
    );
    let plugin = "import os\nfrom ansible.plugins.vars import BaseVarsPlugin\nclass VarsModule(BaseVarsPlugin):
    def get_vars(self, loader, path, entities): return {'has_mark': os.path.exists(path + '/mark')}\n";
    std::fs::write(site.path("vars_plugins/mark.py"), plugin).unwrap();
    let text = site.run_with_files(options).normalized().text();
    assert!(text.contains("All assertions passed"), "{text}");
}

#[test]
fn vars_plugins_of_included_roles_are_refused() {
    let play = "- {hosts: all, tasks: [{include_role: {name: r}, when: false}]}";
    let errors = Site::new(&[("site.yml", play), ("roles/r/vars_plugins/own.py", "")]).errors();
    assert!(errors.contains("own.py cannot run for an included role"), "{errors}");
}
