//! Reads Ansible inventories: hosts, groups, variables and patterns.
//!
//! ```text
//! LoadOptions ──format──▶ Draft ──reconcile, merge──▶ Inventory ──render_templates──▶ hosts, select, connection
//! ```
//!
//! Tasks of playbooks change an inventory with [`Inventory::add_host`] and [`Inventory::add_to_group`].
//!
//! Inventories have the same meaning as in Ansible; the tests compare the results with the output
//! of `ansible-inventory`.
//! Intended differences:
//! - Mistakes are errors with position, cause and remedy, and all are reported together. Ansible
//!   prints warnings and continues.
//! - A host with two different addresses in one file is an error. In Ansible, the last address wins.
//! - The variables on the line of a host apply to this host, also if a group has the same name. Ansible
//!   applies them to the group.
//! - Each variable keeps its [`Origin`], so that errors can show its position.

mod additions;
mod address;
mod ansible_settings;
mod closest_name;
mod connection;
mod constructed;
mod decryption;
mod diagnostics;
mod draft;
mod error;
mod extra_vars;
mod format;
mod group;
mod group_data;
mod group_tree;
mod hash_behaviour;
mod host;
mod host_pattern;
mod host_vars;
mod ini;
mod inventory;
pub mod key_value;
mod literal;
mod load;
mod merge;
mod node;
mod notice;
mod origin;
mod output;
mod pattern;
mod range;
mod reconcile;
mod script;
mod source;
mod templates;
mod toml;
mod user_path;
mod var;
mod var_files;
mod vars_plugins;
pub mod vault;
mod yaml;

pub use additions::Addition;
pub use address::name_and_port;
pub use ansible_settings::{
    AnsibleSettings, FactCaching, PasswordSource, PlaybookSettings, PluginSettings,
};
pub use closest_name::closest_name;
pub use connection::{
    Become, BecomeVariables, Connection, ConnectionVars, login_variables, strip_collection_prefix,
};
pub use constructed::{Expression, ExpressionEngine, ExpressionError, RunExpressions};
pub use decryption::literal as decrypted_value;
pub use error::{InventoryError, InventoryErrorKind, InventoryErrors, RangeError};
pub use extra_vars::ExtraVars;
pub use group::Group;
pub use hash_behaviour::merged_value;
pub use host::{Host, short_name};
pub use inventory::Inventory;
pub use literal::stored as python_literal;
pub use load::{LoadOptions, LoadResult};
pub use notice::{Notice, NoticeKind};
pub use origin::{Origin, OriginSource};
pub use pattern::{
    JOINED_GROUP, LOCALHOST, Selection, asks_for_group_of, inline_pattern_files, matches_glob,
    names_joined_agents,
};
pub use source::{Source, decode_text};
pub use templates::TemplateEngine;
pub use user_path::expand_env_vars;
pub use var::{UNSAFE, Var, Vars};
pub use var_files::VarsPlugins;
pub use vault::VaultPasswords;
pub use yaml::{document as yaml_document, read_tag};

pub use serde_json::Value;
