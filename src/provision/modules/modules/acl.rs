use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System};

/// Manages the POSIX access control list (ACL) of a file.
pub struct Acl;

impl Module for Acl {
    fn names(&self) -> &'static [&'static str] {
        &["acl"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const MASKS: &[&str] = &["default", "mask", "no_mask"];
        const ALL: &[&[Argument]] = &[&[
            Argument::path("path").aliases(&["name"]).required(),
            Argument::text("state").default("query").one_of(&["absent", "present", "query"]),
            Argument::text("etype").one_of(&["group", "mask", "other", "user"]),
            Argument::text("entity").default(""),
            Argument::text("permissions").default(""),
            Argument::text("entry").default(""),
            Argument::flag("default"),
            Argument::flag("recursive"),
            Argument::flag("follow").default("yes"),
            Argument::text("recalculate_mask").default("default").one_of(MASKS),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let path = arguments.required_path("path")?;
        let Some(file) = system.stat(&path)? else {
            return Err(ModuleError::new("Path not found or not accessible."));
        };
        let entry = Entry::new(arguments)?;
        let message = match &entry {
            Some(entry) => format!("{} is {}", entry.text, arguments.value("state")),
            None => "current acl".to_owned(),
        };
        // In check mode, a file or user that an earlier task would create does not exist, so
        // `setfacl` would fail.
        let has_unknown_name = |entry: &Entry| !entry.entity_exists(system);
        if system.check && (file.is_predicted || entry.as_ref().is_some_and(has_unknown_name)) {
            return Ok(Outcome::new(entry.is_some()).with("msg", message));
        }
        let path_text = path.display().to_string();
        let mut options: Vec<&str> = Vec::new();
        let is_default = entry.as_ref().map_or(arguments.flag("default"), |entry| entry.is_default);
        options.extend(is_default.then_some("-d"));
        options.extend(arguments.flag("recursive").then_some("--recursive"));
        options.extend((!arguments.flag("follow")).then_some("--physical"));
        let mut changed = false;
        if let Some(entry) = entry {
            let mask = match arguments.value("recalculate_mask").as_str() {
                "mask" => Some("--mask"),
                "no_mask" => Some("--no-mask"),
                _ => None,
            };
            let verb = if arguments.value("state") == "present" { "-m" } else { "-x" };
            let setfacl = |test_option: Option<&str>| {
                let command = Command::new("setfacl").args(test_option).args(&options).args(mask);
                command.args([verb, &entry.text, &path_text])
            };
            // `--test` changes nothing, and prints `*,*` after the path of a file whose ACL would not change.
            let planned = output_lines(&setfacl(Some("--test")), system)?;
            changed = !planned.iter().all(|line| line.ends_with("*,*"));
            if changed {
                system.run_change(&setfacl(None))?;
            }
        }
        let get = Command::new("getfacl").args(["--omit-header", "--absolute-names"]);
        let acl = output_lines(&get.args(&options).args([&path_text]), system)?;
        Ok(Outcome::new(changed).with("msg", message).with("acl", acl))
    }
}

/// The entry that a task sets or removes.
struct Entry {
    /// Whether the entry belongs to a folder's default ACL, which new files inherit.
    is_default: bool,
    kind: &'static str,
    /// The name of the user or group. Empty for the file's owner, and for `mask` and `other`.
    entity: String,
    /// The entry as an argument of `setfacl`.
    text: String,
}

impl Entry {
    /// `None` for `state: query`.
    fn new(arguments: &Arguments) -> Result<Option<Self>> {
        let state = arguments.value("state");
        let [entry, entity, permissions] =
            ["entry", "entity", "permissions"].map(|name| arguments.value(name));
        let kind = arguments.text("etype");
        let (is_query, is_absent) = (state == "query", state == "absent");
        let has_parts = kind.is_some() || !entity.is_empty() || !permissions.is_empty();
        let checks = [
            (
                is_query && arguments.flag("recursive"),
                "'recursive' MUST NOT be set when 'state=query'.",
            ),
            (
                is_query && arguments.value("recalculate_mask") != "default",
                "'recalculate_mask' MUST NOT be set to 'mask' or 'no_mask' when 'state=query'.",
            ),
            (is_query && !entry.is_empty(), "'entry' MUST NOT be set when 'state=query'."),
            (
                !entry.is_empty() && has_parts,
                "'entry' MUST NOT be set when 'entity', 'etype' or 'permissions' are set.",
            ),
            (
                is_absent && !permissions.is_empty(),
                "'permissions' MUST NOT be set when 'state=absent'.",
            ),
            (
                is_absent && entry.is_empty() && entity.is_empty(),
                "'entity' MUST be set when 'state=absent'.",
            ),
        ];
        if let Some((_, message)) = checks.iter().find(|(is_invalid, _)| *is_invalid) {
            return Err(ModuleError::new(*message));
        }
        if is_query {
            return Ok(None);
        }
        let (is_default, kind, entity, permissions) = match (entry.is_empty(), kind) {
            (false, _) => parse_entry(&entry, is_absent)?,
            (true, Some(kind)) => (false, kind, entity, permissions),
            (true, None) => {
                let message = format!("'etype' MUST be set when 'state={state}'.");
                return Err(ModuleError::new(message));
            }
        };
        let kind = KINDS.into_iter().find(|known| is_short_for(&kind, known));
        let kind = kind.ok_or_else(|| ModuleError::new(format!("unknown type in '{entry}'")))?;
        let text = match is_absent || permissions.is_empty() {
            true => format!("{kind}:{entity}"),
            false => format!("{kind}:{entity}:{permissions}"),
        };
        let is_default = is_default || arguments.flag("default");
        Ok(Some(Self { is_default, kind, entity, text }))
    }

    /// Whether the user or group exists on the host. `setfacl` refuses unknown names.
    fn entity_exists(&self, system: &System) -> bool {
        match self.kind {
            _ if self.entity.is_empty() => true,
            "user" => system.uid(&self.entity).is_ok(),
            "group" => system.gid(&self.entity).is_ok(),
            _ => true,
        }
    }
}

const KINDS: [&str; 4] = ["user", "group", "mask", "other"];

/// Whether `short` is a non-empty prefix of `word`.
fn is_short_for(short: &str, word: &str) -> bool {
    !short.is_empty() && word.starts_with(&short.to_lowercase())
}

/// Parses `[default:]user:joe:rw-`, where the words can be shortened. Entries to remove need no permissions. Returns
/// whether the entry is a default, its type, the name of the user or group, and the permissions.
fn parse_entry(entry: &str, is_absent: bool) -> Result<(bool, String, String, String)> {
    let mut sections = entry.split(':').map(str::to_owned).peekable();
    let is_default = sections.next_if(|word| is_short_for(word, "default")).is_some();
    let sections: Vec<String> = sections.collect();
    match (&sections[..], is_absent) {
        ([kind, entity, permissions], _) => {
            Ok((is_default, kind.clone(), entity.clone(), permissions.clone()))
        }
        ([kind, entity], true) => Ok((is_default, kind.clone(), entity.clone(), String::new())),
        _ => Err(ModuleError::new(match is_absent {
            true => "'entry' MUST have 2 or 3 sections divided by ':' when 'state=absent'.",
            false => "'entry' MUST have 3 or 4 sections divided by ':' when 'state=present'.",
        })),
    }
}

/// Runs a command and returns its stdout lines, without comments.
fn output_lines(command: &Command, system: &System) -> Result<Vec<String>> {
    let output = system.query(command).map_err(|error| error.with_package("acl"))?;
    if !output.is_success() {
        let error = ModuleError::new(command.failure(&output.error_text(), &output));
        return Err(error.with("cmd", command.line()).with("rc", output.code));
    }
    let text = output.text();
    let lines = text.trim_end().lines().filter(|line| !line.starts_with('#'));
    Ok(lines.map(|line| line.trim().to_owned()).collect())
}
