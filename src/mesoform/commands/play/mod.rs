//! `mesoform play`: Ansible's playbooks, without Python on the hosts.

mod abandoned;
pub(super) mod ad_hoc;
mod connector;
mod grouped_output;
mod host;
mod host_process;
mod interrupt;
mod joined;
mod journal;
mod list;
mod log_file;
pub mod prompt;
mod sessions;
mod text_output;
mod transfers;
mod yaml_result;

use crate::cli::{DialectChoice, OutputFormat, PlayArgs, PlayCommandArgs, PlaybookArgs};
use crate::commands::spec::load::{load_as_written, load_rendered, vault_passwords};
use crate::commands::spec::login::{self, Passwords};
use crate::commands::spec::machines::Machines;
use crate::exit::Exit;
use crate::render::{self, Style};
use anyhow::{Context as _, bail};
use connector::Connector;
use grouped_output::GroupedOutput;
pub use host::serve;
use log_file::LogFile;
use mesoform_api::agents::JoinedAgent;
use mesoform_inventory::{
    AnsibleSettings, BecomeVariables, ExtraVars, Host, Inventory, JOINED_GROUP, LoadOptions,
    PasswordSource, inline_pattern_files,
};
use mesoform_playbook::run::{
    self as playbook_run, BecomeOptions, Event, Observer, Outcome, RunOptions,
};
use mesoform_playbook::{
    Dialect, Gathering, Playbook, Python, Tags, VarsPrompt, load, run_expressions,
};
use mesoform_provider::counted_hosts;
use serde_json::{Map, Value, json};
use sessions::HostSessions;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use text_output::TextOutput;

pub async fn run(args: PlayCommandArgs) -> anyhow::Result<Exit> {
    let PlayCommandArgs { playbook: files, play: args } = args;
    // The name of a playbook in a collection is no file.
    let folder =
        files.playbooks.first().filter(|file| file.exists()).and_then(|file| file.parent());
    let mut setup = Setup::new(&args, &files, folder)?;
    let playbook = load(&files.playbooks, &setup.options.load)?;
    print_warnings(&args, &setup, &playbook);
    if files.syntax_check {
        // As in Ansible, the `--list-…` options are ignored with `--syntax-check`.
        let titles: String = files.playbooks.iter().map(|path| list::title(path)).collect();
        render::print_result(&titles)?;
        return Ok(Exit::Success);
    }
    setup.find_joined_agents(&args, &playbook).await?;
    let options = &setup.options;
    if runs_no_tasks(&args, &files) {
        let inventory = setup.whole_inventory()?;
        let text = list::text(&files, args.list_hosts, &playbook, &inventory, options);
        render::print_result(&text.map_err(anyhow::Error::msg)?)?;
        return Ok(Exit::Success);
    }
    if files.step && !prompt::has_terminal() {
        bail!("--step asks before each task, and there is no terminal");
    }
    let printer = Printer::new(&args, options);
    setup.run(&args, playbook, printer).await
}

/// The inventory and the options of a run.
struct Setup {
    load_options: LoadOptions,
    /// Without `joined_agents`.
    inventory: Inventory,
    joined_agents: Vec<JoinedAgent>,
    options: RunOptions,
    is_ad_hoc: bool,
}

impl Setup {
    /// `folder` has further `group_vars` and `host_vars`.
    fn new(args: &PlayArgs, files: &PlaybookArgs, folder: Option<&Path>) -> anyhow::Result<Self> {
        let load_options = inventory_options(args, folder)?;
        let mut inventory = match load_options.sources.is_empty() {
            // The variables beside the playbook also apply to localhost.
            true => load_options.load("").map_err(|(errors, _)| errors)?,
            false => load_as_written(&load_options)?.map_err(|(errors, _)| errors)?,
        };
        inventory.decrypt_values();
        inventory.read_localhost_vars()?;
        let options = options(args, files, &inventory, &load_options)?;
        let is_ad_hoc = files.playbooks.is_empty();
        Ok(Self { load_options, inventory, joined_agents: Vec::new(), options, is_ad_hoc })
    }

    async fn find_joined_agents(
        &mut self,
        args: &PlayArgs,
        playbook: &Playbook,
    ) -> anyhow::Result<()> {
        if !joined::may_exist(&self.inventory) {
            return Ok(());
        }
        if joined::are_named(playbook, &self.inventory, &self.options) {
            self.joined_agents = joined::find(args, &self.load_options).await?;
        } else {
            super::find_cluster::note(&format!(
                "this run leaves out the agents that have joined by themselves; `--limit all,{JOINED_GROUP}` includes them"
            ));
        }
        if let Some(pattern) = &self.options.limit {
            self.whole_inventory()?.select_for_play(pattern)?;
        }
        Ok(())
    }

