use super::package_manager::PackageActions;
use super::{DeferredStep, Distro, Family, Module};
use crate::fields::{Fields, text};
use crate::host::{HostReader, STATE_DIR};
use crate::yaml::Value;
use crate::{Action, CloudInitError, Command, FileAction, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_plan::{ChangeKind, ResourceKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Lists the trusted files in `/usr/share/ca-certificates`. A leading `!` deselects one.
const SELECTION: &str = "/etc/ca-certificates.conf";
/// The one file in which cloud-init 22.4 and older releases of mesoform keep all certificates of a document.
const OLD_NAME: &str = "cloud-init-ca-certs.crt";
const RED_HAT_DEFAULTS: &str = "/usr/share/pki/ca-trust-source/ca-bundle.trust.p11-kit";
/// Hooks, such as that for Java's key store, may be slow.
const TIMEOUT: Duration = Duration::from_secs(600);

struct CaCerts {
    /// Certificates in the PEM format.
    trusted: Vec<String>,
    removes_defaults: bool,
}

/// Where a distribution keeps its CAs.
struct TrustStore {
    /// The folder for the document's certificates.
    folder: &'static str,
    /// The folder of [`OLD_NAME`].
    old_folder: &'static str,
    /// Generates `bundle`.
    program: &'static str,
    bundle: &'static str,
}

pub fn read(fields: &mut Fields<'_>) -> Option<Box<dyn Module>> {
    let (new, old) = (fields.mapping("ca_certs"), fields.mapping("ca-certs"));
    if new.is_some() && old.is_some() {
        fields.invalid("ca-certs", "is an older name of ca_certs", "merge the two");
    }
    let mut fields = new.or(old)?;
    let removes_defaults =
        fields.flag("remove_defaults").or(fields.flag("remove-defaults")) == Some(true);
    let items = fields.node("trusted").map_or(&[][..], |node| match &node.value {
        Value::List(items) => items,
        _ => std::slice::from_ref(node),
    });
    let mut trusted = Vec::new();
    for (number, item) in items.iter().enumerate() {
        let location = fields.location_of(&format!("trusted[{number}]"));
        let Some(pem) = text(item, &location, fields.errors) else { continue };
        if pem.contains("PRIVATE KEY") {
            fields.errors.add(
                item.line,
                format!("{location} contains a private key"),
                "keep only the certificate",
            );
        } else if certificates(&pem).is_none() {
            let remedy =
                "write all its lines, from -----BEGIN CERTIFICATE-----, in a block (`- |`)";
            fields.errors.add(item.line, format!("{location} is not a PEM certificate"), remedy);
        }
        trusted.push(pem);
    }
    fields.finish();
    let has_effect = removes_defaults || !trusted.is_empty();
    has_effect.then(|| Box::new(CaCerts { trusted, removes_defaults }) as _)
}

/// Decodes the certificates. `None` if there is none, or if one is damaged, which would make the whole bundle unreadable.
fn certificates(pem: &str) -> Option<Vec<Vec<u8>>> {
    let decode = |block: &str| {
        let (body, _) = block.split_once("\n-----END CERTIFICATE-----")?;
        let der = STANDARD.decode(body.split_whitespace().collect::<String>()).ok()?;
        // An ASN.1 sequence, with its length in one or two bytes.
        let is_complete = match der.as_slice() {
            [0x30, 0x81, length, rest @ ..] => rest.len() == usize::from(*length),
            [0x30, 0x82, high, low, rest @ ..] => {
                rest.len() == usize::from(u16::from_be_bytes([*high, *low]))
            }
            _ => false,
        };
        is_complete.then_some(der)
    };
    let all: Option<Vec<_>> =
        pem.split("-----BEGIN CERTIFICATE-----").skip(1).map(decode).collect();
    all.filter(|all| !all.is_empty())
}

impl TrustStore {
    fn of(reader: &dyn HostReader, family: Family) -> Result<Self> {
        match family {
            Family::Debian | Family::Alpine => Ok(Self {
                folder: "/usr/local/share/ca-certificates",
                old_folder: "/usr/share/ca-certificates",
                program: "update-ca-certificates",
                bundle: "/etc/ssl/certs/ca-certificates.crt",
            }),
            Family::RedHat => Ok(Self {
                // `/usr` is read-only on systems such as Fedora CoreOS.
                folder: match reader.exists(Path::new("/run/ostree-booted")) {
                    true => "/etc/pki/ca-trust/source/anchors",
                    false => "/usr/share/pki/ca-trust-source/anchors",
                },
                old_folder: "/etc/pki/ca-trust/source/anchors",
                program: "update-ca-trust",
                bundle: "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
            }),
            Family::Other => Err(CloudInitError::host(
                "trust store",
                "its paths are unknown for this distribution",
                "add the certificates with write_files and runcmd",
            )),
        }
    }

    /// Numbers begin at 1.
    fn file(&self, number: usize) -> PathBuf {
        format!("{}/cloud-init-ca-cert-{number}.crt", self.folder).into()
    }

    fn old_file(&self) -> PathBuf {
        Path::new(self.old_folder).join(OLD_NAME)
    }
}

impl CaCerts {
    /// Writes one file for each item, in place of those of the earlier document. The CAs that cloud-init itself has
    /// written to such files stay trusted.
    fn files(&self, reader: &dyn HostReader, store: &TrustStore) -> Result<Vec<Action>> {
        let count_file = Path::new(STATE_DIR).join("ca-count");
        let own_count = reader
            .text(&count_file)?
            .and_then(|text| text.parse::<u16>().ok())
            .map_or(0, usize::from);
        let surplus = self.trusted.len() + 1..=own_count;
        let mut actions: Vec<_> =
            surplus.map(|number| Action::Remove(store.file(number))).collect();
        for from in (own_count + 1..=self.trusted.len()).map(|number| store.file(number)) {
            if reader.text(&from)?.is_some_and(|pem| !self.trusted.contains(&pem)) {
                actions.push(Action::Rename { to: from.with_extension("first-boot.crt"), from });
            }
        }
        actions
            .push(Action::StateFile(FileAction::new(count_file, self.trusted.len().to_string())));
        for (number, pem) in (1..).zip(&self.trusted) {
            actions.push(Action::File(FileAction::new(store.file(number), pem.as_str())));
        }
        actions.push(Action::Remove(store.old_file()));
        Ok(actions)
    }

    /// The new content of [`SELECTION`].
    fn selection(&self, present: &str) -> String {
        let line = |line: &str| {
            let is_selected = !line.is_empty() && !line.starts_with(['#', '!']);
            format!("{}{line}\n", if is_selected && self.removes_defaults { "!" } else { "" })
        };
        present.lines().filter(|line| line.trim_start_matches('!') != OLD_NAME).map(line).collect()
    }

    /// Generates the bundle. Does so even without changed files, unless the bundle is known to be right, since the
    /// program may have failed in the last run.
    fn update(
        &self,
        reader: &dyn HostReader,
        store: &TrustStore,
        family: Family,
    ) -> Result<Action> {
        // Without `--fresh`, a file with new content keeps the hash links of the old one.
        let is_replaced = family == Family::Debian
            && (reader.exists(&store.file(1)) || reader.exists(&store.old_file()));
        let args: &[&str] = if is_replaced { &["--fresh"] } else { &[] };
        let command = Command::new(ChangeKind::Update, ResourceKind::File, store.bundle);
        let command = command.program(store.program, args).with_timeout(TIMEOUT);
        let bundle = reader.text(Path::new(store.bundle))?.unwrap_or_default();
        let [wanted, present] =
            [self.trusted.join("\n"), bundle].map(|pem| certificates(&pem).unwrap_or_default());
        let is_current = wanted.iter().all(|certificate| present.contains(certificate))
            && (!self.removes_defaults || present.len() == wanted.len());
        Ok(Action::Run(if is_current { command.only_after_changes() } else { command }))
    }
}

impl Module for CaCerts {
    fn name(&self) -> &'static str {
        "ca_certs"
    }

    fn actions(&self, reader: &dyn HostReader) -> Result<Vec<Action>> {
        let store = TrustStore::of(reader, Distro::of(reader)?.family)?;
        let install =
            |packages: PackageActions| packages.provide(reader, store.program, "ca-certificates");
        Ok(PackageActions::of(reader).map(install).unwrap_or_default())
    }

    fn deferred_steps(&self) -> Vec<&dyn DeferredStep> {
        vec![self]
    }
}

/// Runs after the installation of the package, which creates [`SELECTION`].
impl DeferredStep for CaCerts {
    fn resource_name(&self) -> &str {
        "trust store"
    }

    fn actions(&self, reader: &dyn HostReader, _: bool) -> Result<Vec<Action>> {
        let family = Distro::of(reader)?.family;
        let store = TrustStore::of(reader, family)?;
        let mut actions = self.files(reader, &store)?;
        if family != Family::RedHat {
            let present = reader.text(Path::new(SELECTION))?.unwrap_or_default();
            actions.push(Action::File(FileAction::new(SELECTION, self.selection(&present))));
        } else if self.removes_defaults {
            actions.push(Action::Remove(RED_HAT_DEFAULTS.into()));
        }
        if self.removes_defaults && family == Family::Debian {
            // Otherwise an upgrade of the package selects its new CAs.
            let answer = "ca-certificates ca-certificates/trust_new_crts select no\n".to_owned();
            actions.push(Action::Run(
                Command::after_changes("debconf-set-selections", &["-"]).with_input(answer),
            ));
        }
        actions.push(self.update(reader, &store, family)?);
        Ok(actions)
    }
}
