use serde::Serialize;

/// A user to create.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct User {
    pub name: String,
    pub system: bool,
    pub homedir: String,
    pub no_create_home: bool,
    pub shell: String,
}

/// An item of `users`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum UserEntry {
    /// The word `default`, which stands for the image's default user. If `users` does not contain
    /// it, cloud-init does not create that user.
    Word(&'static str),
    Named(User),
}

impl UserEntry {
    pub const DEFAULT: Self = Self::Word("default");
}
