//! External etcd clusters: errors in the inventory, and the files on the hosts.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]

use mesoform_cluster::{
    BinaryRef, ClusterSpec, EtcdFiles, PlanBuilder, Service, SpecErrors, ignored_settings, resolve,
};
use mesoform_identity::{Authority, CertificateSpec, KeyRequest, Role, write_public, write_secret};
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_plan::{Plan, Step};
use mesoform_settings::{MasterSettings, SchedulerSettings, parse};
use mesoform_template::Templates;
use std::path::{Path, PathBuf};

fn inventory(text: &str) -> Inventory {
    Inventory::parse(text, Path::new("demo.ini"), &ExtraVars::default()).unwrap()
}

fn load(text: &str) -> Result<ClusterSpec, SpecErrors> {
    resolve(&inventory(text))
}

const TLS: &str = "mesoform_quorum_endpoints=https://10.0.0.7:2379,https://etcd2:2379\n\
                   mesoform_quorum_ca_file=tls/ca.crt\n\
                   mesoform_quorum_cert_file=tls/demo.crt\n\
                   mesoform_quorum_key_file=/keys/demo.key\n";

#[test]
fn external_etcd_has_no_voters() {
    let text =
        format!("[mesos_masters]\nm1 zoo_id=1\nm2 zoo_id=1\n[mesos_slaves]\ns1\n[all:vars]\n{TLS}");
    let inventory = inventory(&text);
    let spec = resolve(&inventory).unwrap();
    assert_eq!((spec.voters().len(), spec.majority()), (0, 0));
    assert_eq!(spec.hosts_with(Service::Master).count(), 2, "an even number of masters is valid");
    let etcd = spec.etcd.as_ref().unwrap();
    assert_eq!(etcd.urls(), ["https://10.0.0.7:2379", "https://etcd2:2379"]);
    assert_eq!(etcd.key_prefix(), "/demo/mesoform/");
    let note = "demo.ini:2:4: zoo_id is ignored, since the quorum is the etcd at \
        https://10.0.0.7:2379, https://etcd2:2379";
    assert_eq!(ignored_settings(&inventory, &spec), [note]);
    assert_eq!(
        etcd.etcdctl("get /"),
        "ETCDCTL_API=3 etcdctl --endpoints=https://10.0.0.7:2379,https://etcd2:2379 \
         --cacert=./tls/ca.crt --cert=./tls/demo.crt --key=/keys/demo.key get /"
    );
}

#[test]
fn words_of_the_etcdctl_command_are_quoted() {
    let text = "mesoform_quorum_endpoints=https://[fd00::7]:2379\n\
                mesoform_quorum_ca_file='/my keys/ca.crt'\nmesoform_quorum_insecure=yes\n";
    let spec =
        load(&format!("[mesos_masters]\nm1\n[mesos_slaves]\ns1\n[all:vars]\n{text}")).unwrap();
    assert_eq!(
        spec.etcd.unwrap().etcdctl("get /"),
        "ETCDCTL_API=3 etcdctl --endpoints='https://[fd00::7]:2379' \
         --cacert='/my keys/ca.crt' get /"
    );
}

#[test]
fn host_list_with_external_etcd_has_no_voters() {
    let extra = ["mesoform_quorum_endpoints=http://e:1", "mesoform_quorum_insecure=yes"];
    let extra = ExtraVars::parse(&extra).unwrap();
    let spec = resolve(&Inventory::load("10.0.0.1,", &extra).unwrap()).unwrap();
    assert!(spec.voters().is_empty() && spec.hosts[0].runs(Service::Agent));
}

