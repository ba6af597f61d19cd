//! Compares generated templates with Ansible's own templating.
//!
//! We give the value of the newest Ansible, or an error. Where that version refuses, we refuse, or give the value of an older
//! supported version. `differences.txt` lists the exceptions. `tests/README.md` has the variables that select cases.

mod generator;
mod oracle;
mod report;

use crate::filters::Table;
use crate::filters::{ansible, builtin};
use crate::{Env, Environment, Kind, printed, render_string};
use generator::{Case, Grammar};
use mesoform_value::{Args, Error, Result, Value, stored};
use oracle::Oracle;
use regex::RegexSet;
use report::{Report, Verdict};
use serde_json::{Map, Value as Json};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

/// Our error where a play would run the original filter or test.
const IN_PYTHON: &str = "runs in Python";
/// Stands for our value if the evaluation panics.
const PANIC: &str = "panic";

struct Variables(Arc<Map<String, Json>>);

impl Environment for Variables {
    fn variable(self: Rc<Self>, name: &str) -> Result<Option<Value>> {
        crate::variable(&self.0, name, Some(Rc::clone(&self) as Env))
    }

    fn plugin(
        &self,
        _: Kind,
        _: &str,
        _: &[Value],
        _: &Args,
        _: Option<Error>,
    ) -> Result<Vec<Value>> {
        Err(Error::abort(IN_PYTHON))
    }
}

