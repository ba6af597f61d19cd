use crate::Origin;
use std::fmt;
use std::path::PathBuf;
use thiserror::Error;

/// Maximum number of errors that are shown, split evenly among the files with errors. A file that
/// exceeds its share is usually not an inventory.
const MAX_SHOWN_ERRORS: usize = 100;

/// All errors in an inventory; never empty.
#[derive(Debug, Error)]
pub struct InventoryErrors(pub Vec<InventoryError>);

impl fmt::Display for InventoryErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let by_file = || self.0.chunk_by(|a, b| a.origin.source == b.origin.source);
        let limit = (MAX_SHOWN_ERRORS / by_file().count().max(1)).max(1);
        let mut separator = "";
        for errors in by_file() {
            for error in errors.iter().take(limit) {
                write!(f, "{separator}{error}")?;
                separator = "\n";
            }
            if let Some(next) = errors.get(limit) {
                let file = Origin { line: None, column: None, ..next.origin.clone() };
                let more = match errors.len() - limit {
                    1 => "1 more error".to_owned(),
                    count => format!("{count} more errors"),
                };
                write!(f, "\n{file}: {more}; check whether this file is an inventory")?;
            }
        }
        Ok(())
    }
}

impl From<InventoryError> for InventoryErrors {
    fn from(error: InventoryError) -> Self {
        Self(vec![error])
    }
}

impl IntoIterator for InventoryErrors {
    type Item = InventoryError;
    type IntoIter = std::vec::IntoIter<InventoryError>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

/// An error and its position.
#[derive(Debug, Error)]
#[error("{origin}: {kind}")]
pub struct InventoryError {
    pub origin: Origin,
    pub kind: InventoryErrorKind,
}

/// What is wrong with an inventory, a variable or a pattern. Most messages end with a hint on how to fix it.
#[derive(Debug, Error)]
pub enum InventoryErrorKind {
    #[error(
        "the file does not exist; name an inventory file with -i, or a list of hosts with a \
         comma: -i 'host,'"
    )]
    Missing,
    #[error("cannot be read: {0}")]
    Read(std::io::Error),
    #[error("is not UTF-8; save it as UTF-8")]
    NotUtf8,
    #[error("is a binary file (it contains a NUL byte); check the path, or save the file as UTF-8")]
    Binary,
    #[error("Ansible's plugin '{plugin}' cannot read the hosts: {cause}")]
    Plugin { plugin: String, cause: String },
    #[error("vars plugins cannot run: {cause}")]
    VarsPlugins { cause: String },
    #[error("'{name}' must be {wanted}, not {found}")]
    PluginOption { name: String, wanted: &'static str, found: &'static str },
    #[error("this entry of keyed_groups has no key; add an expression, such as key: region")]
    NoKey,
    #[error("the expression cannot be evaluated: {cause}")]
    Expression { cause: String },
    #[error(
        "this is a script, but the file is not executable; run `chmod +x` on it if it prints an inventory"
    )]
    NotExecutable,
    #[error("the hosts cannot be read: {cause}")]
    Script { cause: String },
    #[error("the folder contains no inventory")]
    EmptyFolder,
    #[error(
        "this line starts a YAML file, but INI is expected; remove it, or rename the file to .yml if \
         it is YAML"
    )]
    YamlMarker,
    #[error(
        "'{text}' is not a valid section; write [group], [group:children] or [group:vars] without \
         spaces; only a # comment may follow"
    )]
    Section { text: String },
    #[error(
        "'{kind}' is not a section type; write [{group}], [{group}:children] or [{group}:vars]"
    )]
    SectionKind { group: String, kind: String },
    #[error("a quote is not closed; write a \\ before a literal quote")]
    OpenQuote,
    #[error(
        "the line ends with a \\, but a host cannot continue on the next line; write all its variables on \
         one line, or \\\\ for a literal backslash"
    )]
    OpenEscape,
    #[error(
        "'{word}' is not a variable; write key=value after the host name, without spaces around \
         the =, and each host on its own line"
    )]
    NoAssignment { word: String },
    #[error("'{line}' is not a variable; write key=value in a :vars section")]
    NoVariable { line: String },
    #[error("the name before the = is missing")]
    NoName,
    #[error("'{name}' is not a valid host name; {hint}")]
    HostName { name: String, hint: &'static str },
    #[error("the port {port} is not in the range 1 to 65535")]
    Port { port: String },
    #[error("the range in '{pattern}' is not valid: {cause}")]
    Range { pattern: String, cause: RangeError },
    #[error("'{line}' is not a valid group name; write one name per line in a :children section")]
    ChildName { line: String },
    #[error("[{parent}:children] contains the undeclared group '{child}'; {}",
        suggest(nearest.as_deref(), "declare it with [group]"))]
    UnknownChild { parent: String, child: String, nearest: Option<String> },
    #[error("[{group}:vars] belongs to an undeclared group; {}",
        suggest(nearest.as_deref(), "declare it with [group]"))]
    UnknownGroup { group: String, nearest: Option<String> },
    #[error("the groups form a cycle: {}; remove one of these :children lines", path.join(" > "))]
    Cycle { path: Vec<String> },
    #[error(
        "'{parent}' cannot be a parent of the group '{group}', which contains it; name another parent"
    )]
    ParentIsDescendant { group: String, parent: String },
    #[error("ansible_group_priority must be a whole number, not {found}")]
    Priority { found: String },
    #[error(
        "the host '{host}' has two addresses: {second} here and {first} at {first_origin}; use \
         different names for two machines, or remove one address"
    )]
    TwoAddresses { host: String, first: String, first_origin: Origin, second: String },
    #[error("is not valid YAML: {cause}")]
    Yaml { cause: String },
    #[error(
        "must contain groups, such as 'all:', not {found}; check whether this file is a playbook"
    )]
    NotGroups { found: &'static str },
    #[error("must contain variables as 'key: value', not {found}")]
    NotVariables { found: &'static str },
    #[error("the file with patterns does not exist; check the path after the @")]
    NoLimitFile,
    #[error("the file with variables does not exist; check the path after the @")]
    NoVarFile,
    #[error("is not valid TOML: {cause}")]
    Toml { cause: String },
    #[error("the name {name} is a number, a boolean or null in YAML; write '{name}' in quotes")]
    RetypedName { name: String },
    #[error("'{name}' must be a dictionary, not {found}; write 'key: value' lines below it")]
    WrongType { name: String, found: &'static str },
    #[error("'{key}' is not a part of the group '{group}', which can have hosts, vars and children; {}",
        suggest(nearest.as_deref(), "groups in a group belong below its children"))]
    GroupKey { group: String, key: String, nearest: Option<String> },
    #[error("is encrypted with Ansible Vault: {cause}")]
    Vault { cause: String },
    #[error("folders are nested more than {limit} levels deep; check for links that form a loop")]
    Nesting { limit: usize },
    #[error("'{text}' is not key=value; write -e key=value, -e '{{\"key\": 1}}' or -e @file")]
    ExtraVar { text: String },
    #[error("'{path}' looks like a file; write -e @{path}", path = path.display())]
    ExtraFile { path: PathBuf },
    #[error("the variable '{name}' must be {wanted}, not {found}")]
    BadVariable { name: String, wanted: &'static str, found: String },
    #[error("the template in the variable '{name}' cannot be rendered: {cause}")]
    Template { name: String, cause: String },
    #[error("the inventory has no host '{host}'; {}",
        suggest(nearest.as_deref(), "`mesoform inventory --graph` lists all hosts"))]
    UnknownHost { host: String, nearest: Option<String> },
    #[error(
        "the pattern '{pattern}' matches no host: in a pattern, [1:2] selects by position, from \
         0; write {}",
        shortened(hosts)
    )]
    RangeAsPattern { pattern: String, hosts: Vec<String> },
    #[error("the pattern '{pattern}' matches no host; {}",
        suggest(nearest.as_deref(), "`mesoform inventory --graph` lists all hosts and groups"))]
    NoMatch { pattern: String, nearest: Option<String> },
    #[error("the pattern '{pattern}' excludes all hosts")]
    NothingSelected { pattern: String },
    #[error("the pattern '{pattern}' is not valid: {cause}")]
    Pattern { pattern: String, cause: String },
}