#[test]
fn all_etcd_errors_are_reported_together() {
    let error = load(
        "[masters]\na\n[quorum]\na\nb\n[all:vars]\nmesoform_quorum_client_port=4001\n\
         mesoform_heartbeat_ms=50\nmesoform_quorum_cert_file=demo.crt\n\
         mesoform_quorum_prefix=demo/\nmesoform_quorum_insecure=perhaps\n\
         mesoform_quorum_endpoints=https://a,http://b:2379,c:2379\n",
    );
    insta::assert_snapshot!(error.unwrap_err(), @r#"
        demo.ini:7:1: mesoform_quorum_client_port applies to mesoform's quorum, but mesoform_quorum_endpoints selects an external etcd
            remove one of the two
        demo.ini:8:1: mesoform_heartbeat_ms applies to mesoform's quorum, but mesoform_quorum_endpoints selects an external etcd
            remove one of the two
        demo.ini:9:1: mesoform_quorum_cert_file is set without mesoform_quorum_key_file
            set both
        demo.ini:10:1: mesoform_quorum_prefix is "demo/"
            set it, for example, to /mesoform/production
        demo.ini:11:1: mesoform_quorum_insecure is "perhaps"
            set it to yes or no
        demo.ini:12:1: mesoform_quorum_ca_file is not set
            set it to the CA that signed etcd's certificates
        demo.ini:12:1: mesoform_quorum_endpoints contains "c:2379", which is not a https:// URL
            write, for example, https://10.0.0.1:2379,https://10.0.0.2:2379
        demo.ini:12:1: mesoform_quorum_endpoints contains "https://a" without a port (etcd's default is 2379)
            write, for example, https://10.0.0.1:2379,https://10.0.0.2:2379
        demo.ini:12:1: mesoform_quorum_endpoints is set, but the group [quorum] contains voters: a, b
            remove one of the two
        "#);
}

#[test]
fn insecure_etcd_needs_a_variable() {
    let with = |vars: &str| load(&format!("[masters]\na\n[all:vars]\n{vars}"));
    let plain = "mesoform_quorum_endpoints=http://127.0.0.1:2379\n";
    let error = with(plain).unwrap_err().to_string();
    assert!(error.contains("demo.ini:4:1: without TLS"), "{error}");
    assert!(error.contains("mesoform_quorum_insecure=yes"), "{error}");
    let accepted = with(&format!("{plain}mesoform_quorum_insecure=yes\n")).unwrap();
    assert!(accepted.etcd.unwrap().lacks_client_certificate());
    let without_client_certificate =
        "mesoform_quorum_endpoints=https://e:2379\nmesoform_quorum_ca_file=ca.crt\n";
    let error = with(without_client_certificate).unwrap_err().to_string();
    assert!(error.contains("cannot distinguish this cluster from other clients"), "{error}");
    let accepted =
        with(&format!("{without_client_certificate}mesoform_quorum_insecure=yes\n")).unwrap();
    assert!(accepted.etcd.unwrap().lacks_client_certificate());
    assert!(!with(TLS).unwrap().etcd.unwrap().lacks_client_certificate());
    let error = with(&format!("{plain}mesoform_quorum_ca_file=ca.crt\n")).unwrap_err().to_string();
    assert!(error.contains("the endpoints start with http://"), "{error}");
}

#[test]
fn etcd_variables_need_endpoints() {
    let error =
        load("[masters]\na\n[all:vars]\nmesoform_quorum_key_file=k\nmesoform_quorum_prefix=/a\n");
    insta::assert_snapshot!(error.unwrap_err(), @r"
        demo.ini:4:1: mesoform_quorum_key_file is set without mesoform_quorum_endpoints
            it applies to an external etcd only
        demo.ini:5:1: mesoform_quorum_prefix is set without mesoform_quorum_endpoints
            it applies to an external etcd only
        ");
}

/// A folder with the certificates of an etcd, for inventories that name them.
struct EtcdCertificates {
    dir: tempfile::TempDir,
    authority: Authority,
}

impl EtcdCertificates {
    fn new() -> Self {
        let certificates =
            Self { dir: tempfile::tempdir().unwrap(), authority: Authority::create("e").unwrap() };
        write_public(
            &certificates.path("ca.crt"),
            certificates.authority.certificate_pem().as_bytes(),
        )
        .unwrap();
        certificates.sign("demo");
        certificates
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn sign(&self, name: &str) {
        let request = KeyRequest::generate().unwrap();
        let chain =
            self.authority.sign(&request.csr_pem, &CertificateSpec::new(Role::Agent, "x")).unwrap();
        write_public(&self.path(&format!("{name}.crt")), chain.as_bytes()).unwrap();
        write_secret(&self.path(&format!("{name}.key")), request.key_pem.expose().as_bytes())
            .unwrap();
    }

    fn spec(&self, ca: &str, cert: &str, key: &str) -> ClusterSpec {
        let path = |name: &str| self.path(name).display().to_string();
        let text = format!(
            "[masters]\nm\n[schedulers]\ns\n[agents]\na\n[all:vars]\n\
             mesoform_quorum_endpoints=['https://e1:2379', 'https://e2:2379']\n\
             mesoform_quorum_ca_file={}\nmesoform_quorum_cert_file={}\n\
             mesoform_quorum_key_file={}\n",
            path(ca),
            path(cert),
            path(key)
        );
        load(&text).unwrap()
    }

    fn valid(&self) -> (ClusterSpec, EtcdFiles) {
        let spec = self.spec("ca.crt", "demo.crt", "demo.key");
        let files = spec.etcd.as_ref().unwrap().read_files().unwrap().unwrap();
        (spec, files)
    }

    /// The error for the files of `spec`, with `DIR` for the folder.
    fn error_message(&self, spec: &ClusterSpec) -> String {
        let error = spec.etcd.as_ref().unwrap().read_files().unwrap_err().to_string();
        error.replace(&self.dir.path().display().to_string(), "DIR")
    }
}

#[test]
fn unusable_files_are_reported_with_position() {
    let certificates = EtcdCertificates::new();
    let error = certificates.error_message(&certificates.spec("no-ca", "no-crt", "no-key"));
    insta::assert_snapshot!(error, @r"
    demo.ini:9:1: DIR/no-ca: cannot be read: No such file or directory (os error 2)
    demo.ini:10:1: DIR/no-crt: cannot be read: No such file or directory (os error 2)
    demo.ini:11:1: DIR/no-key: cannot be read: No such file or directory (os error 2)
    ");
    certificates.sign("other");
    let error = certificates.error_message(&certificates.spec("ca.crt", "demo.crt", "other.key"));
    assert!(error.starts_with("demo.ini:1") && error.contains("do not belong together"), "{error}");
    std::fs::write(certificates.path("odd"), "no certificate").unwrap();
    let error = certificates.error_message(&certificates.spec("odd", "demo.crt", "demo.key"));
    assert!(error.starts_with("demo.ini:9:1: ") && error.contains("no PEM certificate"), "{error}");
}

fn plan(spec: &ClusterSpec, files: Option<&EtcdFiles>, host: &str) -> Plan {
    let builder = PlanBuilder {
        spec,
        templates: &Templates::embedded().unwrap(),
        ca_pem: "-----CA-----\n",
        ca_fingerprint: "f1f2",
        credentials: Some("admin:00:11\n"),
        etcd: files,
        secrets_key: None,
    };
    let binary = BinaryRef { sha256: "ab".repeat(32), size: 1 };
    let plan = builder.host(spec.host(host).unwrap(), &binary).unwrap();
    plan.validate().unwrap();
    plan
}

fn file<'p>(plan: &'p Plan, name: &str) -> Option<&'p str> {
    plan.steps.iter().find_map(|step| match step {
        Step::File { path, content, .. } if path.ends_with(name) => Some(content.as_str()),
        _ => None,
    })
}

/// One line `path user mode` for each copy of the etcd client key in the plan.
fn keys(plan: &Plan) -> Vec<String> {
    let key = |step: &Step| match step {
        Step::Credential { path, ownership, name, .. } if name == "etcd-key" => {
            Some(format!("{} {} {:o}", path.display(), ownership.user, ownership.mode))
        }
        _ => None,
    };
    plan.steps.iter().filter_map(key).collect()
}

#[test]
fn etcd_key_is_per_service_and_not_in_plans() {
    let certificates = EtcdCertificates::new();
    let (spec, files) = certificates.valid();
    let (master, scheduler) = (plan(&spec, Some(&files), "m"), plan(&spec, Some(&files), "s"));
    assert_eq!(keys(&master), ["/etc/mesoform/pki/master-etcd.key mesoform-master 600"]);
    assert_eq!(keys(&scheduler), ["/etc/mesoform/pki/scheduler-etcd.key mesoform-scheduler 600"]);
    assert_eq!(file(&master, "pki/etcd-ca.crt"), Some(files.ca.as_str()));
    assert_eq!(file(&master, "etc/mesoform/etcd"), Some("/demo/mesoform/\n"));
    let settings: MasterSettings =
        parse(file(&master, "master.yml").unwrap(), Path::new("master.yml")).unwrap();
    assert_eq!(settings.quorum.endpoints, ["e1:2379", "e2:2379"]);
    let etcd = settings.quorum.etcd.unwrap();
    assert_eq!(etcd.prefix, "/demo");
    let client = etcd.tls.unwrap().client.unwrap();
    assert_eq!(client.key, Path::new("/etc/mesoform/pki/master-etcd.key"));
    let settings: SchedulerSettings =
        parse(file(&scheduler, "scheduler.yml").unwrap(), Path::new("scheduler.yml")).unwrap();
    assert_eq!(settings.quorum.endpoints.len(), 2);
    for plan in [&master, &scheduler] {
        let json = plan.to_json().unwrap();
        let (_, key) = files.client.as_ref().unwrap();
        let line = key.expose().lines().nth(1).unwrap();
        assert!(!json.contains(line) && !json.contains("PRIVATE"), "{json}");
        assert!(!json.contains("mesoform-quorum\"") && !json.contains("quorum.yml"), "{json}");
    }
    assert!(!format!("{files:?}").contains("PRIVATE"));
    // The master restarts if one of its TLS files for etcd changes.
    let inputs = master.steps.iter().find_map(|step| match step {
        Step::Unit { name, inputs, .. } if name == "mesoform-master.service" => Some(inputs),
        _ => None,
    });
    let named = |name: &str| inputs.unwrap().iter().any(|path| path.ends_with(name));
    assert!(named("etcd-ca.crt") && named("etcd.crt") && named("master-etcd.key"));
}

#[test]
fn agents_get_no_etcd_files() {
    let certificates = EtcdCertificates::new();
    let (spec, files) = certificates.valid();
    let json = plan(&spec, Some(&files), "a").to_json().unwrap();
    assert!(!json.contains("etcd"), "{json}");
}

#[test]
fn unneeded_etcd_files_are_removed() {
    let spec = load(
        "[masters]\nm\n[all:vars]\nmesoform_quorum_endpoints=http://e:2379\n\
         mesoform_quorum_insecure=yes\n",
    )
    .unwrap();
    let removed: Vec<String> = plan(&spec, None, "m")
        .steps
        .iter()
        .filter_map(|step| match step {
            Step::Absent { path, .. } => Some(path.display().to_string()),
            _ => None,
        })
        .collect();
    let pki = |name: &str| format!("/etc/mesoform/pki/{name}");
    for name in ["etcd-ca.crt", "etcd.crt", "master-etcd.key", "scheduler-etcd.key"] {
        assert!(removed.contains(&pki(name)), "{removed:?}");
    }
}
