//! The options of the program.

use crate::faults::history::FaultHistory;
use crate::generate;
use crate::history::History;
use crate::joining::history::JoinHistory;

pub const USAGE: &str = "histories [--seeds FIRST..END] [--seed N] [--steps TEXT] [--cases] [--parallel N] [--shrink N]\n\
    histories [--fault-seed N] [--faults TEXT]\n\
    histories [--joining-seed N] [--joining TEXT]";
const CASES: &str = include_str!("cases.txt");

pub struct Options {
    /// Each history with its title.
    pub histories: Vec<(String, History)>,
    /// Each gets its own cluster.
    pub fault_histories: Vec<FaultHistory>,
    pub join_histories: Vec<JoinHistory>,
    /// With a range of seeds, each kind of step must happen.
    pub needs_all_kinds: bool,
    pub parallel: usize,
    /// How many shorter histories are tried after a failure.
    pub shrink_attempts: usize,
}

impl Options {
    pub fn parse(mut words: impl Iterator<Item = String>) -> Result<Self, String> {
        let mut options = Self {
            histories: Vec::new(),
            fault_histories: Vec::new(),
            join_histories: Vec::new(),
            needs_all_kinds: false,
            parallel: 4,
            shrink_attempts: 8,
        };
        let of_seed = |seed| (format!("seed {seed}"), generate::history(seed));
        while let Some(option) = words.next() {
            let mut value = || words.next().ok_or(format!("{option} needs a value"));
            match option.as_str() {
                "--seeds" => {
                    let range = value()?;
                    let (first, end) = range.split_once("..").ok_or("--seeds needs FIRST..END")?;
                    options.histories.extend((number(first)?..number(end)?).map(of_seed));
                    options.needs_all_kinds = true;
                }
                "--seed" => options.histories.push(of_seed(number(&value()?)?)),
                "--steps" => {
                    options.histories.push(("the given steps".into(), History::parse(&value()?)?))
                }
                "--cases" => options.histories.extend(cases()?),
                "--fault-seed" => {
                    options.fault_histories.push(FaultHistory::of_seed(number(&value()?)?))
                }
                "--faults" => options.fault_histories.push(FaultHistory::parse(&value()?)?),
                "--joining-seed" => {
                    options.join_histories.push(JoinHistory::of_seed(number(&value()?)?))
                }
                "--joining" => options.join_histories.push(JoinHistory::parse(&value()?)?),
                "--parallel" => options.parallel = number::<usize>(&value()?)?.max(1),
                "--shrink" => options.shrink_attempts = number(&value()?)?,
                _ => return Err(format!("{option} is not an option")),
            }
        }
        if options.histories.is_empty()
            && options.fault_histories.is_empty()
            && options.join_histories.is_empty()
        {
            return Err("name the histories to play".into());
        }
        Ok(options)
    }
}

pub fn cases() -> Result<Vec<(String, History)>, String> {
    let lines =
        CASES.lines().zip(1..).filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    let case = |(line, number)| {
        let title = format!("cases.txt:{number}");
        let history = History::parse(line).map_err(|error| format!("{title}: {error}"))?;
        Ok((title, history))
    };
    lines.map(case).collect()
}

fn number<T: std::str::FromStr>(text: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("{text:?} is not a number"))
}