impl InventoryErrorKind {
    /// Whether the list of hosts is complete despite this error.
    pub(crate) fn leaves_host_list_complete(&self) -> bool {
        matches!(
            self,
            Self::UnknownChild { .. }
                | Self::UnknownGroup { .. }
                | Self::TwoAddresses { .. }
                | Self::NoVariable { .. }
                | Self::Priority { .. }
        )
    }
}

/// What is wrong with a range such as `[01:12]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum RangeError {
    #[error("write [begin:end] or [begin:end:step]")]
    Syntax,
    #[error("the end is missing; write [begin:end]")]
    NoEnd,
    #[error("with leading zeros, begin and end must have the same length: [01:12]")]
    Width,
    #[error("begin and end must both be numbers or both be single letters")]
    Bounds,
    #[error("the first letter must not come after the last one (a-z come before A-Z)")]
    Backwards,
    #[error("the step must be a number of at least 1")]
    Step,
    #[error("the range has more than {0} hosts")]
    TooMany(usize),
}

/// The hosts as a value for `--limit`, shortened to one line.
fn shortened(hosts: &[String]) -> String {
    let shown = hosts.iter().take(8).cloned().collect::<Vec<_>>().join(",");
    if hosts.len() > 8 { format!("{shown},… (or @FILE with one host per line)") } else { shown }
}

fn suggest(nearest: Option<&str>, otherwise: &str) -> String {
    match nearest {
        Some(name) => format!("did you mean '{name}'?"),
        None => otherwise.to_owned(),
    }
}
