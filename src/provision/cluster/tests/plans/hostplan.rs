//! The plan of a cluster's host.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use crate::{DELETE_DATA, KEEP_DATA};
use mesoform_cluster::{BinaryRef, ClusterSpec, PlanBuilder, removal_plan, resolve};
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_plan::{Plan, Step};
use mesoform_template::Templates;

fn spec(list: &str) -> ClusterSpec {
    let extra = ExtraVars::parse::<&str>(&[]).unwrap();
    resolve(&Inventory::load(list, &extra).unwrap()).unwrap()
}

fn plan(spec: &ClusterSpec, host: &str) -> Plan {
    let templates = Templates::embedded().unwrap();
    let builder = PlanBuilder {
        spec,
        templates: &templates,
        ca_pem: "-----CA-----\n",
        ca_fingerprint: "f1f2",
        credentials: Some("admin:00:11\n"),
        etcd: None,
        secrets_key: None,
    };
    let binary = BinaryRef { sha256: "ab".repeat(32), size: 1 };
    builder.host(spec.host(host).unwrap(), &binary).unwrap()
}

/// One line per step, followed by the content if it is a file.
fn shown(plan: &Plan) -> String {
    let mut text = String::new();
    for step in &plan.steps {
        let line = match step {
            Step::File { path, ownership, content } => {
                format!("file {} {ownership:?}\n{content}", path.display())
            }
            other => format!("{other:?}"),
        };
        text.push_str(&line);
        text.push('\n');
    }
    text
}

#[test]
fn host_with_all_services() {
    let spec = spec("10.0.0.1,10.0.0.2,10.0.0.3");
    let plan = plan(&spec, "10.0.0.2");
    plan.validate().unwrap();
    insta::assert_snapshot!(shown(&plan));
}

#[test]
fn plans_are_deterministic() {
    let spec = spec("10.0.0.1,");
    assert_eq!(plan(&spec, "10.0.0.1"), plan(&spec, "10.0.0.1"));
}

#[test]
fn plans_contain_no_secrets() {
    let spec = spec("10.0.0.1,");
    let json = plan(&spec, "10.0.0.1").to_json().unwrap();
    assert!(!json.contains("admin:00:11"), "{json}");
}

#[test]
fn certificate_names_match_settings() {
    let extra = ExtraVars::parse::<&str>(&[]).unwrap();
    let text = "[masters]\nm1.example.org\n[agents]\nm1.example.org\n";
    let inventory = Inventory::parse(text, std::path::Path::new("demo.ini"), &extra).unwrap();
    let plan = plan(&resolve(&inventory).unwrap(), "m1.example.org");
    let hosts = plan.steps.iter().filter_map(|step| match step {
        // The certificate of a master's CA has no subject alternative names.
        Step::Certificate { role, host, dns, .. } if role != "issuer" => {
            Some((host.as_str(), dns[..2].join(" ")))
        }
        _ => None,
    });
    for (host, dns) in hosts {
        assert_eq!((host, dns.as_str()), ("m1.example.org", "m1.example.org localhost"));
    }
    let agent = plan.steps.iter().find_map(|step| match step {
        Step::File { path, content, .. } if path.ends_with("agent.yml") => Some(content.as_str()),
        _ => None,
    });
    assert!(agent.unwrap().contains("hostname: \"m1.example.org\""), "{}", agent.unwrap());
}

#[test]
fn services_listen_on_the_address_family_of_their_host() {
    let extra = ExtraVars::parse::<&str>(&[]).unwrap();
    let text = "[masters]\nm ansible_host=fd00::1\n[agents]\na ansible_host=10.0.0.2\n";
    let inventory = Inventory::parse(text, std::path::Path::new("demo.ini"), &extra).unwrap();
    let spec = resolve(&inventory).unwrap();
    for (host, all, others) in [("m", "[::]:", "0.0.0.0:"), ("a", "0.0.0.0:", "[::]:")] {
        let text = shown(&plan(&spec, host));
        assert!(text.contains(all) && !text.contains(others), "{text}");
    }
}

fn users(plan: &Plan) -> Vec<&str> {
    let names = plan.steps.iter().filter_map(|step| match step {
        Step::User { name, .. } | Step::UserAbsent { name } => Some(name.as_str()),
        _ => None,
    });
    names.collect()
}

#[test]
fn users_are_created_and_removed() {
    let extra = |pairs: &[&str]| ExtraVars::parse(pairs).unwrap();
    let text = "[masters]\nm\n[agents]\na\n";
    let with = |pairs: &[&str]| {
        let inventory = Inventory::parse(text, std::path::Path::new("demo.ini"), &extra(pairs));
        resolve(&inventory.unwrap()).unwrap()
    };
    let spec = with(&[]);
    let services = ["mesoform-quorum", "mesoform-master", "mesoform-scheduler", "mesoform-dns"];
    assert_eq!(users(&plan(&spec, "m")), services);
    assert_eq!(users(&plan(&spec, "a")), ["mesoform-dns", "mesoform-task"]);
    // Users that the operator chose are neither created nor removed. `down` removes mesoform's
    // users of all services.
    for variable in ["mesoform_task_user=root", "mesoform_task_user=apps"] {
        assert_eq!(users(&plan(&with(&[variable]), "a")), ["mesoform-dns"]);
        let removed = removal_plan(&with(&[variable]), spec.host("a").unwrap(), DELETE_DATA);
        assert_eq!(
            users(&removed),
            [&services[..], &["mesoform-balancer", "mesoform-task"]].concat()
        );
    }
    assert_eq!(
        users(&removal_plan(&spec, spec.host("a").unwrap(), KEEP_DATA)),
        [""; 0],
        "the users own the data that is kept"
    );
}

/// The user data of `mesoform render` installs the download unit. If the unit stayed, the services
/// would wait until it has downloaded the binary.
#[test]
fn up_removes_the_download_unit() {
    let spec = spec("10.0.0.1,");
    let fetch = Step::UnitAbsent { name: "mesoform-artifact.service".into() };
    let path = "/etc/systemd/system/multi-user.target.wants/mesoform-artifact.service".into();
    let link = Step::Absent { path, recursive: false };
    let at = |plan: &Plan, step: &Step| plan.steps.iter().position(|other| other == step).unwrap();
    let up = plan(&spec, "10.0.0.1");
    let is_binary = |step: &Step| matches!(step, Step::Binary { .. });
    let is_unit = |step: &Step| matches!(step, Step::Unit { .. });
    let binary = up.steps.iter().position(is_binary).unwrap();
    let unit = up.steps.iter().position(is_unit).unwrap();
    assert!(binary < at(&up, &fetch) && at(&up, &fetch) < at(&up, &link));
    assert!(at(&up, &link) < unit);
    // A host without this unit needs no change.
    let empty_host = mesoform_plan::HostState::default();
    let changes = mesoform_plan::changes(&up, &empty_host, jiff::Timestamp::UNIX_EPOCH);
    let steps = [at(&up, &fetch), at(&up, &link)];
    assert!(!changes.iter().any(|change| steps.contains(&change.step)), "{changes:#?}");
    for keep_data in [KEEP_DATA, DELETE_DATA] {
        let down = removal_plan(&spec, spec.host("10.0.0.1").unwrap(), keep_data);
        down.validate().unwrap();
        // Only the two steps that remove `mesoform-join.service` come before these steps.
        assert_eq!((at(&down, &fetch), at(&down, &link)), (2, 3));
    }
}
