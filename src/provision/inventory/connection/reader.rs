use crate::diagnostics::Diagnostics;
use crate::var::{kind, shown};
use crate::{Host, InventoryErrorKind, InventoryErrors, Origin, Value, Var, Vars};
use mesoform_secret::Secret;
use std::time::Duration;

/// `ansible_connection`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Connection {
    #[default]
    Ssh,
    /// This machine, without SSH.
    Local,
}

/// Reads typed values from the variables of a host, and collects type errors.
pub(super) struct Reader<'a> {
    host: &'a Host,
    /// Values of variables that the host does not set.
    defaults: &'a Vars,
    diagnostics: Diagnostics,
}

/// A variable that is set.
struct Found<'a> {
    name: &'static str,
    var: &'a Var,
}

impl<'a> Reader<'a> {
    pub fn new(host: &'a Host, defaults: &'a Vars) -> Self {
        Self { host, defaults, diagnostics: Diagnostics::default() }
    }

    /// Returns all type errors.
    pub fn into_result(self) -> Result<(), InventoryErrors> {
        self.diagnostics.into_result().map(|_| ())
    }

    pub fn text(&mut self, names: &[&'static str]) -> Option<String> {
        self.read(names, "a string", |var| var.as_source_text().filter(|text| !text.is_empty()))
    }

    pub fn password(&mut self, names: &[&'static str]) -> Option<Secret> {
        self.text(names).map(Secret::new)
    }

    /// Returns the password, and the name and position of the variable that sets it.
    pub fn password_with_source(&mut self, names: &[&'static str]) -> Option<(Secret, String)> {
        let password = self.password(names)?;
        let Found { name, var } = self.find(names)?;
        Some((password, format!("{name} ({})", var.origin)))
    }

    pub fn boolean(&mut self, names: &[&'static str]) -> Option<bool> {
        self.read(names, "true or false", Var::as_bool)
    }

    pub fn port(&mut self, names: &[&'static str]) -> Option<u16> {
        let port = |var: &Var| u16::try_from(var.as_u64()?).ok().filter(|port| *port != 0);
        self.read(names, "a port from 1 to 65535", port)
    }

    pub fn count(&mut self, names: &[&'static str]) -> Option<u32> {
        self.read(names, "a whole number", |var| u32::try_from(var.as_u64()?).ok())
    }

    /// Accepts one second to one day. Other values are probably not in seconds.
    pub fn seconds(&mut self, names: &[&'static str]) -> Option<Duration> {
        let seconds = |var: &Var| var.as_u64().filter(|s| (1..=86_400).contains(s));
        self.read(names, "a number of seconds from 1 to 86400", seconds).map(Duration::from_secs)
    }

    pub fn connection(&mut self, names: &[&'static str]) -> Connection {
        let connection = |var: &Var| {
            let text = var.as_text()?;
            let prefixes = ["ansible.builtin.", "ansible.legacy."];
            let name =
                prefixes.iter().find_map(|prefix| text.strip_prefix(prefix)).unwrap_or(&text);
            match name {
                "ssh" | "smart" | "paramiko" | "paramiko_ssh" | "ansible.netcommon.libssh" => {
                    Some(Connection::Ssh)
                }
                "local" => Some(Connection::Local),
                _ => None,
            }
        };
        self.read(names, "ssh or local", connection).unwrap_or_default()
    }

    fn read<T>(
        &mut self,
        names: &[&'static str],
        wanted: &'static str,
        convert: impl Fn(&Var) -> Option<T>,
    ) -> Option<T> {
        let Found { name, var } = self.find(names)?;
        let value = convert(var);
        // An empty string is not an error: it unsets the setting and suppresses its default.
        if value.is_none() && var.value != Value::String(String::new()) {
            let found = describe_value(name, &var.value);
            let error_kind =
                InventoryErrorKind::BadVariable { name: name.to_owned(), wanted, found };
            self.report(var.origin.clone(), error_kind);
        }
        value
    }

    /// The last of `names` that the host sets, or else the last one with a default.
    fn find(&mut self, names: &[&'static str]) -> Option<Found<'a>> {
        let host = self.host;
        for name in names.iter().rev().copied() {
            let unrendered = host.unrendered.iter().find(|var| *var.name == *name);
            let (origin, cause) = match (unrendered, host.var(name)) {
                (Some(var), _) => (&var.origin, var.cause.clone()),
                (None, Some(var)) if var.is_template() => {
                    (&var.origin, "this command does not render templates".to_owned())
                }
                (None, Some(var)) if !var.value.is_null() => {
                    return Some(Found { name, var });
                }
                _ => continue,
            };
            let error_kind = InventoryErrorKind::Template { name: name.to_owned(), cause };
            self.report(origin.clone(), error_kind);
            return None;
        }
        let defaults = self.defaults;
        names.iter().rev().find_map(|name| {
            let var = defaults.get(*name)?;
            Some(Found { name, var })
        })
    }

    fn report(&mut self, origin: Origin, error_kind: InventoryErrorKind) {
        self.diagnostics.error(origin, error_kind);
    }
}

/// Describes a value in an error. For possible passwords, only the type is shown.
fn describe_value(name: &str, value: &Value) -> String {
    if name.contains("pass") { kind(value).to_owned() } else { shown(value) }
}