    fn whole_inventory(&self) -> anyhow::Result<Cow<'_, Inventory>> {
        if self.joined_agents.is_empty() {
            return Ok(Cow::Borrowed(&self.inventory));
        }
        let lines =
            counted_hosts(&self.inventory)? + &joined::lines(&self.inventory, &self.joined_agents);
        Ok(Cow::Owned(load_with_lines(&self.load_options, &lines)?))
    }

    async fn run(
        self,
        args: &PlayArgs,
        playbook: Playbook,
        printer: Printer,
    ) -> anyhow::Result<Exit> {
        let Self { load_options, mut inventory, joined_agents, mut options, is_ad_hoc } = self;
        let (machines, mut additional_lines) = find_machines(&inventory, &load_options).await?;
        additional_lines += &joined::lines(&inventory, &joined_agents);
        if machines.is_some() || !joined_agents.is_empty() {
            inventory = load_with_lines(&load_options, &additional_lines)?;
        }
        playbook_run::prepare_plugins(&playbook, &mut inventory, &load_options, &options)
            .map_err(anyhow::Error::msg)?;
        options.inventory = Some((load_options, additional_lines));
        playbook_run::check_patterns(&playbook, &inventory, &options)
            .map_err(anyhow::Error::msg)?;
        // Each host has a thread with its own heap. With huge pages, these would take more than twice the memory.
        #[cfg(target_os = "linux")]
        let _ = nix::sys::prctl::set_thp_disable(true);
        let mut host_keys = machines.map(|machines| machines.host_keys()).unwrap_or_default();
        host_keys.extend(
            joined_agents.into_iter().map(|agent| (agent.host, Vec::from_iter(agent.host_key))),
        );
        let connector = Connector::new(args, inventory.clone(), host_keys).await?;
        let mut sessions = HostSessions::new(connector, args.check);
        sessions.is_ad_hoc = is_ad_hoc;
        interrupt::watch(args.output.output == OutputFormat::Json)?;
        let outputs = Arc::new(Outputs { printer, log: LogFile::open(&options).map(Mutex::new) });
        let observer = Arc::clone(&outputs);
        let work = move || {
            let outcome = playbook_run::run(&playbook, inventory, &options, &sessions, &*observer);
            (outcome, sessions.close())
        };
        let (outcome, flush_errors) =
            tokio::task::spawn_blocking(work).await.context("the run panicked")?;
        interrupt::stop_if_signalled();
        outputs.log.iter().for_each(|log| lock(log).finish(&outcome));
        let exit = outputs.printer.finish(&outcome)?;
        match flush_errors.is_empty() {
            true => Ok(exit),
            false => Err(mesoform_cluster::RunError::Failed(flush_errors.join("\n")).into()),
        }
    }
}

fn load_with_lines(options: &LoadOptions, lines: &str) -> anyhow::Result<Inventory> {
    let mut inventory = options.load(lines).map_err(|(errors, _)| errors)?;
    inventory.decrypt_values();
    inventory.read_localhost_vars()?;
    Ok(inventory)
}

/// Finds the hosts that are machines of cloud providers. Also returns the lines that the inventory lacks: the hosts of
/// `mesoform_count`, and the addresses of the machines.
async fn find_machines(
    inventory: &Inventory,
    load_options: &LoadOptions,
) -> anyhow::Result<(Option<Machines>, String)> {
    let lines = counted_hosts(inventory)?;
    if !Machines::may_exist(inventory) {
        return Ok((None, lines));
    }
    let rendered = load_rendered(load_options, &lines).map_err(|(errors, _)| errors)?;
    let machines = Machines::find(&rendered).await?;
    let addresses = machines.as_ref().map(|machines| machines.inventory_lines(&rendered));
    Ok((machines, lines + &addresses.unwrap_or_default()))
}

