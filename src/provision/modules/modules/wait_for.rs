use super::connections::ConnectionFilter;
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Pattern, System};
use mesoform_value::text::from_bytes;
use serde_json::{Map, Value, json};
use std::io::Read as _;
use std::net::{TcpStream, ToSocketAddrs as _};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Waits until a port is open, a file exists, or a pattern matches in a file or in the data that is
/// read from a port.
pub struct WaitFor;

/// Maximum number of bytes to search for the pattern: in total for a port, per chunk for a file.
const MAX_READ: usize = 16 * 1024 * 1024;
/// The overlap in bytes between consecutive chunks of a file. Longer matches may not be found.
const OVERLAP: usize = 64 * 1024;

impl Module for WaitFor {
    fn names(&self) -> &'static [&'static str] {
        &["wait_for"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["absent", "drained", "present", "started", "stopped"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("host").default("127.0.0.1"),
            Argument::integer("port"),
            Argument::path("path"),
            Argument::text("state").default("started").one_of(STATES),
            Argument::integer("timeout").default("300"),
            Argument::integer("delay").default("0"),
            Argument::integer("sleep").default("1"),
            Argument::integer("connect_timeout").default("5"),
            Argument::text("search_regex"),
            Argument::list("exclude_hosts"),
            Argument::list("active_connection_states"),
            Argument::text("msg"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let port = arguments.integer("port").map(u16::try_from).transpose();
        let port = port.map_err(|_| ModuleError::new("port must be a number from 0 to 65535"))?;
        let path = arguments.path("path");
        if port.is_some() && path.is_some() {
            return Err(ModuleError::new(
                "port and path parameter can not both be passed to wait_for",
            ));
        }
        let state = arguments.value("state");
        if path.is_some() && matches!(state.as_str(), "stopped" | "drained") {
            let message = format!(
                "state={state} should only be used for checking a port in the wait_for module"
            );
            return Err(ModuleError::new(message));
        }
        let drained = (state == "drained").then(|| ConnectionFilter::new(arguments)).transpose()?;
        if system.check {
            return Ok(Outcome::skipped("remote module (wait_for) does not support check mode"));
        }
        let begin = Instant::now();
        let seconds = |name: &str| {
            let duration = arguments.seconds(name);
            system.remaining_time(Some(duration)).unwrap_or(duration)
        };
        let limit = seconds("timeout");
        sleep(seconds("delay"));
        let target = Target {
            deadline: begin + limit,
            host: arguments.value("host"),
            port,
            path: path.as_deref(),
            pattern: arguments
                .text("search_regex")
                .map(|text| Pattern::with_flags(&text, "m"))
                .transpose()?,
            search: arguments.text("search_regex"),
            connect_timeout: arguments.seconds("connect_timeout"),
            drained,
        };
        let must_exist = !matches!(state.as_str(), "stopped" | "absent" | "drained");
        let pause = arguments.seconds("sleep").max(Duration::from_millis(50));
        // Without a port or path, the module only pauses the playbook.
        let has_target = port.is_some() || path.is_some();
        let limit = if has_target { limit } else { begin.elapsed() + seconds("timeout") };
        loop {
            let found = if has_target { target.check() } else { None };
            if has_target && found.is_some() == must_exist {
                return Ok(target.outcome(&state, found, begin));
            }
            if begin.elapsed() >= limit {
                break;
            }
            sleep(pause.min(limit.saturating_sub(begin.elapsed())).max(Duration::from_millis(1)));
        }
        if !has_target {
            return Ok(target.outcome(&state, None, begin));
        }
        let message = arguments.text("msg").unwrap_or_else(|| target.timeout_message(&state));
        Err(ModuleError::new(message).with("elapsed", begin.elapsed().as_secs()))
    }
}

/// The port or file that the module watches.
struct Target<'a> {
    host: String,
    port: Option<u16>,
    path: Option<&'a Path>,
    pattern: Option<Pattern>,
    /// The text of the pattern.
    search: Option<String>,
    connect_timeout: Duration,
    /// For `state: drained`: selects the connections to the port that must close.
    drained: Option<ConnectionFilter>,
    deadline: Instant,
}

/// The capture groups of the match, by number and by name.
type Groups = (Vec<Value>, Map<String, Value>);

impl Target<'_> {
    /// Checks the target once. Returns the capture groups if the port is open or the file exists,
    /// and the pattern, if any, matches. For `state: drained`, returns `Some` while the port has
    /// connections.
    fn check(&self) -> Option<Groups> {
        if let (Some(port), Some(connections)) = (self.port, &self.drained) {
            return connections.has_match(port).then(Groups::default);
        }
        let text = match (self.port, self.path) {
            (Some(port), _) => self.received_text(port)?,
            (None, Some(path)) if self.pattern.is_none() => {
                return path.exists().then(Groups::default);
            }
            (None, Some(path)) => return self.search_file(path),
            (None, None) => return None,
        };
        self.groups_in(&text)
    }

    /// Searches a file in chunks, since log files can be large. Chunks end at line breaks, so that `^` and `$` do not
    /// match in the middle of a line.
    fn search_file(&self, path: &Path) -> Option<Groups> {
        let file = std::fs::File::open(path).ok()?;
        let mut chunk = Vec::new();
        loop {
            let is_end = (&file).take(MAX_READ as u64).read_to_end(&mut chunk).ok()? < MAX_READ;
            let last_line = chunk.iter().rposition(|byte| *byte == b'\n').filter(|_| !is_end);
            let end = last_line.map_or(chunk.len(), |at| at + 1);
            let found = self.groups_in(&from_bytes(&chunk[..end]));
            if found.is_some() || is_end {
                return found;
            }
            let begin = end.saturating_sub(OVERLAP);
            let line = chunk[begin..end].iter().position(|byte| *byte == b'\n');
            chunk.drain(..line.map_or(begin, |at| begin + at + 1));
        }
    }

    fn groups_in(&self, text: &str) -> Option<Groups> {
        let Some(pattern) = &self.pattern else { return Some(Groups::default()) };
        let captures = pattern.captures(text)?;
        let text = |at: usize| captures.get(at).map(|group| group.as_str());
        let groups = (1..=pattern.group_count()).map(|at| json!(text(at))).collect();
        let named = pattern.group_names().enumerate();
        let named = named.filter_map(|(at, name)| Some((name?.to_owned(), json!(text(at)))));
        Some((groups, named.collect()))
    }

    /// Connects to the port and reads until the pattern matches or a timeout expires.
    fn received_text(&self, port: u16) -> Option<String> {
        let mut addresses = (self.host.as_str(), port).to_socket_addrs().ok()?;
        let timeout = self.connect_timeout.max(Duration::from_millis(1));
        let mut stream = addresses.find_map(|a| TcpStream::connect_timeout(&a, timeout).ok())?;
        let mut text = String::new();
        let Some(pattern) = &self.pattern else { return Some(text) };
        stream.set_read_timeout(Some(timeout)).ok()?;
        let (mut received, mut buffer) = (Vec::new(), vec![0; 64 * 1024]);
        while received.len() < MAX_READ
            && !pattern.is_match(&text)
            && Instant::now() < self.deadline
        {
            let Ok(read @ 1..) = stream.read(&mut buffer) else { break };
            received.extend_from_slice(&buffer[..read]);
            text = from_bytes(&received).into_owned();
        }
        Some(text)
    }

    fn outcome(&self, state: &str, found: Option<Groups>, begin: Instant) -> Outcome {
        let (groups, named) = found.unwrap_or_default();
        Outcome::new(false)
            .with("state", state)
            .with("port", self.port.map_or(Value::Null, Value::from))
            .with("path", self.path.map_or(Value::Null, |path| path.display().to_string().into()))
            .with("search_regex", self.search.clone())
            .with("match_groups", groups)
            .with("match_groupdict", named)
            .with("elapsed", begin.elapsed().as_secs())
    }

    fn timeout_message(&self, state: &str) -> String {
        let search = self.search.as_deref().unwrap_or_default();
        match (self.port, self.path) {
            (Some(port), _) if state == "drained" => {
                format!("Timeout when waiting for {}:{port} to drain", self.host)
            }
            (Some(port), _) if state == "stopped" || state == "absent" => {
                format!("Timeout when waiting for {}:{port} to stop.", self.host)
            }
            (Some(port), _) if self.pattern.is_some() => {
                format!("Timeout when waiting for search string {search} in {}:{port}", self.host)
            }
            (Some(port), _) => format!("Timeout when waiting for {}:{port}", self.host),
            (None, Some(path)) if state == "absent" => {
                format!("Timeout when waiting for {} to be absent.", path.display())
            }
            (None, Some(path)) if self.pattern.is_some() => {
                format!("Timeout when waiting for search string {search} in {}", path.display())
            }
            (None, path) => {
                format!("Timeout when waiting for file {}", path.unwrap_or(Path::new("")).display())
            }
        }
    }
}
