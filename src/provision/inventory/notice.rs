use crate::Origin;
use std::fmt;

/// A possible mistake that is not an error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub origin: Origin,
    pub kind: NoticeKind,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoticeKind {
    /// An inventory that Ansible's configuration names does not exist.
    MissingInventory,
    EmptyRange {
        pattern: String,
    },
    PortIgnored {
        host: String,
        port: u16,
        first: Origin,
    },
    HostLikeGroup {
        name: String,
    },
    /// The value may be a password, so the message does not contain it.
    CutByComment {
        name: String,
    },
    /// In `:vars` sections, a comment after a string becomes part of the value.
    CommentInValue {
        name: String,
    },
    /// YAML's implicit typing has changed the value, for example `010` to 8.
    RetypedValue {
        name: String,
        source_text: String,
        value: String,
    },
    /// YAML uses only the last value of a key.
    DuplicateKey {
        key: String,
        first: Origin,
    },
    /// A file with variables that no vault password decrypts.
    UndecryptableFile {
        /// The group or host that has the file, such as `group_vars/web`.
        owner: String,
        cause: String,
    },
    /// A `constructed` inventory has an unknown option.
    UnknownPluginOption {
        name: String,
        nearest: Option<String>,
    },
    /// An expression of a `constructed` inventory failed for a host.
    FailedExpression {
        host: String,
        cause: String,
    },
    /// Ansible's configuration disables host key checking.
    HostKeysNotChecked,
    /// Ansible's `enable_plugins` omits these default plugins.
    OmittedPlugins {
        names: String,
    },
    /// Probably a misspelt name. Ansible accepts any name, so it is not an error.
    UnknownConnectionVariable {
        name: String,
        nearest: String,
    },
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.origin)?;
        match &self.kind {
            NoticeKind::MissingInventory => write!(
                f,
                "this inventory of Ansible's configuration is ignored, since it does not exist"
            ),
            NoticeKind::EmptyRange { pattern } => {
                write!(f, "'{pattern}' contains no host, since the range ends before it begins")
            }
            NoticeKind::PortIgnored { host, port, first } => write!(
                f,
                "the port {port} of '{host}' is ignored, since only the first line of a host can \
                 set it ({first}); set ansible_port there"
            ),
            NoticeKind::HostLikeGroup { name } => {
                write!(
                    f,
                    "'{name}' is both a host and a group; Ansible applies the variables on the host's line \
                     to the whole group, mesoform only to the host"
                )
            }
            NoticeKind::CutByComment { name } => write!(
                f,
                "the # in the value of {name} starts a comment, so the rest of the line is \
                 ignored; write {name}='…' if the # belongs to the value, and a blank before the # \
                 if not"
            ),
            NoticeKind::CommentInValue { name } => write!(
                f,
                "the value of {name} contains the # and the text after it; write a comment on its own \
                 line"
            ),
            NoticeKind::RetypedValue { name, source_text, value } => write!(
                f,
                "in {name}, YAML reads {source_text} as {value}; write '{source_text}' in quotes to keep it"
            ),
            NoticeKind::DuplicateKey { key, first } => write!(
                f,
                "the key '{key}' is in the same dictionary at {first}, and only the last one counts; \
                 merge the two, or remove one"
            ),
            NoticeKind::UndecryptableFile { cause, .. } => write!(
                f,
                "the variables in this file are missing, since it is encrypted with Ansible Vault: \
                 {cause}"
            ),
            NoticeKind::UnknownPluginOption { name, nearest: Some(nearest) } => {
                write!(f, "the option '{name}' has no effect; did you mean {nearest}?")
            }
            NoticeKind::UnknownPluginOption { name, nearest: None } => {
                write!(f, "the option '{name}' has no effect")
            }
            NoticeKind::FailedExpression { host, cause } => {
                write!(f, "this expression has no effect on {host}, since it fails: {cause}")
            }
            NoticeKind::HostKeysNotChecked => write!(
                f,
                "this setting switches off the check of host keys; set \
                 mesoform_host_key_checking=accept-new in the inventory to check them"
            ),
            NoticeKind::OmittedPlugins { names } => write!(
                f,
                "this setting has no effect: mesoform also reads inventories of the plugins that it omits \
                 ({names})"
            ),
            NoticeKind::UnknownConnectionVariable { name, nearest } => {
                write!(f, "mesoform ignores {name}; did you mean {nearest}?")
            }
        }
    }
}
