//! The parts of an Ignition 3.3.0 configuration that documents use
//! (https://coreos.github.io/ignition/configuration-v3_3/). The crate `ignition-config` defines all parts of all
//! versions and takes long to compile, so only the tests use it, to read the documents.

use serde::Serialize;

pub const VERSION: &str = "3.3.0";

#[derive(Serialize)]
pub struct Config {
    pub ignition: Ignition,
    pub passwd: Option<Passwd>,
    pub storage: Storage,
    pub systemd: Systemd,
}

#[derive(Serialize)]
pub struct Ignition {
    pub version: &'static str,
}

#[derive(Serialize)]
pub struct Passwd {
    pub groups: Vec<Group>,
    pub users: Vec<User>,
}

#[derive(Serialize)]
pub struct Group {
    pub name: String,
    pub system: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct User {
    pub home_dir: String,
    pub name: String,
    pub no_create_home: bool,
    pub primary_group: String,
    pub shell: &'static str,
    pub system: bool,
}

#[derive(Serialize)]
pub struct Storage {
    pub directories: Option<Vec<Directory>>,
    pub files: Option<Vec<File>>,
    pub links: Option<Vec<Link>>,
}

/// The user or the group of a file.
#[derive(Serialize)]
pub struct Owner {
    pub name: String,
}

#[derive(Serialize)]
pub struct Directory {
    pub group: Option<Owner>,
    pub mode: u32,
    pub path: String,
    pub user: Option<Owner>,
}

#[derive(Serialize)]
pub struct File {
    pub contents: Resource,
    pub group: Option<Owner>,
    pub mode: u32,
    pub overwrite: bool,
    pub path: String,
    pub user: Option<Owner>,
}

#[derive(Serialize)]
pub struct Resource {
    pub compression: Option<&'static str>,
    /// A URL.
    pub source: String,
}

#[derive(Serialize)]
pub struct Link {
    pub overwrite: bool,
    pub path: String,
    pub target: String,
}

#[derive(Serialize)]
pub struct Systemd {
    pub units: Option<Vec<Unit>>,
}

#[derive(Serialize)]
pub struct Unit {
    pub contents: Option<String>,
    pub enabled: Option<bool>,
    pub name: String,
}
