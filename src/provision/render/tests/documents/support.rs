//! Builds test clusters from inventories, renders their documents (user data), and finds the
//! programs that check documents.

use mesoform_cluster::{BinaryRef, ClusterSpec, HostSpec, PlanBuilder, resolve};
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_plan::{Plan, Secret, sha256_hex};
use mesoform_render::{BootConfig, Compressor, Dialect, JoinTicket, RenderContext, document};
use mesoform_template::Templates;
use std::path::{Path, PathBuf};

pub const ALL_FORMATS: [Dialect; 3] = [Dialect::CloudConfig, Dialect::Coreos, Dialect::Ignition];
/// The lowest limit that a provider has for a document, in bytes.
pub const LOWEST_LIMIT: usize = 16 * 1024;

/// A certificate of realistic size.
const CA: &str = "\
-----BEGIN CERTIFICATE-----
MIIBdTCCARugAwIBAgIQAAAAAAAAAAAAAAAAAAAAAAAKBggqhkjOPQQDAjAZMRcw
FQYDVQQDDA5tZXNvZm9ybSBob3N0czAeFw0yNjAxMDEwMDAwMDBaFw0zNjAxMDEw
MDAwMDBaMBkxFzAVBgNVBAMMDm1lc29mb3JtIGhvc3RzMFkwEwYHKoZIzj0CAQYI
KoZIzj0DAQcDQgAEabcdefghijklmnopqrstuvwxyz0123456789ABCDEFGHIJKLMN
OPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz01NFMEMwDgYDVR0PAQH/BAQDAgEG
MB0GA1UdDgQWBBQzAAAAAAAAAAAAAAAAAAAAAAAAADASBgNVHRMBAf8ECDAGAQH/
AgEBMAoGCCqGSM49BAMCA0gAMEUCIQCnothingnothingnothingnothingnothingno
thingAIgbutlettersbutlettersbutlettersbutlettersbutlettersb0=
-----END CERTIFICATE-----
";

pub const ONE_HOST: &str = "[masters]\nm1 ansible_host=10.0.0.1\n[agents]\nm1\n";
/// Two architectures, one host with only an agent, and names with a domain.
pub const THREE_MASTERS: &str = "\
[masters]
m1.example.org ansible_host=10.0.0.1
m2.example.org ansible_host=10.0.0.2
m3.example.org ansible_host=10.0.0.3 mesoform_arch=arm64
[agents]
m1.example.org
m[2:3].example.org
a1 ansible_host=192.0.2.9 mesoform_arch=aarch64 mesoform_attributes=rack:a;zone:b
[all:vars]
mesoform_artifact_url=https://downloads.example.org/{version}/{arch}
";
pub const FIVE_MASTERS: &str = "\
[masters]
m1 ansible_host=10.0.0.1
m2 ansible_host=10.0.0.2
m3 ansible_host=10.0.0.3
m4 ansible_host=10.0.0.4
m5 ansible_host=10.0.0.5
[agents]
m[1:5]
[all:vars]
mesoform_artifact_url=http://10.0.0.100:8000/
";

/// Additions of an operator: a file with its own user, a unit that the quorum needs, and cloud-init
/// modules.
pub const EXTRA_FILES_AND_UNITS: &str = "\
[masters]
m1 ansible_host=10.0.0.1
[all:vars]
mesoform_artifact_url=http://10.0.0.100:8000/
mesoform_extra_files=[{'path': '/etc/app.conf', 'content': 'a: 1\\n', 'owner': 'app', 'mode': '0600'}]
mesoform_extra_units={'disk.service': '[Service]\\nType=oneshot\\nRemainAfterExit=yes\\nExecStart=/bin/sh -c :\\n[Install]\\nWantedBy=multi-user.target\\n'}
mesoform_unit_needs={'quorum': ['disk.service']}
mesoform_extra_cloud_config={'users': ['default', {'name': 'app', 'system': True}], 'packages': ['jq'], 'ntp': {'enabled': True}}
";

