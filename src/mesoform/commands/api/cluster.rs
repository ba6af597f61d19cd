//! Finds the schedulers of the cluster that the options select.

use super::access::Access;
use super::tunnel::Tunnel;
use super::url::SchedulerUrl;
use crate::cli::{ApiOptions, InventoryOptions};
use crate::commands::confirm::confirm_beside_input;
use crate::commands::spec::{Scope, SpecBuilder};
use crate::commands::{find_cluster, local};
use crate::exit::CommandError;
use anyhow::bail;
use axum::http::HeaderValue;
use mesoform_cluster::{
    ClusterSpec, HostPaths, OperatorDir, RunError, RunEvent, RunObserver, Service, resolve,
};
use mesoform_settings::{SchedulerSettings, load};
use mesoform_transport::shell_word;
use std::io::Write as _;
use std::path::{Path, PathBuf};

pub struct Cluster {
    /// The name or the URL, for messages.
    pub name: String,
    /// The options that select the cluster, each after a space.
    pub options: String,
    /// Never empty.
    pub schedulers: Vec<Scheduler>,
    pub access: Access,
    /// What to do if no scheduler answers.
    pub remedy: String,
    /// The folder of `mesoform_secrets`.
    pub secrets: Option<PathBuf>,
    /// The folder with the keys of the cluster, if an inventory chose it.
    pub state_folder: Option<PathBuf>,
    /// The inventories that were read to find it.
    pub inventories: Vec<String>,
}

pub struct Scheduler {
    /// The name of its host, for messages.
    pub name: String,
    pub address: String,
    pub port: u16,
    /// The value of the header `Host`.
    pub authority: HeaderValue,
    pub tunnel: Option<Tunnel>,
}

impl Scheduler {
    fn new(name: &str, address: &str, port: u16) -> anyhow::Result<Self> {
        let host = if address.contains(':') { format!("[{address}]") } else { address.to_owned() };
        let authority = HeaderValue::from_str(&format!("{host}:{port}"))?;
        let (name, address) = (name.to_owned(), address.to_owned());
        Ok(Self { name, address, port, authority, tunnel: None })
    }
}

/// Remarks about the inventory belong to `up` and `status`.
struct Silent;

impl RunObserver for Silent {
    fn on_event(&self, _event: RunEvent) {}
}

pub async fn find(options: &ApiOptions) -> anyhow::Result<Cluster> {
    let mut hosts = options.hosts();
    // An empty `MESOFORM_URL` counts as none.
    if options.url.iter().any(|url| !url.is_empty()) {
        return at_urls(options, hosts).await;
    }
    if find_cluster::is_local(&mut hosts, options.data_dir.as_deref())? {
        return on_this_machine(options);
    }
    let spec = Scope::of(&hosts, &Silent).await?.spec;
    let mut schedulers = Vec::new();
    for host in spec.hosts_with(Service::Scheduler) {
        let scheduler = Scheduler::new(&host.name, &host.address, spec.options.ports.scheduler)?;
        schedulers
            .push(Scheduler { tunnel: Some(Tunnel::new(host.connection.clone())), ..scheduler });
    }
    if schedulers.is_empty() {
        bail!("no host of the inventory runs a scheduler");
    }
    let selection = as_options(options);
    Ok(Cluster {
        name: format!("{:?}", spec.name),
        schedulers,
        access: Access::stored(&spec, options)?,
        secrets: spec.secrets.map(|folder| folder.path),
        state_folder: Some(spec.state_dir),
        remedy: format!("`mesoform status{}` shows the state of the hosts", hosts.for_messages()),
        options: selection,
        inventories: hosts.inventory,
    })
}

/// Asks before a change of the cluster on this machine, in a folder with the inventory of another one.
pub async fn confirm_local(doubt: &str) -> anyhow::Result<()> {
    if let Some(is_confirmed) = confirm_beside_input(doubt.to_owned()).await {
        anyhow::ensure!(is_confirmed, "not confirmed; nothing was changed");
        return Ok(());
    }
    for file in find_cluster::inventories() {
        let spec = SpecBuilder::load(&[file.to_owned()], &[], &Silent)
            .ok()
            .and_then(|it| resolve(&it.inventory).ok());
        if spec.is_some_and(|it| {
            it.options.safeguards == Some(true) && OperatorDir::exists(&it.state_dir)
        }) {
            let dir = shell_word(local::data_dir(None)?.display());
            bail!(CommandError::Usage(format!(
                "nothing was changed, since there are two clusters; choose one with `-i {file}`, or that on this machine with `--data-dir {dir}`"
            )));
        }
    }
    Ok(())
}

/// Whether the URLs name the cluster that a command would also find without them, and its operator's keys are here.
pub async fn is_cluster_of_folder(options: &ApiOptions) -> bool {
    let Ok(urls) =
        options.url.iter().map(|url| SchedulerUrl::parse(url)).collect::<Result<Vec<_>, _>>()
    else {
        return false;
    };
    if options.inventory.is_empty() && find_cluster::running_local_cluster().is_some() {
        return on_this_machine(options).is_ok_and(|local| {
            urls.iter().all(|url| {
                url.is_loopback() && local.schedulers.iter().any(|it| it.port == url.port)
            })
        });
    }
    let spec = spec_in_folder(options.hosts()).await.ok().flatten();
    spec.is_some_and(|spec| {
        is_own_cluster(&spec, &urls, options) && spec.state_dir.join("operator.key").exists()
    })
}