/// The inventory of the command line or of Ansible's configuration, with the variables beside the
/// playbook.
fn inventory_options(args: &PlayArgs, folder: Option<&Path>) -> anyhow::Result<LoadOptions> {
    let mut settings = AnsibleSettings::from_environment();
    if !settings.playbook.errors.is_empty() {
        bail!("{}", settings.playbook.errors.join("\n"));
    }
    let mut typed_passwords = Vec::new();
    if args.ask_vault_password {
        typed_passwords.push(ask_password("--ask-vault-password", "Vault password: ")?);
    }
    let ids = args.vault_id.iter().map(PathBuf::from).chain(args.vault_password_file.clone());
    // As in Ansible, the configured vault passwords are used in addition to those of the options.
    let ids = ids.chain(settings.vault_ids.clone());
    let vault = vault_passwords(ids.collect(), typed_passwords);
    let timeout = args.timeout.map(|seconds| seconds.to_string());
    for (variable, value, option) in [
        ("ansible_user", &args.user, "--user"),
        ("ansible_ssh_common_args", &args.ssh_common_args, "--ssh-common-args"),
        ("ansible_ssh_extra_args", &args.ssh_extra_args, "--ssh-extra-args"),
        ("ansible_timeout", &timeout, "--timeout"),
    ] {
        if let Some(value) = value {
            settings.set(variable, value, option);
        }
    }
    if let Some(key) = &args.private_key {
        settings.set("ansible_private_key_file", &key.display().to_string(), "--private-key");
    }
    // As in Ansible, a configured inventory can be missing: a playbook for this machine may create it.
    let has_configured_sources = args.inventory.is_empty();
    let sources = match has_configured_sources {
        true => settings.inventory.clone(),
        false => args.inventory.clone(),
    };
    let playbook_dir = folder.map(|folder| Path::new(".").join(folder));
    let extra = ExtraVars::parse_for_playbooks(&args.extra_vars, &vault)?;
    Ok(LoadOptions {
        sources,
        has_configured_sources,
        is_for_playbooks: true,
        extra,
        playbook_dir,
        settings,
        vault,
        run_expressions: Some(run_expressions),
    })
}

fn options(
    args: &PlayArgs,
    files: &PlaybookArgs,
    inventory: &Inventory,
    load_options: &LoadOptions,
) -> anyhow::Result<RunOptions> {
    args.connection.as_deref().map_or(Ok(()), check_connection)?;
    let extra_vars: Map<String, Value> = load_options
        .extra
        .iter()
        .map(|(name, var)| (name.to_owned(), var.stored().clone()))
        .collect();
    let limit = args.limit.as_deref().map(inline_pattern_files).transpose()?;
    // Check before the run that the pattern matches a host. It may also name agents that are found later.
    if let Some(pattern) = &limit
        && !joined::may_exist(inventory)
    {
        inventory.select_for_play(pattern)?;
    }
    let password = match runs_no_tasks(args, files) {
        // As in Ansible, `-K` does not prompt if no task runs.
        true => None,
        false => passwords(args)?.root,
    };
    let for_playbooks = &load_options.settings.playbook;
    let number = |name| for_playbooks.explicit(name).and_then(Value::as_u64);
    // As in Ansible, the tags of the options are added to the configured ones.
    let with_configured = |name, tags: &[String]| {
        let list = for_playbooks.explicit(name).and_then(Value::as_array).into_iter().flatten();
        list.map(mesoform_modules::text_of)
            .chain(tags.iter().map(|tag| tag.trim().to_owned()))
            .collect()
    };
    let mut tags = Tags {
        only: with_configured("TAGS_RUN", &files.tags),
        skip: with_configured("TAGS_SKIP", &files.skip_tags),
    };
    if files.list_tags && tags == Tags::default() {
        // As in Ansible, `--list-tags` also lists the tags of tasks that are tagged `never`.
        tags.only = ["never", "all"].map(str::to_owned).to_vec();
    }
    let inventory_vars = inventory.hosts().flat_map(Host::vars).chain(inventory.common_vars());
    let inventory_names: BTreeSet<&str> = inventory_vars.map(|(name, _)| name).collect();
    let settings = &load_options.settings;
    let is_become = settings.default_of("ansible_become").and_then(|var| var.as_bool());
    let method = || settings.default_of("ansible_become_method").and_then(|var| var.as_text());
    let become_names =
        BecomeVariables::of(&args.become_method.clone().or_else(method).unwrap_or_default());
    let configured =
        |names: [&str; 2]| names.iter().rev().find_map(|name| settings.default_of(name)?.as_text());
    let dialect = match files.dialect {
        Some(DialectChoice::Modern) => Some(Dialect::Modern),
        Some(DialectChoice::Legacy) => Some(Dialect::Legacy),
        None => {
            let configured = settings.dialect.as_deref().map(str::parse::<Dialect>);
            configured.transpose().map_err(anyhow::Error::msg)?
        }
    };
    let module_path = args.module_path.iter().rev().flat_map(|path| split_paths(path));
    let module_path: Vec<PathBuf> = module_path.chain(settings.library.clone()).collect();
    Ok(RunOptions {
        load: mesoform_playbook::LoadOptions {
            dialect,
            settings: for_playbooks.clone(),
            tags,
            extra_vars: Arc::new(extra_vars),
            inventory_names: Arc::new(inventory_names.into_iter().map(str::to_owned).collect()),
            roles_path: settings.roles_path.clone(),
            collections_path: settings.collections_path.clone(),
            python: Python::on_path(&module_path),
            module_path,
            secrets: load_options.vault.clone(),
            gathering: match &settings.gathering {
                Some(text) => text.parse::<Gathering>().map_err(anyhow::Error::msg)?,
                None => Gathering::default(),
            },
        },
        check: args.check,
        diff: args.diff || for_playbooks.is_on("DIFF_ALWAYS"),
        verbosity: args
            .verbose
            .saturating_add(number("DEFAULT_VERBOSITY").unwrap_or(0).min(6) as u8),
        forks: args
            .forks
            .map(usize::from)
            .or(number("DEFAULT_FORKS").map(|forks| forks.max(1) as usize)),
        force_handlers: files.force_handlers,
        elevation: BecomeOptions {
            is_on: args.is_become || is_become == Some(true),
            user: args.become_user.clone().or_else(|| settings.become_user.clone()),
            method: args.become_method.clone().or_else(method),
            password: password.map(|password| password.expose().to_owned()),
            exe: configured(become_names.exe),
            flags: configured(become_names.flags),
        },
        limit,
        limit_pattern: args.limit.clone(),
        start_at_task: files.start_at_task.clone(),
        asks_before_tasks: files.step,
        connection: args.connection.clone(),
        inventory_sources: load_options.sources.clone(),
        inventory: None,
        flushes_cache: args.flush_cache,
        config_file: settings.config_file.clone(),
        managed_text: settings.managed_text.clone(),
        allows_any_condition: for_playbooks.is_on("ALLOW_BROKEN_CONDITIONALS"),
    })
}

