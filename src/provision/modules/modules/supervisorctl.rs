use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System};

/// Controls a program or group of the process manager Supervisor.
pub struct Supervisorctl;

impl Module for Supervisorctl {
    fn names(&self) -> &'static [&'static str] {
        &["supervisorctl"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] =
            &["absent", "present", "restarted", "signalled", "started", "stopped"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            Argument::text("state").one_of(STATES).required(),
            Argument::text("signal"),
            Argument::path("config"),
            // There are no arguments `username` and `password`, since all users can read the
            // command line of a process. Credentials belong in the `config` file.
            Argument::text("server_url"),
            Argument::path("supervisorctl_path"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::RequiredIf("state", "signalled", &["signal"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name_argument = arguments.value("name");
        // `group:` and `group:*` stand for all programs of a group.
        let name = name_argument.trim_end_matches('*').trim_end_matches(':').to_owned();
        let is_group = name_argument.len() > name.len();
        let state = arguments.value("state");
        let client = Client { arguments };
        let outcome = Outcome::new(false).with("name", name.clone()).with("state", state.clone());
        if state == "restarted" {
            // Loads programs that were added to the configuration, so that `status` lists them.
            system.run_change(&client.command(&["update"]))?;
        }
        let status = system.query(&client.command(&["status"]))?.text();
        // Without a connection, supervisorctl prints only an error message. Check the output, since
        // old versions exit with 0 in this case.
        if ["unix://", "http://", "https://", "error:"]
            .iter()
            .any(|begin| status.starts_with(begin))
        {
            let message = format!("supervisorctl cannot reach Supervisor: {}", status.trim());
            return Err(ModuleError::new(message));
        }
        let belongs = |process: &str| match is_group {
            true => process.split(':').next() == Some(&name[..]),
            false => process == name,
        };
        let processes: Vec<(&str, &str)> = status
            .lines()
            .filter_map(|line| {
                let mut words = line.split_whitespace();
                Some((words.next()?, words.next()?))
            })
            .filter(|(process, _)| belongs(process))
            .collect();
        // `present` and `absent` also accept the name of a group without its colon.
        let is_listed = !processes.is_empty()
            || status.lines().any(|line| line.split([':', ' ']).next() == Some(&name[..]));
        if matches!(state.as_str(), "present" | "absent") {
            let verb = if state == "present" { "add" } else { "remove" };
            let changed = is_listed != (state == "present");
            if changed {
                system.run_change(&client.command(&["reread"]))?;
                client.run_change(&[verb, &name], system)?;
            }
            return Ok(Outcome { changed, ..outcome });
        }
        if processes.is_empty() {
            let message = "ERROR (no such process)";
            return Err(ModuleError::new(message).with("name", name));
        }
        let is_up = |state: &str| matches!(state, "RUNNING" | "STARTING");
        let signal = arguments.text("signal").unwrap_or_default();
        let signal_command = ["signal", &signal[..]];
        let (verb, affected): (&[&str], Vec<&str>) = match state.as_str() {
            "restarted" => (&["restart"], processes.iter().map(|(process, _)| *process).collect()),
            "started" => {
                let down = processes.iter().filter(|(_, state)| !is_up(state));
                (&["start"], down.map(|(process, _)| *process).collect())
            }
            "stopped" => {
                let up = processes.iter().filter(|(_, state)| is_up(state));
                (&["stop"], up.map(|(process, _)| *process).collect())
            }
            _ => {
                let up = processes.iter().filter(|(_, state)| is_up(state));
                (&signal_command, up.map(|(process, _)| *process).collect())
            }
        };
        for process in &affected {
            client.run_change(&[verb, &[*process]].concat(), system)?;
        }
        if affected.is_empty() {
            return Ok(outcome);
        }
        Ok(Outcome { changed: true, ..outcome }.with("affected", affected))
    }
}

/// Runs `supervisorctl` with the options of the task.
struct Client<'a> {
    arguments: &'a Arguments,
}

impl Client<'_> {
    fn command(&self, args: &[&str]) -> Command {
        let path = |name: &str| self.arguments.path(name).map(|path| path.display().to_string());
        let program = path("supervisorctl_path").unwrap_or_else(|| "supervisorctl".to_owned());
        let config = path("config").into_iter().flat_map(|path| ["-c".to_owned(), path]);
        let url = self.arguments.text("server_url");
        let url = url.into_iter().flat_map(|url| ["-s".to_owned(), url]);
        Command::new(&program).args(config).args(url).args(args)
    }

    /// Runs a command that changes something. Old versions of supervisorctl report errors only in
    /// the output, with exit code 0.
    fn run_change(&self, args: &[&str], system: &System) -> Result<()> {
        let output = system.run_change(&self.command(args))?;
        let text = output.text();
        match text.contains("ERROR") {
            true => Err(ModuleError::new(text.trim())),
            false => Ok(()),
        }
    }
}
