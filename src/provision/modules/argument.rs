/// The type to which an argument's value is converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ArgumentKind {
    Text,
    Flag,
    Integer,
    Number,
    /// A list. A string is split at commas.
    List,
    Map,
    /// A path, in which `~` and `$NAME` are expanded.
    Path,
    /// A value that is passed to the module unconverted, such as a file mode.
    Any,
}

/// An argument of a module: `Argument::path("path").aliases(&["dest", "name"]).required()`.
#[derive(Debug, Clone, Copy)]
pub struct Argument {
    pub name: &'static str,
    pub aliases: &'static [&'static str],
    pub kind: ArgumentKind,
    pub is_required: bool,
    /// Whether `name` is a prefix that matches several arguments: `HEADER_` matches `HEADER_Accept`.
    pub is_prefix: bool,
    /// Whether `null` is passed to the module as a value. If not, `null` counts as unset.
    pub is_nullable: bool,
    /// The module accepts the argument, but does not do what Ansible's would. Tasks that set it get a warning.
    pub is_ignored: bool,
    /// The default value. For flags, `yes` means true.
    pub default: Option<&'static str>,
    /// The allowed values. If empty, any value is allowed.
    pub choices: &'static [&'static str],
}

impl Argument {
    pub const fn new(name: &'static str, kind: ArgumentKind) -> Self {
        Self {
            name,
            aliases: &[],
            kind,
            is_required: false,
            is_prefix: false,
            is_nullable: false,
            is_ignored: false,
            default: None,
            choices: &[],
        }
    }

    pub const fn text(name: &'static str) -> Self {
        Self::new(name, ArgumentKind::Text)
    }

    pub const fn flag(name: &'static str) -> Self {
        Self::new(name, ArgumentKind::Flag)
    }

    pub const fn integer(name: &'static str) -> Self {
        Self::new(name, ArgumentKind::Integer)
    }

    pub const fn list(name: &'static str) -> Self {
        Self::new(name, ArgumentKind::List)
    }

    pub const fn path(name: &'static str) -> Self {
        Self::new(name, ArgumentKind::Path)
    }

    pub const fn any(name: &'static str) -> Self {
        Self::new(name, ArgumentKind::Any)
    }

    pub const fn map(name: &'static str) -> Self {
        Self::new(name, ArgumentKind::Map)
    }

    #[must_use]
    pub const fn aliases(self, aliases: &'static [&'static str]) -> Self {
        Self { aliases, ..self }
    }

    #[must_use]
    pub const fn required(self) -> Self {
        Self { is_required: true, ..self }
    }

    #[must_use]
    pub const fn prefix(self) -> Self {
        Self { is_prefix: true, ..self }
    }

    #[must_use]
    pub const fn ignored(self) -> Self {
        Self { is_ignored: true, ..self }
    }

    #[must_use]
    pub const fn nullable(self) -> Self {
        Self { is_nullable: true, ..self }
    }

    #[must_use]
    pub const fn default(self, default: &'static str) -> Self {
        Self { default: Some(default), ..self }
    }

    #[must_use]
    pub const fn one_of(self, choices: &'static [&'static str]) -> Self {
        Self { choices, ..self }
    }

    pub fn has_name(&self, name: &str) -> bool {
        self.name == name
            || self.aliases.contains(&name)
            || (self.is_prefix && name.starts_with(self.name))
    }
}

/// The argument `encoding` of modules that only read UTF-8. For other encodings, Ansible's module runs.
pub const ENCODING: Argument =
    Argument::text("encoding").one_of(&["utf-8", "UTF-8", "utf8", "UTF8"]);

/// Owner, group, mode and similar arguments of all modules that write files.
pub const FILE_ATTRIBUTES: &[Argument] = &[
    Argument::text("owner"),
    Argument::text("group"),
    Argument::any("mode"),
    Argument::text("attributes").aliases(&["attr"]),
    Argument::text("selevel"),
    Argument::text("serole"),
    Argument::text("setype"),
    Argument::text("seuser"),
    Argument::flag("unsafe_writes"),
];
