use super::lvm::table;
use crate::error::Result;
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, split_words,
};

/// Manages an LVM logical volume.
pub struct Lvol;

impl Module for Lvol {
    fn names(&self) -> &'static [&'static str] {
        &["lvol"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("vg").required(),
            Argument::text("lv"),
            Argument::text("size"),
            Argument::text("state").default("present").one_of(&["absent", "present"]),
            Argument::flag("active").default("yes"),
            Argument::flag("force"),
            Argument::text("opts"),
            Argument::text("snapshot"),
            Argument::list("pvs"),
            Argument::text("thinpool"),
            Argument::flag("shrink").default("yes"),
            Argument::flag("resizefs"),
        ]];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::AnyOf(&["lv", "thinpool"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let group = arguments.value("vg");
        let query = report_options("vg_name,size,free,vg_extent_size", &group);
        let group_row = table(Command::new("vgs").args(query), system)?
            .and_then(|rows| rows.into_iter().next());
        let Some(group_row) = group_row else {
            if arguments.value("state") == "absent" {
                let message = format!("Volume group {group} does not exist.");
                return Ok(Outcome::new(false).with("stdout", message));
            }
            return Err(ModuleError::new(format!("Volume group {group} does not exist.")));
        };
        let query = report_options("lv_name,size,lv_attr", &group);
        let volumes =
            table(Command::new("lvs").args(["-a"]).args(query), system)?.unwrap_or_default();
        let (volume, snapshot) = (arguments.text("lv"), arguments.text("snapshot"));
        let pool = arguments.text("thinpool");
        // `lvs` prints the names of hidden volumes in brackets.
        let name_of =
            |row: &Vec<String>| row.first().map(|name| name.trim_matches(['[', ']']).to_owned());
        let origin = volumes.iter().find(|row| name_of(row) == volume);
        let name = snapshot.or(volume).or(pool).unwrap_or_default();
        let existing = volumes.iter().find(|row| name_of(row).as_ref() == Some(&name));
        let target = format!("{group}/{name}");
        if arguments.value("state") == "absent" {
            if existing.is_none() {
                return Ok(Outcome::new(false).with("msg", ""));
            }
            if !arguments.flag("force") {
                let message =
                    format!("Sorry, no removal of logical volume {name} without force=true.");
                return Err(ModuleError::new(message));
            }
            system.run_change(&Command::new("lvremove").args(["--force", &target]))?;
            return Ok(Outcome::new(true));
        }
        let size = arguments.text("size").map(|size| Size::parse(&size)).transpose()?;
        let Some(existing) = existing else {
            create_volume(&group, size, arguments, system)?;
            return Ok(Outcome::new(true).with("msg", ""));
        };
        let number = |row: &[String], at: usize| -> f64 {
            row.get(at).and_then(|text| text.parse().ok()).unwrap_or(0.0)
        };
        let current = number(existing, 1);
        let mut changed = false;
        if let Some(size) = size {
            let sizes = Sizes {
                group: number(&group_row, 1),
                free: number(&group_row, 2),
                origin: origin.map_or(0.0, |origin| number(origin, 1)),
                current,
                extent: number(&group_row, 3),
            };
            changed |= resize_volume(&name, &target, &size, &sizes, arguments, system)?;
        }
        // The fifth character of `lv_attr` is `a` for active volumes.
        let is_active =
            existing.get(2).is_some_and(|attributes| attributes.chars().nth(4) == Some('a'));
        if is_active != arguments.flag("active") {
            let option = if is_active { "-an" } else { "-ay" };
            system.run_change(&Command::new("lvchange").args([option, &target]))?;
            changed = true;
        }
        // As in Ansible, the result has the size before the change.
        Ok(Outcome::new(changed).with("vg", group).with("lv", name).with("size", current))
    }
}

/// The argument `size`, such as `10g`, `+5g`, or `50%VG`.
#[derive(Debug, PartialEq)]
struct Size {
    /// `+` and `-` make the size relative to the volume's current size.
    operator: Option<char>,
    number: f64,
    /// A unit of `lvcreate --size`, or a percentage such as `%VG`.
    unit: String,
}

impl Size {
    fn parse(text: &str) -> Result<Self> {
        let bad = || ModuleError::new(format!("Bad size specification of '{text}'"));
        let operator = text.chars().next().filter(|c| matches!(c, '+' | '-'));
        let rest = text.trim_start_matches(['+', '-']);
        let end = rest.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(rest.len());
        let (number, unit) = rest.split_at(end);
        let unit = if unit.is_empty() { "m" } else { unit };
        let is_percentage = matches!(unit, "%VG" | "%PVS" | "%FREE" | "%ORIGIN");
        let is_size = unit.len() == 1 && "bBsSkKmMgGtTpPeE".contains(unit);
        let number = number.parse().map_err(|_| bad())?;
        match is_percentage || is_size {
            true => Ok(Self { operator, number, unit: unit.to_owned() }),
            false => Err(bad()),
        }
    }

    fn is_percentage(&self) -> bool {
        self.unit.starts_with('%')
    }

    /// The options of `lvcreate` and `lvextend`.
    fn options(&self) -> [String; 2] {
        let operator = self.operator.map(String::from).unwrap_or_default();
        let option = if self.is_percentage() { "-l" } else { "-L" };
        [option.to_owned(), format!("{operator}{}{}", self.number, self.unit)]
    }

