use crate::fields::{Fields, items, wrong_type};
use crate::yaml::{Node, Value};
use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableKind {
    Mbr,
    Gpt,
}

/// The partitions of a disk.
#[derive(Debug, Clone, PartialEq)]
pub enum Layout {
    /// One partition.
    Single,
    /// The table and all partitions are removed.
    Removed,
    Parts(Vec<Partition>),
}

#[derive(Debug, Clone, PartialEq)]
pub struct Partition {
    percent: f64,
    /// The partition type code: two digits for MBR, or four for GPT.
    kind: Option<String>,
}

impl TableKind {
    /// Normalizes a partition type code for comparison: `82` is `8200` in GPT.
    fn code(self, kind: &str) -> String {
        let kind = kind.to_lowercase();
        match self {
            Self::Mbr => kind.trim_start_matches('0').to_owned(),
            Self::Gpt => format!("{kind:0<4}"),
        }
    }
}

impl Layout {
    /// Reads `layout`. Returns `None` if the value is missing, false or invalid; the disk then
    /// stays unchanged.
    pub fn read(fields: &mut Fields<'_>, table: TableKind) -> Option<Self> {
        let node = fields.node("layout")?;
        let location = fields.location_of("layout");
        match &node.value {
            Value::Bool(create) => return create.then_some(Self::Single),
            Value::Text(word) if word.to_lowercase() == "remove" => return Some(Self::Removed),
            Value::List(_) => {}
            _ => {
                wrong_type(
                    fields.errors,
                    node,
                    &location,
                    "true, false, remove or a list of percentages",
                );
                return None;
            }
        }
        let all = items(node, &location, fields.errors);
        let parts: Vec<Partition> =
            all.iter().filter_map(|item| read_partition(item, &location, fields)).collect();
        let percent_before_last: f64 = parts.iter().rev().skip(1).map(|part| part.percent).sum();
        if percent_before_last >= 100.0 {
            let cause = format!("{location} leaves no space for the last partition");
            fields.errors.add(node.line, cause, "use percentages of the disk");
        }
        if table == TableKind::Mbr && parts.len() > 4 {
            let cause = format!("{location} has more than four partitions");
            fields.errors.add(node.line, cause, "use `table_type: gpt`");
        }
        (!parts.is_empty()).then_some(Self::Parts(parts))
    }

    /// Whether the disk already has partitions of these types. As in cloud-init, sizes are not
    /// compared.
    pub fn matches(&self, table: TableKind, found: &[String]) -> bool {
        let parts = match self {
            // As in cloud-init, any existing partition is sufficient.
            Self::Single => return !found.is_empty(),
            Self::Removed => return found.is_empty(),
            Self::Parts(parts) => parts,
        };
        let same = |(part, found): (&Partition, &String)| {
            part.kind.as_ref().is_none_or(|kind| table.code(kind) == table.code(found))
        };
        parts.len() == found.len() && parts.iter().zip(found).all(same)
    }

    /// Size in sectors and type of each partition. The last one gets the remaining space.
    fn sizes(&self, sectors: u64) -> Vec<(Option<u64>, Option<&str>)> {
        let parts = match self {
            Self::Single => return vec![(None, None)],
            Self::Removed => return Vec::new(),
            Self::Parts(parts) => parts,
        };
        let size = |part: &Partition| (sectors as f64 * (part.percent / 100.0)) as u64;
        let last = parts.len().saturating_sub(1);
        let numbered = parts.iter().enumerate();
        numbered.map(|(n, part)| ((n < last).then(|| size(part)), part.kind.as_deref())).collect()
    }

    pub fn sfdisk_input(&self, sectors: u64) -> String {
        let line = |(size, kind): (Option<u64>, Option<&str>)| {
            let size = size.map(|size| size.to_string()).unwrap_or_default();
            format!(",{size},{}\n", kind.unwrap_or("83"))
        };
        self.sizes(sectors).into_iter().map(line).collect()
    }

