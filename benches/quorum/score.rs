use crate::load::Load;
use mesoform_benches::Sample;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

/// The measured servers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServerKind {
    Mesoform,
    /// Another binary of mesoform.
    Baseline,
    Etcd,
    ZooKeeper,
}

impl fmt::Display for ServerKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(match self {
            Self::Mesoform => "mesoform",
            Self::Baseline => "baseline",
            Self::Etcd => "etcd",
            Self::ZooKeeper => "ZooKeeper",
        })
    }
}

/// The results, by row and server.
#[derive(Default)]
pub struct Score {
    /// The names of the rows, in the order of their first results.
    order: Vec<String>,
    rows: BTreeMap<(String, ServerKind), Vec<f64>>,
    units: BTreeMap<String, Unit>,
    /// Latencies and CPU time of the last round.
    remarks: BTreeMap<(String, ServerKind), String>,
    /// How long the disk needs to append and flush one block.
    flush_times: Sample,
}

#[derive(Clone, Copy, PartialEq)]
enum Unit {
    PerSecond,
    Milliseconds,
    Megabytes,
}

impl Score {
    pub fn set_flush_times(&mut self, flush_times: Sample) {
        self.flush_times = flush_times;
    }

    pub fn rate(&mut self, row: &str, kind: ServerKind, per_second: f64) {
        self.add(row, kind, Unit::PerSecond, per_second);
    }

    pub fn time(&mut self, row: &str, kind: ServerKind, took: Duration) {
        self.add(row, kind, Unit::Milliseconds, took.as_secs_f64() * 1e3);
    }

    pub fn size(&mut self, row: &str, kind: ServerKind, bytes: u64) {
        self.add(row, kind, Unit::Megabytes, bytes as f64 / 1e6);
    }

    pub fn load(&mut self, row: &str, kind: ServerKind, load: &Load) {
        self.rate(row, kind, load.per_second);
        let remark = format!("{:.1?}/{:.1?}/{:.0?}", load.median, load.p99, load.cpu);
        self.remarks.insert((row.to_owned(), kind), remark);
    }

    fn add(&mut self, row: &str, kind: ServerKind, unit: Unit, value: f64) {
        if !self.order.iter().any(|known| known == row) {
            self.order.push(row.to_owned());
        }
        self.units.insert(row.to_owned(), unit);
        self.rows.entry((row.to_owned(), kind)).or_default().push(value);
    }

    pub fn print(&self) {
        println!(
            "\nappend 4 KiB and flush: {:.2?} (median), {:.2?} (slowest)\n\
             ratio: above 1, mesoform is better than the other server\n",
            self.flush_times.median(),
            self.flush_times.slowest()
        );
        let servers: BTreeSet<ServerKind> = self.rows.keys().map(|(_, kind)| *kind).collect();
        let titles: String = servers.iter().map(|&kind| columns(kind, kind, "ratio")).collect();
        println!("{:<38}{titles}  median/p99/CPU per response, in the last round", "");
        for row in &self.order {
            self.print_row(row, &servers);
        }
    }

    fn print_row(&self, row: &str, servers: &BTreeSet<ServerKind>) {
        let mut cells = String::new();
        let mut remarks = Vec::new();
        for &kind in servers {
            let (result, ratio) = self.cell(row, kind);
            cells += &columns(kind, result, &ratio);
            remarks.extend(self.remarks.get(&(row.to_owned(), kind)).map(String::as_str));
        }
        println!("{row:<38}{cells}  {}", remarks.join(", "));
    }

    /// Returns the result of a server and its ratio to mesoform's result, or dashes if there is no
    /// result. A ratio above 1 means that mesoform is better.
    fn cell(&self, row: &str, kind: ServerKind) -> (String, String) {
        let unit = self.units[row];
        let (Some(mesoform), Some(value)) =
            (self.median(row, ServerKind::Mesoform), self.median(row, kind))
        else {
            return ("-".to_owned(), "-".to_owned());
        };
        let ratio = match unit {
            Unit::PerSecond => mesoform / value,
            Unit::Milliseconds | Unit::Megabytes => value / mesoform,
        };
        let text = match unit {
            Unit::PerSecond => format!("{value:.0}/s"),
            Unit::Milliseconds => format!("{value:.1} ms"),
            Unit::Megabytes => format!("{value:.1} MB"),
        };
        (text, format!("{ratio:.2}x"))
    }

    fn median(&self, row: &str, kind: ServerKind) -> Option<f64> {
        let mut values = self.rows.get(&(row.to_owned(), kind)).cloned().unwrap_or_default();
        values.sort_by(f64::total_cmp);
        values.get(values.len() / 2).copied()
    }
}

/// The columns of one server. Ratios are relative to mesoform, so it has no column for them.
fn columns(kind: ServerKind, result: impl fmt::Display, ratio: &str) -> String {
    match kind {
        ServerKind::Mesoform => format!(" {result:>9}"),
        _ => format!(" {result:>9} {ratio:>7}"),
    }
}
