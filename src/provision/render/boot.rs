use crate::{
    Directory, Engine, File, JoinTicket, Link, MissingParts, RenderContext, RenderError, User,
    hostname,
};
use mesoform_plan::paths::{BINARY_LINK, FETCH_UNIT, JOIN_FILE, JOIN_UNIT};
use mesoform_plan::{
    ContainerEngine, EngineFile, HostState, JoinConfig, Ownership, Packages, Plan, Registries,
    Step, engine_settings, has_placeholder, unit_file,
};
use serde::Serialize;
use std::borrow::Cow;
use std::path::{Path, PathBuf};

/// The configuration that a new machine needs at its first boot, in the order of the steps in its [`Plan`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BootConfig {
    pub cluster: String,
    /// Name in the inventory.
    pub host: String,
    /// Host name of the machine, if it should be set.
    pub hostname: Option<String>,
    pub users: Vec<User>,
    pub directories: Vec<Directory>,
    pub files: Vec<File>,
    pub links: Vec<Link>,
    /// Enabled units, in the order of their dependencies.
    pub units: Vec<String>,
    /// The container engine to install.
    pub engine: Option<Engine>,
    /// Replaces the file with the same path if the image already contains Docker.
    pub preinstalled_docker_settings: Option<File>,
    /// Unit that downloads the binary at the first boot and removes itself afterwards.
    pub fetch: Option<String>,
    /// Unit that joins the cluster at the first boot and removes itself afterwards.
    pub join: Option<String>,
    pub missing_parts: MissingParts,
}

const DOCKER_TMPFILES: &str = "/etc/tmpfiles.d/mesoform-docker.conf";
pub(crate) const HOSTNAME_FILE: &str = "/etc/hostname";

/// Prefix of mesoform's units. Only units with this prefix wait for the units that download the
/// binary and join the cluster.
const UNIT_PREFIX: &str = "mesoform-";

impl BootConfig {
    /// Groups the steps of `plan` by kind, and adds units that fetch what a document (the user
    /// data) cannot contain. Removals are ignored, since the machine is new.
    ///
    /// # Errors
    /// A template cannot be rendered.
    pub fn of(plan: &Plan, context: &RenderContext) -> Result<Self, RenderError> {
        let mut boot = Self::empty(plan);
        let mut binary = None;
        for step in plan.steps.iter().cloned() {
            match step {
                Step::User { name, home } => boot.users.push(User { name, home }),
                Step::Directory { path, ownership } => {
                    boot.directories.push(Directory { path, ownership });
                }
                Step::File { path, ownership, content } => {
                    boot.files.push(File { path, ownership, content });
                }
                Step::Link { path, target } => boot.links.push(Link { path, target }),
                Step::Binary { path, sha256, size } => {
                    binary = Some(Binary { path, sha256, size });
                }
                Step::Unit { name, enabled: true, .. } => boot.units.push(name),
                Step::EngineSettings { registries } => {
                    boot.add_engine_settings(&registries, context);
                }
                Step::Packages { names, unless } => {
                    boot.engine = Some(Engine::of(&boot.cluster, &names, &unless, context)?);
                }
                // The container engine's unit is already part of [`Engine`].
                Step::Engine { .. } => {}
                Step::Certificate { .. } => boot.missing_parts.certificates += 1,
                Step::Credential { .. } => boot.missing_parts.credentials += 1,
                Step::Unit { enabled: false, .. }
                | Step::UnitAbsent { .. }
                | Step::Absent { .. }
                | Step::UserAbsent { .. }
                | Step::Versions { .. } => {}
            }
        }
        boot.read_hostname_file();
        if let Some(binary) = binary {
            boot.add_fetch_unit(&binary, context)?;
        }
        // Joining needs the binary.
        if let Some(join) = context.join.filter(|_| boot.fetch.is_some()) {
            boot.add_join_unit(plan, join, context)?;
        }
        Ok(boot)
    }

    fn empty(plan: &Plan) -> Self {
        Self {
            cluster: plan.cluster.clone(),
            host: plan.host.clone(),
            hostname: hostname(&plan.host).filter(|name| !has_placeholder(name)),
            users: Vec::new(),
            directories: Vec::new(),
            files: Vec::new(),
            links: Vec::new(),
            units: Vec::new(),
            engine: None,
            preinstalled_docker_settings: None,
            fetch: None,
            join: None,
            missing_parts: MissingParts::default(),
        }
    }

    /// If the operator provides `/etc/hostname`, takes the host name from that file, and removes
    /// the file from `files`. Each format already sets the host name, and Ignition refuses two
    /// entries for one file.
    fn read_hostname_file(&mut self) {
        let is_hostname =
            |file: &File| file.path == Path::new(HOSTNAME_FILE) && !has_placeholder(&file.content);
        let Some(index) = self.files.iter().position(is_hostname) else { return };
        let content = self.files.remove(index).content;
        let is_name = |line: &&str| !line.is_empty() && !line.starts_with('#');
        if let Some(name) = content.lines().map(str::trim).find(is_name) {
            self.hostname = Some(name.to_owned());
        }
    }

