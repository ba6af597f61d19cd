use crate::error::Result;
use crate::shell_words::words;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System};
use serde_json::{Value, json};

/// Creates, resizes, removes or lists the partitions of a disk.
pub struct Parted;

/// The first version of parted with the option `--fix`, which repairs the partition table of an enlarged disk.
const MIN_VERSION_WITH_FIX: [u32; 3] = [3, 4, 64];

impl Module for Parted {
    fn names(&self) -> &'static [&'static str] {
        &["parted"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALIGNMENTS: &[&str] = &["cylinder", "minimal", "none", "optimal", "undefined"];
        const UNITS: &[&str] = &[
            "%", "B", "GB", "GiB", "KB", "KiB", "MB", "MiB", "TB", "TiB", "chs", "compact", "cyl",
            "s",
        ];
        const LABELS: &[&str] =
            &["aix", "amiga", "bsd", "dvh", "gpt", "loop", "mac", "msdos", "pc98", "sun"];
        const ALL: &[&[Argument]] = &[&[
            Argument::text("device").required(),
            Argument::text("align").default("optimal").one_of(ALIGNMENTS),
            Argument::integer("number"),
            Argument::text("unit").default("KiB").one_of(UNITS),
            Argument::text("label").default("msdos").one_of(LABELS),
            Argument::text("part_type")
                .default("primary")
                .one_of(&["extended", "logical", "primary"]),
            Argument::text("part_start").default("0%"),
            Argument::text("part_end").default("100%"),
            Argument::text("name"),
            Argument::list("flags"),
            Argument::text("state").default("info").one_of(&["absent", "info", "present"]),
            Argument::text("fs_type"),
            Argument::flag("resize"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::RequiredIf("state", "present", &["number"]),
            Rule::RequiredIf("state", "absent", &["number"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let disk = Disk { device: arguments.value("device"), unit: arguments.value("unit") };
        let mut table = disk.read(system)?;
        let number = arguments.integer("number").unwrap_or(0);
        let mut script = Vec::new();
        match arguments.value("state").as_str() {
            "absent" if table.partition(number).is_some() => {
                script = words(&["rm", &number.to_string()]);
                disk.run_change(&script, arguments, system)?;
            }
            "present" => {
                script = partition_commands(&table, number, arguments);
                disk.run_change(&script, arguments, system)?;
                // Read the table again, so that the name and flags are set on the new partition.
                if !script.is_empty() && !system.check {
                    table = disk.read(system)?;
                }
                let more = name_and_flag_commands(&table, number, arguments, system.check);
                disk.run_change(&more, arguments, system)?;
                script.extend(more);
            }
            "absent" => {}
            _ => script = words(&["unit", &disk.unit, "print"]),
        }
        let changed = !script.is_empty() && arguments.value("state") != "info";
        let table = if changed && !system.check { disk.read(system)? } else { table };
        Ok(Outcome::new(changed)
            .with("disk", table.disk)
            .with("partitions", table.partitions)
            .with("script", script))
    }
}

/// The commands that create or resize the partition.
fn partition_commands(table: &PartitionTable, number: i64, arguments: &Arguments) -> Vec<String> {
    let mut script = Vec::new();
    let label = arguments.value("label");
    let has_label = table.disk["table"] == label.as_str();
    if !has_label {
        script.extend(words(&["mklabel", &label]));
    }
    let end = arguments.value("part_end");
    if !has_label || table.partition(number).is_none() {
        script.extend(words(&["mkpart", &arguments.value("part_type")]));
        script.extend(arguments.text("fs_type"));
        script.extend([arguments.value("part_start"), end]);
    } else if arguments.flag("resize") {
        script.extend(words(&["resizepart", &number.to_string(), &end]));
    }
    with_unit(script, arguments)
}

/// The commands that set the name and the flags.
fn name_and_flag_commands(
    table: &PartitionTable,
    number: i64,
    arguments: &Arguments,
    check: bool,
) -> Vec<String> {
    let mut script = Vec::new();
    let existing = table.partition(number);
    // parted chooses the number of a new partition, which may differ from the task's `number`.
    if existing.is_none() && !check {
        return script;
    }
    let number_text = number.to_string();
    let name = arguments.text("name");
    if let Some(name) = name.filter(|name| existing.is_none_or(|old| old["name"] != name.as_str()))
    {
        // Quote the name, since parted splits its arguments at spaces.
        script.extend(words(&["name", &number_text, &format!("\"{name}\"")]));
    }
    if arguments.has("flags") {
        let wanted = arguments.list("flags");
        let flags = existing.and_then(|old| old["flags"].as_array()).into_iter().flatten();
        let flags: Vec<&str> = flags.filter_map(Value::as_str).collect();
        for flag in wanted.iter().filter(|flag| !flags.contains(&flag.as_str())) {
            script.extend(words(&["set", &number_text, flag, "on"]));
        }
        for flag in flags.iter().filter(|flag| !wanted.iter().any(|wanted| wanted == *flag)) {
            script.extend(words(&["set", &number_text, flag, "off"]));
        }
    }
    with_unit(script, arguments)
}

/// Prepends the `unit` command, unless the script is empty.
fn with_unit(script: Vec<String>, arguments: &Arguments) -> Vec<String> {
    match script.is_empty() {
        true => script,
        false => words(&["unit", &arguments.value("unit")]).into_iter().chain(script).collect(),
    }
}

struct Disk {
    device: String,
    unit: String,
}

/// The disk and its partitions, as the result describes them.
struct PartitionTable {
    disk: Value,
    partitions: Vec<Value>,
}

impl PartitionTable {
    fn partition(&self, number: i64) -> Option<&Value> {
        self.partitions.iter().find(|partition| partition["num"] == number)
    }
}

impl Disk {
    fn read(&self, system: &System) -> Result<PartitionTable> {
        let print = ["-s", "-m", &self.device, "--", "unit", &self.unit, "print"];
        let output = system.query(&Command::new("parted").args(print))?;
        let (text, errors) = (output.text(), output.error_text());
        let is_blank = [&text, &errors].iter().any(|text| text.contains("unrecognised disk label"));
        // Any other error must fail the task. Otherwise, `mklabel` could replace an existing table.
        if let Some(table) = parse(&text, &self.unit).filter(|_| output.is_success() || is_blank) {
            return Ok(table);
        }
        // Old versions of parted do not describe a disk without a partition table.
        if is_blank {
            let disk = json!({ "dev": self.device, "table": "unknown" });
            return Ok(PartitionTable { disk, partitions: Vec::new() });
        }
        let cause = if errors.trim().is_empty() { &text } else { &errors };
        let message = format!("parted cannot read the table of {}: {}", self.device, cause.trim());
        Err(ModuleError::new(message).with("rc", output.code))
    }

    /// Runs commands of parted, if there are any.
    fn run_change(&self, script: &[String], arguments: &Arguments, system: &System) -> Result<()> {
        if script.is_empty() || system.check {
            return Ok(());
        }
        let version = system.query(&Command::new("parted").args(["--version"]))?.text();
        let fix_option = has_version(&version, &MIN_VERSION_WITH_FIX).then_some("-f");
        let align = arguments.value("align");
        let align = if align == "undefined" { Vec::new() } else { words(&["-a", &align]) };
        let command = Command::new("parted").args(["-s"]).args(fix_option).args(["-m"]).args(align);
        let command = command.args([&self.device, "--"]).args(script);
        system.run_change(&command).map(drop)
    }
}

/// Whether parted's version is at least `minimum`. `text` is the output of `parted --version`,
/// which begins like `parted (GNU parted) 3.5`.
fn has_version(text: &str, minimum: &[u32]) -> bool {
    let word = text.lines().next().and_then(|line| line.split_whitespace().last());
    let numbers = word.unwrap_or_default().split('.').map_while(|number| number.parse().ok());
    numbers.collect::<Vec<u32>>().as_slice() >= minimum
}

/// Parses the output of `parted -m`:
/// ```text
/// BYT;
/// /dev/sdb:1048576kiB:scsi:512:512:gpt:Model:;
/// 1:1024kiB:524288kiB:523264kiB:ext4:name:lvm, boot;
/// ```
/// With the units `cyl` and `chs`, the first line is `CYL;` or `CHS;`, and the disk has a second line. With `CHS;`,
/// partitions have no size.
fn parse(text: &str, unit: &str) -> Option<PartitionTable> {
    let is_begin = |line: &str| ["BYT;", "CHS;", "CYL;"].iter().any(|begin| line.ends_with(begin));
    let mut lines = text.lines().skip_while(|line| !is_begin(line));
    let has_size = !lines.next()?.ends_with("CHS;");
    let unit = unit.to_lowercase();
    let size = |text: &str| {
        let end = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
        text[..end].parse::<f64>().unwrap_or(0.0)
    };
    let line = lines.next()?.trim_end_matches(';');
    let fields: Vec<&str> = line.split(':').collect();
    let [device, whole, _, logical, physical, table, model, ..] = fields[..] else { return None };
    let disk = json!({
        "dev": device,
        "size": size(whole),
        "unit": unit,
        "logical_block": logical.parse::<u32>().ok()?,
        "physical_block": physical.parse::<u32>().ok()?,
        "table": table,
        "model": model,
    });
    let partition = |line: &str| {
        let fields: Vec<&str> = line.trim_end_matches(';').split(':').collect();
        // The name can contain colons.
        let (number, begin, end, length, kind, name, flags) = match fields[..] {
            [number, begin, end, kind, ref name @ .., flags] if !has_size && !name.is_empty() => {
                (number, begin, end, "", kind, name, flags)
            }
            [number, begin, end, length, kind, ref name @ .., flags]
                if has_size && !name.is_empty() =>
            {
                (number, begin, end, length, kind, name, flags)
            }
            _ => return None,
        };
        let flags = flags.split(',').map(str::trim).filter(|flag| !flag.is_empty());
        Some(json!({
            "num": number.parse::<i64>().ok()?,
            "begin": size(begin),
            "end": size(end),
            "size": size(length),
            "unit": unit,
            "fstype": kind,
            "name": name.join(":").replace("\\:", ":"),
            "flags": flags.collect::<Vec<_>>(),
        }))
    };
    Some(PartitionTable { disk, partitions: lines.filter_map(partition).collect() })
}

#[cfg(test)]
mod tests {
    use super::{MIN_VERSION_WITH_FIX, has_version};

    #[test]
    fn versions_are_compared_by_their_numbers() {
        for (version, fixes) in [("3.5", true), ("3.4.64.2", true), ("3.4", false), ("3.10", true)]
        {
            assert_eq!(
                has_version(&format!("parted (GNU parted) {version}\n"), &MIN_VERSION_WITH_FIX),
                fixes
            );
        }
    }
}