/// Reads a file of this folder when the test runs, so that a change needs no build.
fn read(name: &str) -> String {
    std::fs::read_to_string(format!("{}/comparison/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

fn setting<T: std::str::FromStr>(name: &str) -> Option<T> {
    std::env::var(name).ok()?.parse().ok()
}

/// The grammar with Ansible's names, and the variables that it uses.
fn describe(newest: &Oracle) -> (Grammar, Env) {
    let description = newest.ask([""]).remove(0);
    let names: Vec<_> = serde_json::from_value(description["names"].clone()).unwrap();
    let vars = Value::from_stored(&description["variables"]).to_stored().unwrap();
    let vars = vars.as_object().unwrap().clone().into();
    (Grammar::read(&names), Rc::new(Variables(vars)))
}

/// A stored value with its types, and the order of its keys.
fn shown(value: &Json) -> String {
    match value == stored::OMIT {
        true => "omit".to_owned(),
        false => Value::from_stored(value).repr().unwrap_or_else(|_| value.to_string()),
    }
}

/// `type_debug` returns these names for errors.
fn unless_marker(shown: String) -> Result<String, String> {
    match shown.as_str() {
        "'UndefinedMarker'" | "'CapturedExceptionMarker'" => Err(shown),
        _ => Ok(shown),
    }
}

struct Outcome {
    case: Case,
    ours: Result<String, String>,
    newest: Result<String, String>,
    /// Our value as text. Before 2.19, most templates have no other type.
    texts: Vec<String>,
    is_as_older: bool,
}

impl Outcome {
    /// `None` if Ansible has reached a limit.
    fn new(env: &Env, case: Case, answer: &Json) -> Option<Self> {
        let newest = match answer.get("value") {
            Some(value) => unless_marker(shown(value)),
            None => Err(answer["error"].as_str()?.to_owned()),
        };
        let mut texts = Vec::new();
        let render = || -> Result<String> {
            let value = render_string(env, &case.template)?;
            let stored = value.to_stored()?;
            texts.extend(
                [value.to_text(), printed(&Value::from_stored(&stored))].into_iter().flatten(),
            );
            Ok(shown(&stored))
        };
        let ours = catch_unwind(AssertUnwindSafe(render)).unwrap_or_else(|_| Ok(PANIC.to_owned()));
        Some(Self {
            case,
            ours: ours.map_err(|error| error.message).and_then(unless_marker),
            newest,
            texts,
            is_as_older: false,
        })
    }

    fn verdict(&self) -> Verdict {
        match (&self.ours, &self.newest) {
            (Ok(ours), Ok(newest)) if ours == newest => Verdict::Same,
            (Err(_), Err(_)) => Verdict::BothRefuse,
            (Err(error), Ok(_)) if error == IN_PYTHON => Verdict::InPython,
            (Err(_), Ok(_)) => Verdict::Refused,
            (Ok(_), _) if self.is_as_older => Verdict::AsOlder,
            (Ok(_), _) => Verdict::Different,
        }
    }

    /// The line that the report shows, and that `differences.txt` matches.
    fn line(&self) -> String {
        let [newest, ours] = [&self.newest, &self.ours]
            .map(|result| result.clone().unwrap_or_else(|error| format!("error: {error}")));
        let sorted = |text: &str| {
            let mut bytes = text.as_bytes().to_vec();
            bytes.sort_unstable();
            bytes
        };
        let note = if sorted(&ours) == sorted(&newest) { "  REORDERED" } else { "" };
        format!("{}  ANSIBLE {newest}  OURS {ours}{note}", self.case.template).replace('\n', "⏎")
    }
}

/// Asks an older version about the values that all newer ones have refused.
fn ask_older(version: &str, outcomes: &mut [Outcome]) -> Option<()> {
    let is_open =
        |outcome: &&mut Outcome| outcome.newest.is_err() && outcome.verdict() == Verdict::Different;
    let open: Vec<_> = outcomes.iter_mut().filter(is_open).collect();
    let answers =
        Oracle::install(version)?.ask(open.iter().map(|outcome| outcome.case.template.as_str()));
    for (outcome, answer) in open.into_iter().zip(answers) {
        let Some(value) = answer.get("value") else { continue };
        let is_text = version == "oldest" && outcome.texts.iter().any(|text| value == text);
        outcome.is_as_older = is_text || outcome.ours == Ok(shown(value));
        if let Err(error) = &mut outcome.newest {
            *error += &format!("  OLDER {}", shown(value));
        }
    }
    Some(())
}

/// `None` if a version of Ansible cannot be installed.
fn compare(rounds: usize, has_collections: bool) -> Option<()> {
    let mut newest = Oracle::install("newest")?;
    let (grammar, env) = describe(&newest);
    let (seed, names) =
        (setting("MESOFORM_SEED").unwrap_or(1), setting::<String>("MESOFORM_NAMES"));
    let mut cases = grammar.cases(seed, setting("MESOFORM_ROUNDS").unwrap_or(rounds));
    let is_of_collection = |case: &Case| case.subject.contains('.');
    cases.retain(|case| match &names {
        Some(names) => {
            names.split(',').any(|name| case.subject.split([' ', '.']).any(|word| word == name))
        }
        None => has_collections || !is_of_collection(case),
    });
    if cases.iter().any(is_of_collection) {
        newest.collections = Some(mesoform_skip::installed_by("roles.sh")?);
    }

    let answers = newest.ask(cases.iter().map(|case| case.template.as_str()));
    let outcome = |(case, answer)| Outcome::new(&env, case, answer);
    let mut outcomes: Vec<_> = cases.into_iter().zip(&answers).filter_map(outcome).collect();
    ask_older("", &mut outcomes)?;
    ask_older("oldest", &mut outcomes)?;

    let listed = read("differences.txt");
    let listed =
        RegexSet::new(listed.lines().filter(|line| !line.is_empty() && !line.starts_with('#')))
            .unwrap();
    let mut report = Report::default();
    for outcome in &outcomes {
        let verdict = outcome.verdict();
        let line = if verdict >= Verdict::Refused { outcome.line() } else { String::new() };
        let is_listed = !line.is_empty() && !line.ends_with(PANIC) && listed.is_match(&line);
        report.add(if is_listed { Verdict::Listed } else { verdict }, &outcome.case, line);
    }
    report.print(setting("MESOFORM_EXAMPLES").unwrap_or(3));
    assert_eq!(report.count(Verdict::Different), 0, "MESOFORM_SEED={seed}");
    assert!(names.is_some() || report.share() >= 99.0, "too many refusals; MESOFORM_SEED={seed}");
    Some(())
}

#[test]
#[ignore = "needs ansible"]
fn templates_have_ansibles_value_or_an_error() {
    compare(1, false);
}

#[test]
#[ignore = "takes minutes"]
fn templates_have_ansibles_value_or_an_error_long() {
    compare(9, true);
}

#[test]
#[ignore = "needs ansible"]
fn each_built_in_name_is_generated() {
    fn subjects<F>(kind: &str, groups: [&[Table<F>]; 2]) -> Vec<String> {
        groups
            .into_iter()
            .flatten()
            .copied()
            .flatten()
            .map(|(name, _)| format!("{kind} {name}"))
            .collect()
    }
    let Some(newest) = Oracle::install("newest") else { return };
    let (grammar, _) = describe(&newest);
    let mut missing = subjects("filter", [builtin::FILTERS, ansible::FILTERS]);
    missing.extend(subjects("test", [builtin::TESTS, ansible::TESTS]));
    missing.retain(|subject| !grammar.subjects.contains_key(subject));
    assert!(missing.is_empty(), "add typical uses to comparison/grammar: {missing:?}");
}