    pub fn sgdisk_arguments(&self, sectors: u64) -> Vec<String> {
        let mut args = Vec::new();
        for (number, (size, kind)) in (1..).zip(self.sizes(sectors)) {
            let end = size.map_or_else(|| "0".to_owned(), |size| format!("+{size}"));
            args.extend(["-n".to_owned(), format!("{number}:0:{end}")]);
            if let Some(kind) = kind {
                args.extend(["-t".to_owned(), format!("{number}:{}", TableKind::Gpt.code(kind))]);
            }
        }
        args
    }
}

impl fmt::Display for TableKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Self::Mbr { "mbr" } else { "gpt" })
    }
}

/// Formats the layout, for example `33 % of type 82, the rest`.
impl fmt::Display for Layout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = match self {
            Self::Single => return f.write_str("one partition"),
            Self::Removed => return f.write_str("no partitions"),
            Self::Parts(parts) => parts,
        };
        for (number, part) in parts.iter().enumerate() {
            match number + 1 == parts.len() {
                true => f.write_str("the rest")?,
                false => write!(f, "{} %", part.percent)?,
            }
            if let Some(kind) = &part.kind {
                write!(f, " of type {kind}")?;
            }
            f.write_str(if number + 1 < parts.len() { ", " } else { "" })?;
        }
        Ok(())
    }
}

/// Reads a percentage, or a pair of a percentage and a type.
fn read_partition(item: &Node, location: &str, fields: &Fields<'_>) -> Option<Partition> {
    let (percent, kind) = match &item.value {
        Value::List(pair) if pair.len() == 2 => (&pair[0], pair[1].scalar_text()),
        _ => (item, None),
    };
    let percent = match percent.value {
        Value::Int(percent, _) => percent as f64,
        Value::Float(percent) => percent,
        _ => 0.0,
    };
    let is_plain = |kind: &String| kind.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    let is_valid = percent > 0.0 && percent <= 100.0 && kind.as_ref().is_none_or(is_plain);
    if !is_valid {
        wrong_type(
            fields.errors,
            item,
            location,
            "percentages, or pairs of a percentage and a type: [50, [50, 82]]",
        );
    }
    is_valid.then_some(Partition { percent, kind })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(parts: &[(f64, Option<&str>)]) -> Layout {
        let part = |(percent, kind): &(f64, Option<&str>)| Partition {
            percent: *percent,
            kind: kind.map(str::to_owned),
        };
        Layout::Parts(parts.iter().map(part).collect())
    }

    #[test]
    fn partition_arguments_match_cloud_init() {
        let layout = parts(&[(33.0, None), (33.0, Some("82")), (33.0, None)]);
        assert_eq!(layout.sfdisk_input(409_600), ",135168,83\n,135168,82\n,,83\n");
        let args = "-n 1:0:+135168 -n 2:0:+135168 -t 2:8200 -n 3:0:0";
        assert_eq!(layout.sgdisk_arguments(409_600).join(" "), args);
        assert_eq!(Layout::Single.sfdisk_input(409_600), ",,83\n");
        assert_eq!(layout.to_string(), "33 %, 33 % of type 82, the rest");
    }

    #[test]
    fn layout_matches_by_number_and_types() {
        let found =
            |kinds: &[&str]| kinds.iter().map(|kind| (*kind).to_owned()).collect::<Vec<_>>();
        let layout = parts(&[(10.0, None), (90.0, Some("82"))]);
        assert!(layout.matches(TableKind::Mbr, &found(&["c", "82"])));
        assert!(layout.matches(TableKind::Gpt, &found(&["EF00", "8200"])));
        for other in [&["83"][..], &["83", "83"], &["83", "82", "83"], &[]] {
            assert!(!layout.matches(TableKind::Mbr, &found(other)), "{other:?}");
        }
        assert!(Layout::Single.matches(TableKind::Mbr, &found(&["83", "83"])));
        assert!(
            !Layout::Removed.matches(TableKind::Mbr, &found(&["83"]))
                && Layout::Removed.matches(TableKind::Gpt, &[])
        );
    }
}