    /// The size in MiB. In the options of LVM, units are powers of 1024 in both letter cases.
    fn mebibytes(&self) -> f64 {
        let bytes_per_unit = match self.unit.to_ascii_lowercase().as_str() {
            "b" => 1.0,
            "s" => 512.0,
            "k" => 1024.0,
            "g" => 1024_f64.powi(3),
            "t" => 1024_f64.powi(4),
            "p" => 1024_f64.powi(5),
            "e" => 1024_f64.powi(6),
            _ => 1024_f64.powi(2),
        };
        self.number * bytes_per_unit / 1024_f64.powi(2)
    }
}

/// Sizes in MiB.
struct Sizes {
    /// The whole volume group.
    group: f64,
    /// The free space of the volume group.
    free: f64,
    /// The volume of which the logical volume is a snapshot.
    origin: f64,
    /// The logical volume before the change.
    current: f64,
    /// LVM allocates space in units of this size.
    extent: f64,
}

fn create_volume(
    group: &str,
    size: Option<Size>,
    arguments: &Arguments,
    system: &System,
) -> Result<()> {
    let (volume, pool) = (arguments.text("lv"), arguments.text("thinpool"));
    let mut args = vec!["--yes".to_owned()];
    let options = split_words(&arguments.text("opts").unwrap_or_default())?;
    match (&volume, arguments.text("snapshot"), &pool) {
        (Some(origin), Some(snapshot), _) => {
            args.extend(size.iter().flat_map(Size::options));
            args.extend(["-s", "-n", &snapshot].map(str::to_owned));
            args.extend(options);
            args.push(format!("{group}/{origin}"));
        }
        (Some(volume), None, Some(pool)) => {
            let size = size.ok_or_else(|| ModuleError::new("No size given."))?;
            args.extend(["-n", volume, "-V"].map(str::to_owned));
            args.extend(size.options().into_iter().skip(1));
            args.extend(options);
            args.extend(["-T".to_owned(), format!("{group}/{pool}")]);
        }
        (None, _, Some(pool)) => {
            let size = size.ok_or_else(|| ModuleError::new("No size given."))?;
            args.extend(size.options());
            args.extend(options);
            args.extend(["-T".to_owned(), format!("{group}/{pool}")]);
        }
        _ => {
            let size = size.ok_or_else(|| ModuleError::new("No size given."))?;
            args.extend(["-n".to_owned(), volume.clone().unwrap_or_default()]);
            args.extend(size.options());
            args.extend(options);
            args.push(group.to_owned());
        }
    }
    args.extend(arguments.list("pvs"));
    system.run_change(&Command::new("lvcreate").args(args)).map(drop)
}

/// Grows or shrinks a volume. As in LVM, a size is rounded up to whole extents, and a percentage down.
fn resize_volume(
    name: &str,
    target: &str,
    size: &Size,
    sizes: &Sizes,
    arguments: &Arguments,
    system: &System,
) -> Result<bool> {
    let percentage_base = match size.unit.as_str() {
        "%FREE" => Some(sizes.free),
        "%VG" | "%PVS" => Some(sizes.group),
        "%ORIGIN" => Some(sizes.origin),
        _ => None,
    };
    let amount =
        percentage_base.map_or_else(|| size.mebibytes(), |whole| whole * size.number / 100.0);
    let wanted = match size.operator {
        Some('+') => sizes.current + amount,
        Some(_) => sizes.current - amount,
        // Without an operator, a percentage of the free space is added to the volume.
        None if size.unit == "%FREE" => sizes.current + amount,
        None => amount,
    };
    let extent = sizes.extent.max(f64::MIN_POSITIVE);
    let wanted = match size.is_percentage() {
        true => (wanted / extent).floor() * extent,
        false => (wanted / extent).ceil() * extent,
    };
    let verb = if wanted > sizes.current { "lvextend" } else { "lvreduce" };
    if (wanted - sizes.current).abs() < extent / 2.0
        || (verb == "lvreduce" && !arguments.flag("shrink"))
    {
        return Ok(false);
    }
    let mut args = Vec::new();
    if verb == "lvreduce" {
        if wanted <= 0.0 {
            let message = format!("Sorry, no shrinking of {name} to 0 permitted.");
            return Err(ModuleError::new(message));
        }
        if !arguments.flag("force") {
            let message = format!("Sorry, no shrinking of {name} without force=true.");
            return Err(ModuleError::new(message));
        }
        args.push("--force".to_owned());
    }
    args.extend(arguments.flag("resizefs").then(|| "--resizefs".to_owned()));
    args.extend(size.options());
    args.push(target.to_owned());
    args.extend(arguments.list("pvs").into_iter().filter(|_| verb == "lvextend"));
    system.run_change(&Command::new(verb).args(args))?;
    Ok(true)
}

/// The arguments with which `vgs` and `lvs` print these columns for [`table`], with sizes in MiB.
fn report_options<'a>(columns: &'a str, group: &'a str) -> [&'a str; 9] {
    ["--noheadings", "--nosuffix", "-o", columns, "--units", "m", "--separator", ";", group]
}

#[cfg(test)]
mod tests {
    use super::Size;

    #[test]
    fn sizes_are_parsed() {
        let size = |text| Size::parse(text).unwrap();
        assert_eq!(size("1g").mebibytes(), 1024.0);
        assert_eq!(size("10G").mebibytes(), 10240.0);
        assert_eq!(size("512").mebibytes(), 512.0);
        assert_eq!(size("2048k").mebibytes(), 2.0);
        assert_eq!(size("2048s").mebibytes(), 1.0);
        assert_eq!(size("+50%FREE").options(), ["-l", "+50%FREE"]);
        assert_eq!(size("1.5g").options(), ["-L", "1.5g"]);
        assert!(Size::parse("10x").is_err() && Size::parse("%VG").is_err());
    }
}