/// Refuses kinds such as `docker`, since SSH could reach another machine under the same name.
fn check_connection(kind: &str) -> anyhow::Result<()> {
    match mesoform_inventory::strip_collection_prefix(kind) {
        "libssh" | "local" | "paramiko" | "paramiko_ssh" | "smart" | "ssh" => Ok(()),
        _ => bail!("--connection {kind} is not supported; use ssh or local"),
    }
}

fn runs_no_tasks(args: &PlayArgs, files: &PlaybookArgs) -> bool {
    files.list_tasks || files.list_tags || args.list_hosts || files.syntax_check
}

/// The passwords for logins and for `become`, from the options or Ansible's configuration.
fn passwords(args: &PlayArgs) -> anyhow::Result<Passwords> {
    let login = PasswordSource { asks: args.ask_pass, file: args.connection_password_file.clone() };
    let root =
        PasswordSource { asks: args.ask_become_pass, file: args.become_password_file.clone() };
    login::passwords(&login, &root)
}

/// Prompts for the password that `option` requests.
fn ask_password(option: &str, question: &str) -> anyhow::Result<String> {
    let missing = || format!("{option} asks for a password, and there is no terminal");
    prompt::secret(question).with_context(missing)
}

/// Splits a colon-separated list of folders.
fn split_paths(path: &str) -> Vec<PathBuf> {
    path.split(':').filter(|folder| !folder.is_empty()).map(PathBuf::from).collect()
}

/// Warnings about options of `ansible-playbook` that have no effect here.
fn warnings_about_options(args: &PlayArgs) -> Vec<String> {
    let file_transfer_reason = "files are sent over the same connection as commands";
    let options = [
        (args.scp_extra_args.is_some(), "--scp-extra-args", file_transfer_reason),
        (args.sftp_extra_args.is_some(), "--sftp-extra-args", file_transfer_reason),
    ];
    let used = options.into_iter().filter(|(is_used, ..)| *is_used);
    used.map(|(_, option, reason)| format!("{option} has no effect: {reason}")).collect()
}

