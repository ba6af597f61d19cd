use super::{Distro, Family};
use crate::host::HostReader;
use crate::{Action, Command, Result};
use mesoform_plan::{ChangeKind, ResourceKind};

/// Switches the host off or restarts it after the document was applied.
pub struct Shutdown {
    pub mode: ShutdownMode,
    /// In minutes; `None` for immediately.
    pub delay: Option<u32>,
    pub message: Option<String>,
    /// Seconds to wait for the calling process to report its result and exit.
    pub timeout: u32,
    /// A shell command. The shutdown happens only if it succeeds.
    pub condition: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShutdownMode {
    Poweroff,
    Reboot,
    Halt,
}

/// Waits for the calling process to exit, then runs the command. Arguments: the timeout in
/// seconds, the process id, the condition, and the command.
const SCRIPT: &str = r#"left=$(($1 * 5)); while [ "$left" -gt 0 ] && kill -0 "$2" 2>/dev/null; do
sleep 0.2; left=$((left - 1)); done
if [ -n "$3" ]; then sh -c "$3" || exit 0; fi
shift 3
exec "$@""#;

impl ShutdownMode {
    pub const ALL: [Self; 3] = [Self::Poweroff, Self::Reboot, Self::Halt];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Poweroff => "poweroff",
            Self::Reboot => "reboot",
            Self::Halt => "halt",
        }
    }

    fn option(self) -> &'static str {
        match self {
            Self::Poweroff => "-P",
            Self::Reboot => "-r",
            Self::Halt => "-H",
        }
    }
}

impl Shutdown {
    pub fn immediate(mode: ShutdownMode) -> Self {
        Self { mode, delay: None, message: None, timeout: 30, condition: None }
    }

    /// # Errors
    /// The state of the host cannot be read.
    pub fn action(&self, reader: &dyn HostReader, reason: &str) -> Result<Action> {
        let distro = Distro::of(reader)?;
        let (timeout, pid) = (self.timeout.to_string(), std::process::id().to_string());
        let condition = self.condition.clone().unwrap_or_default();
        let mut args =
            ["-c", SCRIPT, "mesoform", &timeout, &pid, &condition].map(str::to_owned).to_vec();
        args.extend(self.command_arguments(&distro));
        let command = Command::new(ChangeKind::Run, ResourceKind::Command, self.mode.as_str())
            .with_reason(reason);
        if distro.has_systemd {
            // Use a transient unit: the calling process ends soon, and systemd would then kill its
            // child processes.
            let systemd_run_args =
                ["--no-block", "--collect", "--quiet", "--", "/bin/sh"].map(str::to_owned);
            // Prevents systemd from expanding `${…}`.
            let args = args.iter().map(|word| word.replace('$', "$$"));
            let all: Vec<String> = systemd_run_args.into_iter().chain(args).collect();
            return Ok(Action::Run(command.program("systemd-run", &all)));
        }
        let shell_args = ["-c", "setsid /bin/sh \"$@\" &", "mesoform"].map(str::to_owned);
        Ok(Action::Run(command.program("/bin/sh", &[&shell_args[..], &args].concat())))
    }

    /// The command line for the shutdown.
    fn command_arguments(&self, distro: &Distro) -> Vec<String> {
        // Alpine has no `shutdown`. Its commands use seconds, and show no message.
        if distro.family == Family::Alpine {
            let seconds = u64::from(self.delay.unwrap_or_default()) * 60;
            return vec![self.mode.as_str().to_owned(), "-d".to_owned(), seconds.to_string()];
        }
        let delay = self.delay.map_or_else(|| "now".to_owned(), |minutes| format!("+{minutes}"));
        let args = ["shutdown".to_owned(), self.mode.option().to_owned(), delay];
        args.into_iter().chain(self.message.clone()).collect()
    }
}
