use crate::error::Result;
use crate::system::Attributes;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System};
use mesoform_value::text::to_bytes;
use std::cmp::Ordering;
use std::path::Path;

/// Sets a resource limit for user sessions in `/etc/security/limits.conf`.
pub struct PamLimits;

impl Module for PamLimits {
    fn names(&self) -> &'static [&'static str] {
        &["pam_limits"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ITEMS: &[&str] = &[
            "as",
            "chroot",
            "core",
            "cpu",
            "data",
            "fsize",
            "locks",
            "maxlogins",
            "maxsyslogins",
            "memlock",
            "msgqueue",
            "nice",
            "nofile",
            "nproc",
            "priority",
            "rss",
            "rtprio",
            "sigpending",
            "stack",
        ];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("domain").required(),
            Argument::text("limit_type").one_of(&["-", "hard", "soft"]).required(),
            Argument::text("limit_item").one_of(ITEMS).required(),
            Argument::text("value").required(),
            Argument::flag("use_max"),
            Argument::flag("use_min"),
            Argument::path("dest").default("/etc/security/limits.conf"),
            Argument::text("comment").default(""),
            Argument::flag("backup"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["use_max", "use_min"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let names = ["domain", "limit_type", "limit_item"].map(|name| arguments.value(name));
        let (item, value) = (&names[2], arguments.value("value"));
        let wanted = number(item, &value).ok_or_else(|| invalid_value(item, &value))?;
        let (use_max, use_min) = (arguments.flag("use_max"), arguments.flag("use_min"));
        let path = arguments.required_path("dest")?;
        let old = system.read_text(&path)?.unwrap_or_default();
        let mut lines: Vec<String> = old.lines().map(str::to_owned).collect();
        let is_match = |line: &&mut String| {
            let fields = line.split('#').next().unwrap_or_default();
            fields.split_whitespace().take(3).eq(names.iter().map(String::as_str))
        };
        let mut comment = arguments.value("comment");
        let mut result_line = None;
        for line in lines.iter_mut().filter(is_match) {
            let fields = line.split('#').next().unwrap_or_default();
            let existing = fields.split_whitespace().nth(3).unwrap_or_default();
            let order = number(item, existing).and_then(|number| number.partial_cmp(&wanted));
            let keeps_existing = match order {
                Some(Ordering::Greater) => use_max,
                Some(Ordering::Less) => use_min,
                // The texts of equal limits can differ, such as `unlimited` and `infinity`.
                Some(Ordering::Equal) if use_max || use_min => true,
                _ => existing == value,
            };
            if !keeps_existing {
                if let Some((_, old)) = line.split_once('#').filter(|_| comment.is_empty()) {
                    comment = old.to_owned();
                }
                *line = limit_line(&names, &value, &comment);
            }
            result_line = Some(line.clone());
        }
        let result_line = result_line.unwrap_or_else(|| {
            let line = limit_line(&names, &value, &comment);
            lines.push(line.clone());
            line
        });
        let new: String = lines.iter().map(|line| format!("{line}\n")).collect();
        let outcome = Outcome::new(false).with("msg", format!("{result_line}\n"));
        if new.trim_end() == old.trim_end() {
            return Ok(outcome);
        }
        system.make_folders(path.parent().unwrap_or(Path::new("/")), &Attributes::default())?;
        let backup = arguments.flag("backup");
        let write_result =
            system.write_with_backup(&path, &to_bytes(&new), &Attributes::default(), backup)?;
        let outcome = match write_result.backup {
            Some(backup) => outcome.with("backup_file", backup.display().to_string()),
            None => outcome,
        };
        Ok(Outcome { changed: write_result.changed, ..outcome }.with_diff(write_result.diff))
    }
}

fn limit_line(names: &[String; 3], value: &str, comment: &str) -> String {
    let comment = if comment.is_empty() { String::new() } else { format!("\t#{comment}") };
    format!("{}\t{value}{comment}", names.join("\t"))
}

fn invalid_value(item: &str, value: &str) -> ModuleError {
    let allowed = match is_process_priority(item) {
        true => "be a number in the range -20 to 19 inclusive",
        false => {
            "either be 'unlimited', 'infinity' or -1, all of which indicate no limit, or a limit of 0 or larger"
        }
    };
    // Ansible's message also has a leading space.
    ModuleError::new(format!(
        " Value of '{value}' for item '{item}' is invalid. Value must {allowed}. Refer to the limits.conf(5) manual \
         pages for more details."
    ))
}

/// Whether the item is a priority of processes, which can be negative but not unlimited.
fn is_process_priority(item: &str) -> bool {
    matches!(item, "nice" | "priority")
}

/// The value of an item as a number. `None` if it is invalid.
fn number(item: &str, value: &str) -> Option<f64> {
    if is_process_priority(item) {
        let priority = value.parse::<i32>().ok()?;
        return (-20..=19).contains(&priority).then_some(f64::from(priority));
    }
    match value {
        "unlimited" | "infinity" | "-1" => Some(f64::INFINITY),
        value if value.bytes().all(|byte| byte.is_ascii_digit()) => value.parse().ok(),
        _ => None,
    }
}