fn on_this_machine(options: &ApiOptions) -> anyhow::Result<Cluster> {
    let data_dir = local::data_dir(options.data_dir.as_deref())?;
    let settings = HostPaths::under(&data_dir).etc.join("scheduler.yml");
    if !settings.exists() {
        bail!(CommandError::Usage(
            "there is no cluster: no hosts.ini in this folder, and none on this machine; \
             `mesoform up` starts one here, -i names an inventory, and --url a scheduler"
                .to_owned()
        ));
    }
    if !local::is_running(&data_dir) {
        bail!(RunError::Unreachable(format!(
            "the cluster of this machine is not running; `mesoform up` starts it again with the \
             data in {}",
            data_dir.display()
        )));
    }
    let settings = load::<SchedulerSettings>(&settings)?;
    let port = settings.http.listen.port();
    let selection = as_options(options);
    Ok(Cluster {
        name: "\"local\"".to_owned(),
        schedulers: vec![Scheduler::new("localhost", "127.0.0.1", port)?],
        // A token in the environment is that of another cluster: this one needs none.
        access: Access::anonymous(),
        secrets: Some(settings.secrets),
        state_folder: None,
        inventories: Vec::new(),
        remedy: format!("`mesoform status{selection}` shows its state"),
        options: selection,
    })
}

async fn at_urls(options: &ApiOptions, hosts: InventoryOptions) -> anyhow::Result<Cluster> {
    let urls = options.url.iter().filter(|url| !url.is_empty());
    let urls = urls.map(|url| SchedulerUrl::parse(url)).collect::<Result<Vec<_>, _>>()?;
    let uses_tls = urls.iter().all(|url| url.uses_tls);
    let mut inventories = hosts.inventory.clone();
    if inventories.is_empty() && !options.extra_vars.is_empty() {
        inventories.extend(find_cluster::inventories().into_iter().map(str::to_owned));
    }
    let spec = match spec_in_folder(hosts).await {
        Err(error) if uses_tls => return Err(error),
        found => found.ok().flatten(),
    };
    let state_folder = spec.as_ref().map(|spec| spec.state_dir.clone());
    // Neither of two variables beats the other.
    let are_both_variables = !options.inventory.is_empty()
        && std::env::var("MESOFORM_URL").is_ok_and(|it| it == options.url.join(","));
    let is_other = |spec: &ClusterSpec| {
        spec.options.safeguards == Some(true)
            && OperatorDir::exists(&spec.state_dir)
            && !is_own_cluster(spec, &urls, options)
    };
    if are_both_variables && spec.as_ref().is_some_and(is_other) {
        bail!(CommandError::Usage(
            "MESOFORM_URL and MESOFORM_INVENTORY name different clusters; unset one of them, or choose with -i".into()
        ));
    }
    let secrets = spec.as_ref().and_then(|spec| Some(spec.secrets.as_ref()?.path.clone()));
    let access = if uses_tls {
        match spec.filter(|spec| is_own_cluster(spec, &urls, options)) {
            Some(spec) => Access::stored(&spec, options)?,
            None => Access::explicit(options)?,
        }
    } else if urls.iter().any(|url| url.uses_tls) {
        bail!(CommandError::Usage("--url: use either http or https for all schedulers".into()));
    } else {
        let access = Access::plain(options)?;
        if access.authorization.is_some() && !urls.iter().all(SchedulerUrl::is_loopback) {
            let warning = "warning: the token is sent without encryption; use https in --url";
            let _ = writeln!(std::io::stderr(), "{warning}");
        }
        access
    };
    let schedulers = urls.iter().map(|url| Scheduler::new(&url.host, &url.host, url.port));
    Ok(Cluster {
        name: options.url.join(","),
        options: as_options(options),
        schedulers: schedulers.collect::<anyhow::Result<_>>()?,
        access,
        secrets,
        state_folder,
        inventories,
        remedy: "check --url; with -i instead, mesoform also connects through SSH".to_owned(),
    })
}

async fn spec_in_folder(mut hosts: InventoryOptions) -> anyhow::Result<Option<ClusterSpec>> {
    let is_named = !hosts.inventory.is_empty();
    if !is_named {
        let [file] = find_cluster::inventories()[..] else { return Ok(None) };
        hosts.inventory.push(file.to_owned());
    }
    match Scope::of(&hosts, &Silent).await {
        Ok(scope) => Ok(Some(scope.spec)),
        Err(error) if is_named => Err(error),
        Err(_) => Ok(None),
    }
}

/// Whether the stored CA and credentials of `spec` are meant for `urls`. They are for its own hosts, and for ports that
/// the operator has forwarded to this machine.
fn is_own_cluster(spec: &ClusterSpec, urls: &[SchedulerUrl], options: &ApiOptions) -> bool {
    let is_own = |url: &SchedulerUrl| {
        let mut names = spec.hosts.iter().flat_map(|h| [&h.name, &h.hostname, &h.address]);
        url.is_loopback() || names.any(|name| name.eq_ignore_ascii_case(&url.host))
    };
    let content = |path: &Path| std::fs::read(path).ok();
    let Some(ca) = content(&spec.state_dir.join("ca.crt")) else { return false };
    let has_same_ca = options.ca_file.as_deref().is_none_or(|file| content(file) == Some(ca));
    has_same_ca && urls.iter().all(is_own)
}

fn as_options(options: &ApiOptions) -> String {
    let urls = options.url.iter().filter(|url| !url.is_empty());
    let mut text = options.hosts().for_messages();
    text.extend(urls.map(|url| format!(" --url {}", shell_word(url))));
    let paths = [
        ("data-dir", &options.data_dir),
        ("ca-file", &options.ca_file),
        ("token-file", &options.token_file),
    ];
    for (name, path) in paths {
        text.extend(path.iter().map(|path| format!(" --{name} {}", shell_word(path.display()))));
    }
    text
}
