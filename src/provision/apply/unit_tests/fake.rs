use crate::{ApplyError, CommandLine, CommandResult, CommandRunner, Result, SystemCommands};
use std::collections::{BTreeMap, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// Simulates the commands of a host: systemd, its journal, and `useradd` and related tools. Other programs
/// run as scripts, if the test has placed them in `usr/bin`.
#[derive(Clone)]
pub struct FakeCommands {
    root: PathBuf,
    state: Arc<Mutex<FakeState>>,
}

#[derive(Default)]
struct FakeState {
    units: BTreeMap<String, FakeUnit>,
    /// All command lines, in order.
    calls: Vec<String>,
    /// Programs that are not installed.
    missing: Vec<String>,
    /// States of each unit after a start, one for each query: `ActiveState` and `StatusText`.
    states: BTreeMap<String, Vec<(&'static str, &'static str)>>,
}

#[derive(Default)]
struct FakeUnit {
    enabled: bool,
    active: String,
    status: String,
    starts: u32,
    /// States that the next queries return.
    next: VecDeque<(&'static str, &'static str)>,
}

impl FakeCommands {
    pub fn new(root: &Path) -> Self {
        Self { root: root.to_owned(), state: Arc::default() }
    }

    /// Sets the states that `unit` goes through when it starts: `ActiveState` and `StatusText`.
    pub fn set_states_after_start(&self, unit: &str, states: &[(&'static str, &'static str)]) {
        self.state.lock().unwrap().states.insert(unit.into(), states.to_vec());
    }

    pub fn uninstall(&self, program: &str) {
        self.state.lock().unwrap().missing.push(program.into());
    }

    /// Returns and clears the recorded command lines.
    pub fn take_calls(&self) -> Vec<String> {
        std::mem::take(&mut self.state.lock().unwrap().calls)
    }

    /// Same as [`FakeCommands::take_calls`], without queries.
    pub fn take_changing_calls(&self) -> Vec<String> {
        self.take_calls().into_iter().filter(|line| !line.contains(" show ")).collect()
    }

    fn systemctl(&self, args: &[&str]) -> CommandResult {
        let mut state = self.state.lock().unwrap();
        let FakeState { units, states, .. } = &mut *state;
        let names: Vec<&str> = args[1..].iter().filter(|a| !a.starts_with('-')).copied().collect();
        let mut stdout = String::new();
        for name in &names {
            let loaded = self.root.join("etc/systemd/system").join(name).exists();
            let unit = units.entry((*name).to_owned()).or_default();
            match args[0] {
                "enable" | "disable" => unit.enabled = args[0] == "enable",
                "stop" => (unit.active, unit.status) = ("inactive".into(), String::new()),
                "reset-failed" => unit.active = "inactive".into(),
                "start" | "restart" => unit.start(states.get(*name)),
                "reload" | "try-restart" => {}
                "show" => stdout += &unit.show(name, loaded),
                other => panic!("{other}"),
            }
        }
        CommandResult { code: Some(0), stdout, stderr: String::new() }
    }

    fn edit(&self, file: &str, edit: impl FnOnce(Vec<String>) -> Vec<String>) {
        let path = self.root.join(file);
        let text = fs::read_to_string(&path).unwrap_or_default();
        let lines = edit(text.lines().map(str::to_owned).collect());
        fs::write(path, lines.iter().map(|line| format!("{line}\n")).collect::<String>()).unwrap();
    }

    fn add_line(&self, file: &str, line: String) {
        self.edit(file, |mut lines| {
            lines.push(line);
            lines
        });
    }

    fn remove_line(&self, file: &str, name: &str) {
        let start = format!("{name}:");
        self.edit(file, |lines| lines.into_iter().filter(|l| !l.starts_with(&start)).collect());
    }
}

impl FakeUnit {
    fn start(&mut self, states: Option<&Vec<(&'static str, &'static str)>>) {
        self.starts += 1;
        self.next = states.cloned().unwrap_or_else(|| vec![("active", "")]).into();
    }

    fn show(&mut self, name: &str, loaded: bool) -> String {
        if let Some((active, status)) = self.next.pop_front() {
            (self.active, self.status) = (active.to_owned(), status.to_owned());
        }
        let active = if self.active.is_empty() { "inactive" } else { &self.active };
        let load = if loaded { "loaded" } else { "not-found" };
        let enabled = if self.enabled { "enabled" } else { "disabled" };
        format!(
            "Result=exit-code\nNRestarts=0\nLoadState={load}\nActiveState={active}\nSubState=x\n\
             StatusText={}\nId={name}\nUnitFileState={enabled}\nNeedDaemonReload=no\n\
             InvocationID={}\n\n",
            self.status, self.starts
        )
    }
}

impl FakeCommands {
    /// Returns the command line with the program replaced by its stub script, if there is one.
    fn stub(&self, call: &CommandLine) -> Option<CommandLine> {
        let program = self.root.join("usr/bin").join(&call.program);
        let program = program.is_file().then(|| program.display().to_string())?;
        Some(CommandLine { program, ..call.clone() })
    }
}

impl CommandRunner for FakeCommands {
    fn follow(&self, call: &CommandLine, on_output: &mut dyn FnMut(&str)) -> Result<CommandResult> {
        match self.stub(call) {
            Some(stub) => {
                self.state.lock().unwrap().calls.push(call.line());
                SystemCommands.follow(&stub, on_output)
            }
            None => self.run(call),
        }
    }

    fn run(&self, call: &CommandLine) -> Result<CommandResult> {
        self.state.lock().unwrap().calls.push(call.line());
        if self.state.lock().unwrap().missing.contains(&call.program) {
            return Err(ApplyError::NoCommand { program: call.program.clone() });
        }
        if let Some(stub) = self.stub(call) {
            return SystemCommands.run(&stub);
        }
        let args: Vec<&str> = call.args.iter().map(String::as_str).collect();
        let name = args.last().copied().unwrap_or_default();
        let success = CommandResult { code: Some(0), ..CommandResult::default() };
        match call.program.as_str() {
            "systemctl" => return Ok(self.systemctl(&args)),
            "journalctl" => {
                return Ok(CommandResult { stdout: "simulated journal\n".into(), ..success });
            }
            "useradd" | "adduser" => {
                self.add_line("etc/passwd", format!("{name}:x:990:990::/:/usr/sbin/nologin"));
                if call.program == "useradd" {
                    self.add_line("etc/group", format!("{name}:x:990:"));
                }
            }
            "addgroup" => self.add_line("etc/group", format!("{name}:x:990:")),
            "userdel" | "deluser" => self.remove_line("etc/passwd", name),
            "groupdel" | "delgroup" => self.remove_line("etc/group", name),
            other => panic!("{other}"),
        }
        Ok(success)
    }
}