/// Agents with container engines on two distributions.
pub const CONTAINER_ENGINES: &str = "\
[masters]
m1 ansible_host=10.0.0.1
[agents]
a1 ansible_host=10.0.0.2
a2 ansible_host=10.0.0.3 mesoform_package_manager=dnf
[agents:vars]
mesoform_docker=yes
mesoform_docker_registries=10.0.0.100:5000
";

pub struct Cluster {
    pub spec: ClusterSpec,
    templates: Templates,
    compressor: Compressor,
    join: Option<JoinTicket>,
}

impl Cluster {
    /// A cluster whose hosts join on their own, with a token of realistic size and randomness.
    pub fn joining(inventory: &str, servers_send_settings: bool) -> Self {
        let token = sha256_hex("token");
        let token = (0..8).map(|n| sha256_hex(format!("{token}{n}"))).collect::<String>();
        let join = JoinTicket {
            token: Secret::new(format!("mesoform-join-1.{token}")),
            endpoints: vec!["https://10.0.0.100:8000".into()],
            servers_send_settings,
        };
        Self { join: Some(join), ..Self::of(inventory) }
    }

    pub fn of(inventory: &str) -> Self {
        let extra = ExtraVars::parse::<&str>(&[]).unwrap();
        let inventory = Inventory::parse(inventory, Path::new("demo.ini"), &extra).unwrap();
        let spec = resolve(&inventory).unwrap();
        Self {
            spec,
            templates: Templates::embedded().unwrap(),
            compressor: Compressor::default(),
            join: None,
        }
    }

    pub fn plan(&self, host: &HostSpec) -> Plan {
        let builder = PlanBuilder {
            spec: &self.spec,
            templates: &self.templates,
            ca_pem: CA,
            ca_fingerprint: &"f1".repeat(32),
            credentials: Some("admin:00:11\n"),
            etcd: None,
            secrets_key: None,
        };
        builder.host(host, &binary(host)).unwrap()
    }

    fn with<T>(&self, host: &HostSpec, make: impl FnOnce(&BootConfig, &RenderContext) -> T) -> T {
        let url = self.spec.options.artifact_url.as_ref();
        let url = url.map(|url| url.at(&host.arch, &binary(host).sha256));
        let context = RenderContext {
            templates: &self.templates,
            compressor: &self.compressor,
            artifact_url: url.as_deref(),
            join: self.join.as_ref(),
            address: host.address.parse().ok(),
            package_manager: host.package_manager,
            extra_cloud_config: host.extra_cloud_config.as_ref(),
        };
        make(&BootConfig::of(&self.plan(host), &context).unwrap(), &context)
    }

    pub fn boot_config(&self, host: &HostSpec) -> BootConfig {
        self.with(host, |boot, _| boot.clone())
    }

    /// The document of the host `name`.
    pub fn document(&self, dialect: Dialect, name: &str, limit: Option<usize>) -> String {
        let host = self.spec.host(name).unwrap();
        self.with(host, |boot, context| document(dialect, boot, context, limit).unwrap())
    }

    /// All documents in one format, with and without the limit.
    pub fn documents(&self, dialect: Dialect) -> Vec<String> {
        let names = self.spec.hosts.iter().map(|host| host.name.as_str());
        let with_and_without_limit =
            |name| [Some(LOWEST_LIMIT), None].map(|limit| self.document(dialect, name, limit));
        names.flat_map(with_and_without_limit).collect()
    }
}

/// A binary for each architecture.
fn binary(host: &HostSpec) -> BinaryRef {
    let sha256 = if host.arch == "aarch64" { "aa" } else { "86" };
    BinaryRef { sha256: sha256.repeat(32), size: 1 }
}

/// The command of the unit, after systemd's substitutions.
pub fn script(unit: &str) -> String {
    let begin = unit.split("ExecStart=/bin/sh -c '").nth(1).unwrap();
    let script = begin.split('\'').next().unwrap();
    let without_escaped_dollars = script.replace("$$", "");
    assert!(!without_escaped_dollars.contains('$'), "systemd would replace a variable: {script}");
    script.replace("\\\n", " ").replace("%%", "%").replace("$$", "$")
}

/// Folder with cloud-init and Ignition.
pub fn programs() -> Option<PathBuf> {
    Some(mesoform_skip::installed_by("boot.sh")?.join("bin"))
}