    /// Adds the initial settings file of the container engine.
    fn add_engine_settings(&mut self, registries: &Registries, context: &RenderContext) {
        let packages = Packages { manager: Some(context.package_manager), ..Packages::default() };
        let new_host = HostState { packages, ..HostState::default() };
        // Cannot fail for a new machine without existing settings.
        let Ok(Some(EngineFile { path, content: Some(content) })) =
            engine_settings(registries, &new_host)
        else {
            return;
        };
        // If the operator provides this file, it already contains the registries.
        if self.files.iter().any(|file| file.path == path) {
            return;
        }
        let mut folders = ContainerEngine::parent_folders(&path);
        folders.retain(|path| !self.directories.iter().any(|known| known.path == *path));
        let folder = |path| Directory { path, ownership: Ownership::root(0o755) };
        self.directories.extend(folders.into_iter().map(folder));
        let file =
            |content| File { path: path.clone(), ownership: Ownership::root(0o644), content };
        if ContainerEngine::expected(&new_host) == ContainerEngine::Docker {
            self.preinstalled_docker_settings = registries.add_to("{}\n").ok().map(file);
        }
        self.files.push(file(content));
    }

    /// Our settings for a Docker that the host installs, and for one of its image.
    pub(crate) fn docker_settings(&self) -> Option<(&File, &File)> {
        let for_existing = self.preinstalled_docker_settings.as_ref()?;
        Some((self.files.iter().find(|file| file.path == for_existing.path)?, for_existing))
    }

    /// Gives Docker only the registries, as `up` does with an existing engine. Fedora CoreOS may start it with
    /// `--live-restore`, and Docker refuses a setting that is both a flag and in its file.
    pub(crate) fn with_preinstalled_engine(&self) -> Cow<'_, Self> {
        let Some(settings) = &self.preinstalled_docker_settings else { return Cow::Borrowed(self) };
        let mut boot = self.clone();
        if let Some(file) = boot.files.iter_mut().find(|file| file.path == settings.path) {
            // systemd-tmpfiles writes the file only if the image has none.
            let text =
                settings.content.replace('\\', "\\\\").replace('\n', "\\n").replace('%', "%%");
            let content = format!("f {} 0644 root root - {text}\n", settings.path.display());
            *file = File { path: DOCKER_TMPFILES.into(), content, ..settings.clone() };
        }
        Cow::Owned(boot)
    }

    /// Adds a unit that downloads the binary before mesoform's units start, since the user data
    /// cannot contain the binary.
    fn add_fetch_unit(
        &mut self,
        binary: &Binary,
        context: &RenderContext,
    ) -> Result<(), RenderError> {
        let Some(url) = context.artifact_url else {
            self.missing_parts.binaries += 1;
            return Ok(());
        };
        let variables = FetchContext {
            cluster: &self.cluster,
            binary,
            folder: parent(&binary.path),
            versions: parent(parent(&binary.path)),
            url,
            units: self.mesoform_units(),
            program: BINARY_LINK,
            unit_file: unit_file(FETCH_UNIT),
        };
        let content = context.templates.render(&format!("units/{FETCH_UNIT}"), variables)?;
        let path = unit_file(FETCH_UNIT);
        self.files.push(File { path, ownership: Ownership::root(0o644), content });
        self.fetch = Some(FETCH_UNIT.to_owned());
        Ok(())
    }

    /// Adds a unit that gets certificates, credentials and settings from the cluster before other units
    /// start.
    fn add_join_unit(
        &mut self,
        plan: &Plan,
        join: &JoinTicket,
        context: &RenderContext,
    ) -> Result<(), RenderError> {
        let units = self.mesoform_units();
        let (program, unit_file) = (BINARY_LINK, unit_file(JOIN_UNIT));
        let variables =
            JoinContext { cluster: &self.cluster, units, file: JOIN_FILE, program, unit_file };
        let content = context.templates.render(&format!("units/{JOIN_UNIT}"), &variables)?;
        let unit = File { path: variables.unit_file, ownership: Ownership::root(0o644), content };
        let (token, endpoints) = (join.token.clone(), join.endpoints.clone());
        let config = JoinConfig::new(plan, join.servers_send_settings, token, endpoints);
        // Leave out the settings files that the servers send when the host joins.
        self.files.retain(|file| !config.missing_settings.contains(&file.path));
        let (ownership, content) = (Ownership::root(0o600), config.to_json()?);
        self.files.push(File { path: JOIN_FILE.into(), ownership, content });
        self.files.push(unit);
        self.join = Some(JOIN_UNIT.to_owned());
        (self.missing_parts.certificates, self.missing_parts.credentials) = (0, 0);
        Ok(())
    }

    /// Mesoform's units, which need the binary, keys and certificates. The operator's units do not
    /// wait: the download may need their mounts or network connections.
    fn mesoform_units(&self) -> Vec<String> {
        self.units.iter().filter(|unit| unit.starts_with(UNIT_PREFIX)).cloned().collect()
    }

    /// All enabled units, starting with the one that downloads the binary.
    pub(crate) fn enabled(&self) -> impl Iterator<Item = &str> {
        self.fetch.iter().chain(&self.join).chain(&self.units).map(String::as_str)
    }
}

fn parent(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}

#[derive(Serialize)]
struct Binary {
    path: PathBuf,
    sha256: String,
    size: u64,
}

/// Variables for the template of the unit that downloads the binary.
#[derive(Serialize)]
struct FetchContext<'a> {
    cluster: &'a str,
    binary: &'a Binary,
    /// Folder of this version.
    folder: &'a Path,
    /// Folder of all versions.
    versions: &'a Path,
    url: &'a str,
    /// Units that wait for the download.
    units: Vec<String>,
    /// Link to the binary.
    program: &'a str,
    unit_file: PathBuf,
}

/// Variables for the template of the unit that joins the cluster.
#[derive(Serialize)]
struct JoinContext<'a> {
    cluster: &'a str,
    /// Units that wait until the host has joined.
    units: Vec<String>,
    /// Input of `mesoform join`.
    file: &'a str,
    program: &'a str,
    unit_file: PathBuf,
}
