use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, System, text_of};
use serde_json::Value;

/// Selects the program for a generic name such as `editor` or `java`, with `update-alternatives`.
pub struct Alternatives;

impl Module for Alternatives {
    fn names(&self) -> &'static [&'static str] {
        &["alternatives"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const STATES: &[&str] = &["absent", "auto", "present", "selected"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("name").required(),
            Argument::path("path"),
            Argument::text("family"),
            Argument::path("link"),
            Argument::integer("priority"),
            Argument::text("state").default("selected").one_of(STATES),
            Argument::any("subcommands").aliases(&["slaves"]),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("name");
        let state = arguments.value("state");
        let existing = Group::new(&name, system)?;
        let path = match (arguments.path("path"), arguments.text("family")) {
            (Some(path), _) => path.display().to_string(),
            (None, Some(family)) => existing.best_path(&family).unwrap_or_default(),
            (None, None) => String::new(),
        };
        if path.is_empty() && state != "auto" {
            return Err(ModuleError::new("path or family is required"));
        }
        let alternative = existing.choices.iter().find(|choice| choice.path == path);
        let mut messages = Vec::new();
        let mut call = |args: &[&str], message: String| -> Result<()> {
            messages.push(message);
            system.run_change(&Command::new("update-alternatives").args(args)).map(drop)
        };
        if state == "absent" {
            if alternative.is_some() {
                let message = format!("Remove alternative '{path}' from '{name}'.");
                call(&["--remove", &name, &path], message)?;
            }
            return Ok(Outcome::new(!messages.is_empty()).with("msg", messages.join(" ")));
        }
        let slaves = slaves(arguments);
        let priority = arguments.integer("priority");
        let is_up_to_date = |alternative: &Choice| {
            priority.is_none_or(|priority| alternative.priority == priority)
                && slaves.iter().all(|[_, name, path]| alternative.has_slave(name, path))
        };
        if !path.is_empty() && !alternative.is_some_and(is_up_to_date) {
            let link = arguments.path("link").map(|path| path.display().to_string());
            let missing = || {
                ModuleError::new(
                    "Needed to install the alternative, but unable to do so as we are missing the link",
                )
            };
            let link = link.or(existing.link).ok_or_else(missing)?;
            let existing_priority = alternative.map(|alternative| alternative.priority);
            let priority = priority.or(existing_priority).unwrap_or(50).to_string();
            let mut args = vec!["--install", &link, &name, &path, &priority];
            for [link, name, path] in &slaves {
                args.extend(["--slave", link, name, path]);
            }
            let family = arguments.text("family");
            args.extend(family.iter().flat_map(|family| ["--family", family]));
            call(&args, format!("Install alternative '{path}' for '{name}'."))?;
        }
        if state == "auto" && !existing.is_auto {
            call(&["--auto", &name], format!("Set alternative to auto for '{name}'."))?;
        }
        if state == "selected" && existing.current.as_ref() != Some(&path) {
            let message = format!("Set alternative '{path}' for '{name}'.");
            call(&["--set", &name, &path], message)?;
        }
        Ok(Outcome::new(!messages.is_empty()).with("msg", messages.join(" ")))
    }
}

/// Link, name and path of each of the task's subcommands.
fn slaves(arguments: &Arguments) -> Vec<[String; 3]> {
    let Some(Value::Array(all)) = arguments.any("subcommands") else { return Vec::new() };
    let field = |slave: &Value, name: &str| slave.get(name).map(text_of).unwrap_or_default();
    all.iter().map(|slave| ["link", "name", "path"].map(|name| field(slave, name))).collect()
}

/// The alternatives for a name, as `update-alternatives --display` shows them.
#[derive(Debug, Default)]
struct Group {
    /// Whether the link follows the alternative with the highest priority.
    is_auto: bool,
    /// The symlink of the generic name, such as `/usr/bin/editor`.
    link: Option<String>,
    /// The alternative that the symlink points to.
    current: Option<String>,
    choices: Vec<Choice>,
}

/// One of the alternatives.
#[derive(Debug)]
struct Choice {
    path: String,
    family: Option<String>,
    priority: i64,
    /// Names and paths of the subcommands, which `update-alternatives` calls slaves.
    slaves: Vec<(String, String)>,
}

impl Choice {
    fn has_slave(&self, name: &str, path: &str) -> bool {
        self.slaves.iter().any(|(known, existing)| known == name && existing == path)
    }
}

impl Group {
    fn new(name: &str, system: &System) -> Result<Self> {
        let display = Command::new("update-alternatives").args(["--display", name]);
        let output = system.query(&display)?;
        let mut group =
            if output.is_success() { Self::parse(name, &output.text()) } else { Self::default() };
        if group.link.is_none() {
            // On Red Hat's systems, `--display` omits the link. It is the second line of this file.
            let file = std::fs::read_to_string(format!("/var/lib/alternatives/{name}"));
            group.link = file.ok().and_then(|text| text.lines().nth(1).map(str::to_owned));
        }
        Ok(group)
    }

    fn parse(name: &str, text: &str) -> Self {
        let mut group = Self::default();
        for line in text.lines() {
            let words: Vec<&str> = line.split_whitespace().collect();
            match words[..] {
                [_, "-", "auto", "mode"] | [_, "-", "status", "is", "auto."] => {
                    group.is_auto = true
                }
                ["link", "currently", "points", "to", path] => {
                    group.current = Some(path.to_owned())
                }
                ["link", known, "is", link] if known == name => group.link = Some(link.to_owned()),
                [path, "-", "priority", priority]
                | [path, "-", "family", _, "priority", priority]
                    if path.starts_with('/') =>
                {
                    let family = (words.len() > 4).then(|| words[3].to_owned());
                    let priority = priority.parse().unwrap_or(0);
                    let (path, slaves) = (path.to_owned(), Vec::new());
                    group.choices.push(Choice { path, family, priority, slaves });
                }
                ["slave" | "follower", slave, path] => {
                    if let Some(choice) = group.choices.last_mut() {
                        let slave = slave.trim_end_matches(':').to_owned();
                        choice.slaves.push((slave, path.to_owned()));
                    }
                }
                _ => {}
            }
        }
        group
    }

    /// The path of the family's alternative with the highest priority.
    fn best_path(&self, family: &str) -> Option<String> {
        let all = self.choices.iter().filter(|choice| choice.family.as_deref() == Some(family));
        all.max_by_key(|choice| choice.priority).map(|choice| choice.path.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::Group;

    #[test]
    fn red_hat_output_with_families_is_parsed() {
        let text = "java - status is auto.\n link currently points to /jvm/17/java\n\
                    /jvm/8/java - family java-1.8.0 priority 1800\n slave jre: /jvm/8\n\
                    /jvm/17/java - family java-17 priority 1700\n";
        let group = Group::parse("java", text);
        assert!(group.is_auto && group.choices[0].has_slave("jre", "/jvm/8"));
        assert_eq!(group.best_path("java-17").as_deref(), Some("/jvm/17/java"));
        assert_eq!(group.best_path("java-21"), None);
    }
}
