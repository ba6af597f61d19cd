use super::*;
use crate::{BinaryRef, OperatorDir, PlanBuilder, resolve};
use mesoform_inventory::{ExtraVars, Inventory};
use std::path::Path;

fn spec(text: &str) -> ClusterSpec {
    resolve(&Inventory::parse(text, Path::new("shop.ini"), &ExtraVars::default()).unwrap()).unwrap()
}

struct Cluster {
    keys: OperatorDir,
    record: Option<AppliedSettings>,
}

impl Cluster {
    fn new() -> Self {
        Self { keys: OperatorDir::placeholder(Path::new("none"), "shop").unwrap(), record: None }
    }

    /// Applies the inventory, unless that is a risk.
    fn up(&mut self, by: &str, inventory: &str) -> Result<&AppliedSettings, String> {
        let (spec, me) = (spec(inventory), Author { by: by.to_owned(), at: Timestamp::UNIX_EPOCH });
        let values = current_values(&spec, &self.keys);
        if let Some(risk) =
            self.record.as_ref().and_then(|it| it.risk_of_undoing(&values, &me, &spec))
        {
            return Err(risk.loss);
        }
        let record = AppliedSettings::after(self.record.as_ref(), &spec, values, me);
        Ok(self
            .record
            .insert(serde_json::from_value(serde_json::to_value(record).unwrap()).unwrap()))
    }
}

#[test]
fn only_the_return_to_a_value_that_another_operator_has_replaced_is_a_risk() {
    let mut cluster = Cluster::new();
    let mut up = |by, variables| {
        cluster.up(by, &format!("[masters]\nh1 {variables}\n")).map(|it| it.revision)
    };
    assert_eq!(up("first", "mesoform_domain=a.test mesoform_dns=yes"), Ok(1));
    assert_eq!(up("second", "mesoform_domain=a.test mesoform_dns=True ansible_user=second"), Ok(1));
    assert_eq!(up("second", "mesoform_domain=b.test mesoform_dns=yes mesoform_mem=9"), Ok(2));
    assert_eq!(
        up("first", "mesoform_domain=a.test mesoform_dns=yes").unwrap_err(),
        "this would undo somebody else's change: mesoform_domain would go from b.test back to a.test, mesoform_mem of h1 is missing here (changed by second on 1970-01-01 00:00 UTC)"
    );
    assert_eq!(up("second", "mesoform_domain=a.test mesoform_dns=yes"), Ok(3));
    assert!(
        up("first", "mesoform_domain=a.test mesoform_dns=yes mesoform_mem=9")
            .unwrap_err()
            .contains("was removed")
    );
    assert_eq!(up("first", "mesoform_domain=c.test"), Ok(4));
}

#[test]
fn the_written_inventory_gives_the_same_plans() {
    for inventory in [
        "[agents]\nz ansible_host=192.0.2.9 mesoform_cpus=1 mesoform_ports=100-200\nb\na\n[masters]\na\nb\nz\n[all:vars]\nmesoform_docker=yes\nmesoform_overlay=on\nmesoform_domain=a.test\nmesoform_safeguards=yes\n",
        "[mesos_slaves]\ns mesoform_attributes='os:22.10;rack:a b'\n[mesos_masters]\nm\n[zookeeper]\nz3 zoo_id=7\nz1 zoo_id=2\nm zoo_id=1\n[marathon]\ns\n[balancers]\nz1\n",
        "[masters]\nm ansible_ssh_host=192.0.2.1 mesoform_address=10.0.0.1\n[agents]\nm\n[all:vars]\nmesoform_attributes={'ssd': True, 'os': '22.10'}\nmesoform_trusted_networks=['192.0.2.0/24']\nmesoform_cluster_name='1e3'\n",
    ] {
        let plans = |text: &str| {
            let spec = &spec(text);
            let templates = &spec.templates().unwrap();
            let builder = PlanBuilder {
                spec,
                templates,
                ca_pem: "",
                ca_fingerprint: "",
                credentials: None,
                etcd: None,
                secrets_key: None,
            };
            Vec::from_iter(spec.hosts.iter().map(|host| {
                builder.host(host, &BinaryRef { sha256: String::new(), size: 0 }).unwrap()
            }))
        };
        let mut cluster = Cluster::new();
        let written = cluster.up("first", inventory).unwrap().to_ini().unwrap();
        assert!(plans(&written) == plans(inventory), "{written}");
        assert_eq!(cluster.up("second", &written).unwrap().revision, 1, "{written}");
    }
}

#[test]
fn the_record_has_no_secret_and_names_what_it_lacks() {
    let inventory = "[masters]\nm ansible_password=hidden db=hidden\n[all:vars]\nmesoform_templates=own\nmesoform_extra_files=[{'path': '/etc/a', 'content': 'hidden'}]\n";
    let record = Cluster::new().up("first", inventory).unwrap().clone();
    assert!(!serde_json::to_string(&record).unwrap().contains("hidden"));
    assert_eq!(
        Vec::from_iter(record.lacking(Path::new("none"))),
        [
            "own (mesoform_templates)",
            "the variable mesoform_extra_files, which may contain secrets"
        ]
    );
}

#[test]
fn a_host_cannot_put_commands_into_the_inventory() {
    for (name, value) in [
        ("ansible_ssh_common_args", "x"),
        ("mesoform_domain", "{{ 1 }}"),
        ("mesoform_domain", "a\nb=c"),
        ("ansible_host", "$(a)"),
    ] {
        let mut record = Cluster::new().up("first", "[masters]\nm\n").unwrap().clone();
        record.inventory.variables.insert(name.to_owned(), Some(value.to_owned()));
        assert!(record.to_ini().is_err(), "{name}={value}");
    }
}

/// Only the author's folder was replaced. Never change the fixture.
#[test]
fn record_of_release_456984a7_is_read_whole() {
    let json = include_str!("../tests/fixtures/456984a7/applied.json");
    let applied: AppliedSettings = serde_json::from_str(json).unwrap();
    assert_eq!(applied.safeguards, Some(true));
    assert_eq!(serde_json::to_string(&applied).unwrap(), json.trim_end());
}
