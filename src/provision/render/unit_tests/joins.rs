//! A host with a join token requests what its user data lacks, such as certificates, from the
//! cluster before mesoform's services start.

use super::plans::plan;
use super::{context, templates, text, yaml};
use crate::{BootConfig, Compressor, Dialect, JoinTicket, RenderContext};
use mesoform_plan::paths::{FETCH_UNIT, JOIN_FILE, JOIN_UNIT};
use mesoform_plan::{JoinConfig, Plan, Secret, Step, unit_file};
use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;

const TOKEN: &str = "mesoform-join-1.abc.def";

fn join() -> JoinTicket {
    let urls = vec!["https://192.0.2.1:8000".into()];
    JoinTicket { token: Secret::new(TOKEN), endpoints: urls, servers_send_settings: false }
}

fn boot(plan: &Plan, join: &JoinTicket, url: Option<&str>) -> BootConfig {
    let (templates, compressor) = (templates(), Compressor::default());
    let context =
        RenderContext { join: Some(join), artifact_url: url, ..context(&templates, &compressor) };
    BootConfig::of(plan, &context).unwrap()
}

/// The plan of a host with a certificate, a service of mesoform, and another unit.
fn host_plan() -> Plan {
    let certificate = Step::Certificate {
        dir: "/etc/mesoform/pki".into(),
        role: "agent".into(),
        owner: "root".into(),
        host: "h1".into(),
        dns: Vec::new(),
        ips: Vec::new(),
        ca_fingerprint: "f1".repeat(32),
        renew_before_s: 1,
    };
    let binary =
        Step::Binary { path: "/opt/v/a/mesoform".into(), sha256: "ab".repeat(32), size: 1 };
    let unit = |name: &str| Step::Unit { name: name.into(), enabled: true, inputs: Vec::new() };
    let steps = vec![binary, certificate, unit("data.mount"), unit("mesoform-agent.service")];
    Plan::new("demo", "h1", steps)
}

#[test]
fn join_unit_precedes_services() {
    let (plan, join) = (host_plan(), join());
    let boot = boot(&plan, &join, Some("http://192.0.2.1/m"));
    assert!(boot.missing_parts.is_empty());
    let file = |path: &std::path::Path| boot.files.iter().find(|file| file.path == path).unwrap();
    let join_file = file(JOIN_FILE.as_ref());
    assert_eq!(join_file.ownership.mode, 0o600);
    let config = JoinConfig::parse(&join_file.content).unwrap();
    assert_eq!((config.token.expose(), config.endpoints.len()), (TOKEN, 1));
    assert_eq!(config.plan.steps, plan.steps[1..], "all steps except for the binary");
    let unit = &file(&unit_file(JOIN_UNIT)).content;
    assert!(unit.contains("\nBefore=mesoform-agent.service shutdown.target\n"), "{unit}");
    assert!(unit.contains(&format!("\nConditionPathExists={JOIN_FILE}\n")), "{unit}");
    assert!(unit.contains(FETCH_UNIT) && !unit.contains(TOKEN), "{unit}");
    let enabled: Vec<&str> = boot.enabled().collect();
    assert_eq!(enabled, [FETCH_UNIT, JOIN_UNIT, "data.mount", "mesoform-agent.service"]);

    let document = yaml(&text(Dialect::CloudConfig, &boot, None));
    let start = document["runcmd"].as_array().unwrap().last().unwrap();
    assert!(start.as_array().unwrap().iter().any(|word| word == "mesoform-agent.service"));
}

#[test]
fn no_join_without_binary() {
    let boot = boot(&host_plan(), &join(), None);
    assert_eq!((boot.join.is_none(), boot.missing_parts.certificates), (true, 1));
    assert!(!boot.files.iter().any(|file| file.content.contains(TOKEN)));
}

/// Only one file contains the token, and only root can read it.
#[test]
fn token_is_in_one_file() {
    let mut runner = TestRunner::deterministic();
    for _ in 0..32 {
        let plan = plan().new_tree(&mut runner).unwrap().current();
        let boot = boot(&plan, &join(), Some("http://192.0.2.1/m"));
        let modes: Vec<u32> = boot
            .files
            .iter()
            .filter(|file| file.content.contains(TOKEN))
            .map(|file| file.ownership.mode)
            .collect();
        assert!(modes.is_empty() && boot.join.is_none() || modes == [0o600], "{modes:?}");
    }
}