/// Prints the warnings about the options, the settings, the inventory and the playbook.
fn print_warnings(args: &PlayArgs, setup: &Setup, playbook: &Playbook) {
    use std::io::Write as _;
    let inventory = setup.inventory.notices().iter().map(ToString::to_string);
    let options = warnings_about_options(args)
        .into_iter()
        .chain(setup.load_options.settings.playbook.warnings.clone());
    let warnings = options.chain(inventory).chain(playbook.warnings.iter().cloned());
    if args.output.output == OutputFormat::Json {
        for message in warnings.chain(playbook.python_uses.iter().cloned()) {
            render::json_line(&json!({ "event": "notice", "message": message }));
        }
        return;
    }
    let mut out = std::io::stderr().lock();
    for warning in warnings {
        drop(writeln!(out, "[WARNING]: {}", render::printable(&warning)));
    }
    for line in &playbook.python_uses {
        drop(writeln!(out, "{}", render::printable(line)));
    }
    if let (Dialect::Legacy, Some((position, syntax))) = (playbook.dialect, &playbook.old_syntax) {
        drop(writeln!(
            out,
            "{position}: {syntax} was removed from Ansible after 2.7, so playbooks are read as by Ansible 2.7 (--dialect legacy)"
        ));
    }
}

/// Prints the events of a run on standard output.
enum Printer {
    Text(Mutex<TextOutput>),
    Grouped(Mutex<GroupedOutput>),
    /// Each event is a JSON object on its own line.
    Json,
}

impl Printer {
    fn new(args: &PlayArgs, options: &RunOptions) -> Self {
        let style = Style::of_stdout(args.output.color);
        match args.output.output {
            OutputFormat::Text => Self::Text(TextOutput::new(style, options).into()),
            OutputFormat::Json => Self::Json,
        }
    }

    fn finish(&self, outcome: &Outcome) -> anyhow::Result<Exit> {
        if let Some(error) = &outcome.error {
            bail!("{error}");
        }
        match self {
            Self::Text(output) => render::print_result(&lock(output).recap(&outcome.recap))?,
            Self::Grouped(output) => render::print_result(&lock(output).take_text())?,
            Self::Json => {
                render::json_line(&json!({ "event": "summary", "hosts": outcome.recap.0 }))
            }
        }
        Ok(exit_code(outcome))
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// As in Ansible, unreachable hosts have priority over failed ones.
fn exit_code(outcome: &Outcome) -> Exit {
    let any = |condition: fn(&playbook_run::Counts) -> bool| {
        outcome
            .recap
            .0
            .iter()
            .any(|(host, counts)| condition(counts) && !outcome.cleared.contains(host))
    };
    match (any(|counts| counts.failed > 0), any(|counts| counts.unreachable > 0)) {
        (_, true) => Exit::Unreachable,
        (true, false) => Exit::HostFailed,
        _ => Exit::Success,
    }
}

/// All receivers of the events of a run.
struct Outputs {
    printer: Printer,
    log: Option<Mutex<LogFile>>,
}

impl Observer for Outputs {
    fn on(&self, event: Event<'_>) {
        interrupt::stop_if_signalled();
        self.log.iter().for_each(|log| lock(log).record(&event));
        match &self.printer {
            // Ignore errors such as a broken pipe.
            Printer::Text(output) => {
                return drop(render::print_result(&lock(output).lines(&event)));
            }
            Printer::Grouped(output) => return lock(output).print(&event),
            Printer::Json => {}
        }
        let object = match event {
            Event::Play { name, .. } => json!({ "event": "play", "name": name }),
            Event::NoHosts => json!({ "event": "no-hosts" }),
            Event::NoHostsLeft => json!({ "event": "no-hosts-left" }),
            Event::Note { text } | Event::Warning { text } => {
                json!({ "event": "notice", "message": text })
            }
            Event::Report { host, report } => {
                let mut object = json!(report);
                if let Some(fields) = object.as_object_mut() {
                    let kind = fields.shift_remove("report").unwrap_or_default();
                    fields.insert(
                        "event".into(),
                        json!(format!("task-{}", mesoform_modules::text_of(&kind))),
                    );
                    fields.insert("host".into(), host.into());
                }
                object
            }
        };
        render::json_line(&render::readable_json(&object));
    }

    fn ask(&self, prompt: &VarsPrompt) -> Option<String> {
        let default = prompt.default.as_ref().map(|default| format!(" [{default}]"));
        let text = format!("{}{}: ", prompt.prompt, default.unwrap_or_default());
        if prompt.is_private { prompt::secret(&text) } else { prompt::line(&text) }
    }
}
