//! Opens the connections that tasks need.

use crate::cli::PlayArgs;
use crate::commands::spec::login::Passwords;
use crate::render;
use mesoform_artifact::ExplicitBinaries;
use mesoform_cluster::{
    ClusterSpec, FoundBinaries, HostConnection, OperatorDir, Run, RunEvent, RunObserver,
    RunOptions, connect_hosts, resolve_login,
};
use mesoform_inventory::{Inventory, JOINED_GROUP};
use mesoform_playbook::render_inventory;
use mesoform_playbook::run::Target;
use mesoform_transport::ignored_ssh_arguments;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use tokio::runtime::Handle;

/// Hosts that ask for a connection within this time of each other are connected as a group: they are locked in order,
/// and pass the binary on to each other.
const GROUP_INTERVAL: Duration = Duration::from_millis(10);

type Connected = Result<HostConnection, String>;

pub struct Connector {
    inventory: Inventory,
    /// The inventory with rendered templates. A run without remote hosts does not need it.
    rendered: OnceLock<Inventory>,
    /// The host keys of the machines of cloud providers, by host.
    host_keys: BTreeMap<String, Vec<String>>,
    passwords: Passwords,
    options: RunOptions,
    binaries: ExplicitBinaries,
    found_binaries: Mutex<FoundBinaries>,
    /// All connections use the same run id, so that a new one can take over the lock of a host.
    run_id: OnceLock<String>,
    /// The hosts of the next group.
    waiting: Mutex<Vec<(ClusterSpec, Sender<Connected>)>>,
    notices: Arc<NoticePrinter>,
    pub runtime: Handle,
}

impl Connector {
    /// Also names the SSH options of the inventory, `ansible.cfg` and the command line that have no effect.
    pub async fn new(
        args: &PlayArgs,
        inventory: Inventory,
        host_keys: BTreeMap<String, Vec<String>>,
    ) -> anyhow::Result<Self> {
        let notices = Arc::new(NoticePrinter::default());
        let logins = inventory.hosts().filter_map(|host| inventory.connection_of(host).ok());
        let texts =
            logins.flat_map(|vars| [vars.ssh_args, vars.ssh_common_args, vars.ssh_extra_args]);
        for text in texts.flatten().collect::<BTreeSet<String>>() {
            let arguments = mesoform_modules::split_words(&text).unwrap_or_default();
            ignored_ssh_arguments(&arguments)
                .into_iter()
                .for_each(|message| notices.print(message));
        }
        let forks = args.forks.unwrap_or(32).into();
        Ok(Self {
            inventory,
            rendered: OnceLock::new(),
            host_keys,
            passwords: super::passwords(args)?,
            options: RunOptions { check: args.check, forks, ..RunOptions::default() },
            binaries: args.binary.load().await?,
            found_binaries: Mutex::default(),
            run_id: OnceLock::new(),
            waiting: Mutex::default(),
            notices,
            runtime: Handle::current(),
        })
    }

    /// The user who logs in, if the command line or `ansible.cfg` names one.
    pub fn login(&self, host: &str) -> Option<String> {
        let host = self.inventory.host_with_login(host, &Default::default());
        self.inventory.connection_of(&host).ok()?.user
    }

    /// An agent that has joined by itself may belong to a thief of the token.
    pub fn may_get_passwords(&self, host: &str) -> bool {
        self.inventory.host(host).is_none_or(|host| !host.in_group(JOINED_GROUP))
    }

    pub fn connect(&self, target: &Target) -> Connected {
        let (spec, (sender, connected)) = (self.spec_of(target)?, channel());
        let mut waiting = lock(&self.waiting);
        waiting.push((spec, sender));
        let is_first = waiting.len() == 1;
        drop(waiting);
        if is_first {
            let (specs, senders): (Vec<_>, Vec<_>) = self.wait_for_group().into_iter().unzip();
            match self.connect_group(specs) {
                Ok(all) => senders.iter().zip(all).for_each(|(sender, one)| drop(sender.send(one))),
                Err(cause) => {
                    senders.iter().for_each(|sender| drop(sender.send(Err(cause.clone()))))
                }
            }
        }
        connected.recv().map_err(|_| "there is no connection to this host")?
    }

    /// Describes the target as a cluster of one host.
    fn spec_of(&self, target: &Target) -> Result<ClusterSpec, String> {
        let inventory = self.rendered.get_or_init(|| {
            let mut inventory = self.inventory.clone();
            render_inventory(&mut inventory);
            inventory
        });
        let host = inventory.host_with_login(&target.host, &target.vars);
        let mut spec = resolve_login(inventory, &host).map_err(|errors| errors.to_string())?;
        let address = inventory.connection(&target.host).ok().map(|vars| vars.address);
        for options in spec.hosts.iter_mut().map(|host| &mut host.connection) {
            options.password = options.password.take().or_else(|| self.passwords.login.clone());
            options.sudo_password =
                options.sudo_password.take().or_else(|| self.passwords.root.clone());
            if !self.may_get_passwords(&target.host) {
                (options.password, options.sudo_password) = (None, None);
            }
            // Another address is another machine.
            let keys = self.host_keys.get(&target.host).filter(|_| options.address == address);
            options.host_keys = keys.cloned().unwrap_or_default();
        }
        Ok(spec)
    }

    fn wait_for_group(&self) -> Vec<(ClusterSpec, Sender<Connected>)> {
        let mut count = 1;
        loop {
            std::thread::sleep(GROUP_INTERVAL);
            let mut waiting = lock(&self.waiting);
            if std::mem::replace(&mut count, waiting.len()) == waiting.len() {
                // All operators lock the same host first.
                waiting.sort_by_cached_key(|(spec, _)| {
                    spec.hosts.first().map(|host| host.name.clone())
                });
                return std::mem::take(&mut *waiting);
            }
        }
    }

    fn connect_group(&self, specs: Vec<ClusterSpec>) -> Result<Vec<Connected>, String> {
        let merged = specs.into_iter().reduce(|mut all, spec| {
            all.hosts.extend(spec.hosts);
            all
        });
        let Some(spec) = merged else { return Ok(Vec::new()) };
        let operator_dir = OperatorDir::read(&spec.state_dir, &spec.name);
        let operator_dir = operator_dir.map_err(|error| error.to_string())?;
        let run =
            Run::new(spec, operator_dir, self.options.clone(), Arc::clone(&self.notices) as _);
        let id = self.run_id.get_or_init(|| run.id().to_owned());
        let mut run = run.with_id(id).with_binaries(self.binaries.clone());
        run.artifacts = lock(&self.found_binaries).clone();
        let connections = self.runtime.block_on(connect_hosts(&mut run));
        *lock(&self.found_binaries) = run.artifacts;
        Ok(connections.into_iter().map(|one| one.map_err(|error| error.to_string())).collect())
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Prints each notice once, such as a new host key. Other connection events are dropped in favour of the task output.
#[derive(Default)]
struct NoticePrinter(Mutex<BTreeSet<String>>);

impl NoticePrinter {
    fn print(&self, message: String) {
        let line = format!("[WARNING]: {}", render::printable(&message));
        if lock(&self.0).insert(message) {
            drop(writeln!(std::io::stderr().lock(), "{line}"));
        }
    }
}

impl RunObserver for NoticePrinter {
    fn on_event(&self, event: RunEvent) {
        if let RunEvent::Notice { message } = event {
            self.print(message);
        }
    }
}
