//! Files and units that the operator adds, and errors in them.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use crate::{DELETE_DATA, KEEP_DATA};
use mesoform_cluster::{BinaryRef, ClusterSpec, PlanBuilder, SpecErrors, removal_plan, resolve};
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_plan::{Plan, Step};
use std::path::Path;

const HOSTS: &str = "[masters]\nm\n[agents]\nm\na\n[all:vars]\n";
const EXTRAS: &str = "\
mesoform_extra_files=[{'path': '/etc/app', 'directory': True, 'mode': '0750', 'group': 'adm'}, \
    {'path': '/etc/app/a.conf', 'content': 'a\\n', 'owner': 'app', 'mode': '0600'}]
mesoform_extra_units={'disk.service': '[Service]\\nExecStart=/bin/true\\n', \
    'late.service': {'content': 'late', 'enabled': False}}
mesoform_unit_needs={'zookeeper': ['disk.service'], 'late.service': ['mesoform-agent.service', 'disk.service']}
";

fn load(vars: &str) -> Result<ClusterSpec, SpecErrors> {
    let text = format!("{HOSTS}{vars}");
    let inventory = Inventory::parse(&text, Path::new("demo.ini"), &ExtraVars::default()).unwrap();
    resolve(&inventory)
}

fn plan(spec: &ClusterSpec, host: &str) -> Plan {
    let templates = spec.templates().unwrap();
    let builder = PlanBuilder {
        spec,
        templates: &templates,
        ca_pem: "CA\n",
        ca_fingerprint: "f1",
        credentials: None,
        etcd: None,
        secrets_key: None,
    };
    let plan = builder
        .host(spec.host(host).unwrap(), &BinaryRef { sha256: "ab".repeat(32), size: 1 })
        .unwrap();
    plan.validate().unwrap();
    plan
}

/// The operator's steps, and all units in their order.
fn shown(plan: &Plan) -> Vec<String> {
    let line = |step: &Step| match step {
        Step::File { path, ownership, content }
            if !content.contains("Written by mesoform: change the template") =>
        {
            Some(format!("{} {:o} {} {content:?}", path.display(), ownership.mode, ownership.user))
        }
        Step::Directory { path, ownership }
            if path.starts_with("/etc/app") || path.starts_with("/etc/systemd") =>
        {
            Some(format!("{} {:o} {}", path.display(), ownership.mode, ownership.group))
        }
        Step::Unit { name, enabled, .. } => Some(format!("{name} {enabled}")),
        _ => None,
    };
    plan.steps.iter().filter_map(line).filter(|line| !line.starts_with("/etc/mesoform")).collect()
}

#[test]
fn extra_units_follow_dependency_order() {
    let spec = load(EXTRAS).unwrap();
    insta::assert_debug_snapshot!(shown(&plan(&spec, "m")));
    // Host `a` has only an agent, so dependencies of the quorum do not apply.
    insta::assert_debug_snapshot!(shown(&plan(&spec, "a")));
}

/// If the drop-in stayed, the unit would still wait for its former dependencies.
#[test]
fn dependencies_are_removed_with_their_variable() {
    let drop_in = Path::new("/etc/systemd/system/mesoform-quorum.service.d/10-mesoform-needs.conf");
    let removes = |vars: &str| {
        let plan = plan(&load(vars).unwrap(), "m");
        plan.steps.contains(&Step::Absent { path: drop_in.to_owned(), recursive: false })
    };
    let (others, _) = EXTRAS.split_once("mesoform_unit_needs").unwrap();
    assert!(removes(others));
    assert!(!removes(EXTRAS));
}

#[test]
fn extras_are_removed_with_the_cluster() {
    let spec = load(EXTRAS).unwrap();
    let plan = removal_plan(&spec, spec.host("m").unwrap(), KEEP_DATA);
    plan.validate().unwrap();
    for removed in [
        "/etc/app/a.conf",
        "/etc/systemd/system/disk.service",
        "/etc/systemd/system/late.service.d",
    ] {
        let is_removal =
            |step: &Step| matches!(step, Step::Absent { path, .. } if path == Path::new(removed));
        assert!(plan.steps.iter().any(is_removal), "{removed}");
    }
    let unit = Step::UnitAbsent { name: "disk.service".into() };
    assert!(plan.steps.contains(&unit));
}

