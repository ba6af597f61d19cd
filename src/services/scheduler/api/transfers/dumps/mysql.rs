//! Finds the sections in the output of `mysqldump` and `mariadb-dump`. The client continues after each error.

use super::script::{Dialect, Output};

/// The comments that begin a section without rows. A name follows them.
const OPTIONAL_SECTIONS: [(&str, &str); 5] = [
    ("-- Temporary table structure for view ", "view"),
    ("-- Temporary view structure for view ", "view"),
    ("-- Final view structure for view ", "view"),
    ("-- Dumping routines for database ", "a routine of"),
    ("-- Dumping events for database ", "an event of"),
];
const OTHER_SECTIONS: [&str; 6] = [
    "-- Current Database: ",
    "-- Table structure for table ",
    "-- Sequence structure for ",
    "-- Dumping data for table ",
    "-- Flush Grant Tables",
    "-- Dump completed",
];
/// `mysql.sh` writes this comment, and sends one line of its own before the dump.
const LEFT_OUT: &str = "-- Left out, since it is broken: ";
const LINES_BEFORE: u64 = 1;

pub struct Mysql;

impl Dialect for Mysql {
    fn last_comment(&self) -> &'static str {
        "-- Dump completed"
    }

    /// Values have no line breaks in these dumps, so they cannot look like a comment.
    fn begin_line(&mut self, line: &[u8], output: &mut Output) {
        if line.starts_with(b"-- ") {
            let comment = String::from_utf8_lossy(line);
            let optional = OPTIONAL_SECTIONS.iter().find_map(|(start, kind)| {
                Some(format!("{kind} {}", comment.strip_prefix(start)?.trim().replace('`', "")))
            });
            if optional.is_some() || OTHER_SECTIONS.iter().any(|start| comment.starts_with(start)) {
                output.begin_section(optional);
            }
            let left_out = comment.strip_prefix(LEFT_OUT);
            output.missing.extend(left_out.map(|name| format!("{} (it was broken)", name.trim())));
        } else if line.starts_with(b"INSERT ") || line.starts_with(b"REPLACE ") {
            output.begin_section(None);
        }
        output.write(line);
    }

    /// `ERROR 1146 (42S02) at line 7: Table 'shop.absent' doesn't exist`
    fn parse_error<'a>(&self, line: &'a str) -> Option<(u64, &'a str)> {
        let (place, message) = line.strip_prefix("ERROR")?.split_once(": ")?;
        let number = place.split_once(" at line ").and_then(|(_, number)| number.parse().ok());
        Some((number.unwrap_or(0u64).saturating_sub(LINES_BEFORE), message))
    }
}