#[test]
fn every_error_has_a_remedy() {
    for (vars, cause) in [
        ("mesoform_extra_files=x", "mesoform_extra_files is not a list"),
        ("mesoform_extra_files=[{'content': 'x'}]", "has no path"),
        ("mesoform_extra_files=[{'path': '/etc/a'}]", "/etc/a needs exactly one source of content"),
        (
            "mesoform_extra_files=[{'path': '/etc/a', 'src': '/nowhere/x'}]",
            "/nowhere/x: No such file",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/a', 'content': '', 'mod': 1}]",
            "/etc/a in mesoform_extra_files has the unknown key \"mod\"",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/a', 'content': '', 'mode': 'rw'}]",
            "the mode of /etc/a",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/a', 'content': '', 'mode': 644}]",
            "the mode of /etc/a",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/a', 'directory': True, 'mode': 420}]",
            "the mode of /etc/a",
        ),
        ("mesoform_extra_files=[{'path': 'a/b', 'content': ''}]", "the path a/b is not absolute"),
        ("mesoform_extra_files=[{'path': '/a/../b', 'content': ''}]", "contains '..'"),
        (
            "mesoform_extra_files=[{'path': '/etc/a', 'content': '', 'owner': 'a b'}]",
            "is not a valid user name",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/mesoform/x', 'content': ''}]",
            "belongs to mesoform",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/containers/registries.conf.d/50-mesoform.conf', 'content': ''}]",
            "belongs to mesoform",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/systemd/system/mesoform-agent.service', 'content': ''}]",
            "belongs to mesoform",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/a', 'content': ''}, {'path': '/etc/a', 'content': ''}]",
            "contains /etc/a twice",
        ),
        (
            "mesoform_extra_files=[{'path': '/motd', 'content': ''}]",
            "/motd is directly below /, where `down` removes nothing",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/systemd/system/mesoform-artifact.service', 'content': ''}]",
            "belongs to mesoform",
        ),
        (
            "mesoform_extra_files=[{'path': '/etc/systemd/system/mesoform-certificates.timer', 'content': ''}]",
            "belongs to mesoform",
        ),
        (
            "mesoform_extra_units={'x.service': {'content': 'x', 'enabled': 'no'}}",
            "the value of enabled for x.service in mesoform_extra_units is not valid",
        ),
        (
            "mesoform_extra_units={'x.service': {'content': 'x', 'enable': False}}",
            "x.service in mesoform_extra_units has the unknown key \"enable\"",
        ),
        ("mesoform_extra_cloud_config={'users': None}", "users in mesoform_extra_cloud_config is"),
        ("mesoform_extra_cloud_config={'runcmd': 'x'}", "runcmd in mesoform_extra_cloud_config is"),
        ("mesoform_extra_units=['x']", "mesoform_extra_units is not a dictionary"),
        ("mesoform_extra_units={'mesoform-x.service': ''}", "contains mesoform-x.service"),
        ("mesoform_extra_units={'x': ''}", "is not a valid unit name"),
        (
            "mesoform_extra_units={'x.service': {'enabled': False}}",
            "x.service needs exactly one source of content",
        ),
        ("mesoform_unit_needs=[]", "mesoform_unit_needs is not a dictionary"),
        ("mesoform_unit_needs={'quorum': 'x'}", "are not a list"),
        (
            "mesoform_unit_needs={'quorum': ['x.service']}",
            "contains \"x.service\", which is not a unit",
        ),
        (
            "mesoform_unit_needs={'quorum': ['master']}",
            "contains a cycle: quorum -> master -> quorum",
        ),
        ("mesoform_templates=", "mesoform_templates is"),
    ] {
        let spec_errors = load(&format!("{vars}\n")).unwrap_err();
        let text = spec_errors.to_string();
        assert!(text.contains(cause) && text.contains("demo.ini:7"), "{vars}: {text}");
        assert!(spec_errors.errors.iter().all(|error| !error.remedy.is_empty()), "{text}");
    }
}

/// A folder directly below `/` is allowed, since `down` never removes the operator's folders.
/// Drop-ins are allowed, since they are the way to change mesoform's units.
#[test]
fn top_level_folders_and_drop_ins_are_allowed() {
    let dropin = "/etc/systemd/system/mesoform-agent.service.d";
    let vars = format!(
        "mesoform_extra_files=[{{'path': '/data', 'directory': True}}, \
         {{'path': '{dropin}', 'directory': True}}, \
         {{'path': '{dropin}/a.conf', 'content': '[Service]'}}]\n"
    );
    let spec = load(&vars).unwrap();
    removal_plan(&spec, spec.host("m").unwrap(), DELETE_DATA).validate().unwrap();
}

#[test]
fn template_folder_is_relative_to_inventory() {
    let spec = load("mesoform_templates=own\n").unwrap();
    assert_eq!(spec.templates.as_deref(), Some(Path::new("./own")));
    let error = spec.templates().unwrap_err().to_string();
    assert!(error.starts_with("template ./own: No such file"), "{error}");
}
