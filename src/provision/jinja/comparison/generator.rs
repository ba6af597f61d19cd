//! Generates templates from the files in `grammar/`.
//!
//! An entry is `HEADER: FORM ; FORM`; indented lines have more forms. In a form, `⏎` is a line break, and `$rule` is one of
//! the forms of the entry with the header `rule`. Rules in lower case are values: the generator also puts values of other
//! kinds, and nested calls, in their place. Rules in upper case are plain syntax.
//!
//! A header such as `filter lower upper -> text` names what is compared. In its forms, `@` is each of these names, and the
//! first value is the input. With `-> text`, the forms are also nested into others, in the place of `$text`.

use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

pub struct Case {
    /// What the outermost call compares, such as `filter upper`.
    pub subject: String,
    pub is_nested: bool,
    pub template: String,
}

type Forms = BTreeMap<String, Vec<String>>;

#[derive(Default)]
pub struct Grammar {
    rules: Forms,
    /// The typical uses of each subject.
    pub subjects: Forms,
    /// The same forms, by the rule of their results.
    calls: Forms,
}

impl Grammar {
    /// `originals` are the kind, name and input of all that Ansible has. They are also generated if no file names them.
    pub fn read(originals: &[[String; 3]]) -> Self {
        let mut grammar = Self::default();
        for file in ["values", "filters", "tests", "methods", "language"] {
            let text = super::read(&format!("grammar/{file}.txt")).replace("\n    ", " ; ");
            for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
                let (header, forms) = line.split_once(": ").unwrap();
                grammar.add(header, &forms.replace('⏎', "\n"));
            }
        }
        for [kind, name, input] in originals {
            let subject = format!("{kind} {name}");
            if !grammar.subjects.contains_key(&subject) || input != "any" {
                let arguments = if kind == "attribute" { "" } else { "()" };
                grammar.add(&subject, &call(&subject, input, arguments).unwrap());
            }
        }
        grammar
    }

    fn add(&mut self, header: &str, forms: &str) {
        let forms = forms.split(" ; ");
        let (header, result) = header.split_once(" -> ").unwrap_or((header, ""));
        let Some((kind, names)) = header.split_once(' ') else {
            return self
                .rules
                .entry(header.to_owned())
                .or_default()
                .extend(forms.map(str::to_owned));
        };
        for name in names.split(' ') {
            let forms = forms.clone().map(|form| form.replace('@', name));
            self.subjects.entry(format!("{kind} {name}")).or_default().extend(forms.clone());
            self.calls.entry(result.to_owned()).or_default().extend(forms);
        }
    }

    /// Distinct cases. Each round has each subject with each kind of input, and does not depend on the other rounds.
    pub fn cases(&self, seed: u64, rounds: usize) -> Vec<Case> {
        let (mut cases, mut seen) = (Vec::new(), BTreeSet::new());
        for round in 0..rounds {
            for subject in self.subjects.keys() {
                let new = self.round(subject, (seed, round)).into_iter();
                cases.extend(new.filter(|case| seen.insert(case.template.clone())));
            }
        }
        cases
    }

    fn round(&self, subject: &str, seed: impl Hash) -> Vec<Case> {
        let seed = BuildHasherDefault::<DefaultHasher>::new().hash_one((subject, seed));
        let random = &mut StdRng::seed_from_u64(seed);
        let typical = &self.subjects[subject];
        // Each form, with the depth to which calls are nested in it.
        let mut forms = Vec::new();
        for kind in &self.rules["any"] {
            let form = typical.choose(random).unwrap();
            forms.extend(values(form).first().map(|input| (replaced(form, *input, kind), 0)));
        }
        for form in typical.iter().cycle().take(typical.len().max(3)) {
            forms.extend(
                [0, 0, *[1, 1, 2, 3].choose(random).unwrap()].map(|depth| (form.clone(), depth)),
            );
            let values = values(form);
            let argument = values.get(1..).and_then(|arguments| arguments.choose(random));
            forms.extend(argument.map(|argument| (replaced(form, *argument, "$any"), 0)));
        }
        let input = values(&typical[0]).first().map_or("any", |(_, rule)| *rule);
        forms.extend(call(subject, input, "($Arguments)").map(|form| (form, 0)));
        let case = |(form, depth): (String, usize)| {
            let mut template = self.expand(&form, depth, random);
            if !subject.starts_with("statement ") {
                template = self.rules["Template"].choose(random).unwrap().replace('@', &template);
            }
            Case { subject: subject.to_owned(), is_nested: depth > 0, template }
        };
        forms.into_iter().map(case).collect()
    }

    fn expand(&self, form: &str, depth: usize, random: &mut StdRng) -> String {
        let (mut text, mut end) = (String::new(), 0);
        for (at, rule) in placeholders(form) {
            let nests = depth > 0 && (end == 0 || *[true, false].choose(random).unwrap());
            text += &form[end..at];
            text += &match self.calls.get(rule).filter(|_| nests) {
                Some(calls) => {
                    format!("({})", self.expand(calls.choose(random).unwrap(), depth - 1, random))
                }
                None => {
                    let forms =
                        self.rules.get(rule).unwrap_or_else(|| panic!("no rule ${rule}: {form}"));
                    self.expand(forms.choose(random).unwrap(), depth, random)
                }
            };
            end = at + 1 + rule.len();
        }
        text + &form[end..]
    }
}

/// The form that calls a subject. `None` for operators and statements.
fn call(subject: &str, input: &str, arguments: &str) -> Option<String> {
    Some(match subject.split_once(' ')? {
        ("filter", name) => format!("${input} | {name}{arguments}"),
        ("test", name) => format!("${input} is {name}{arguments}"),
        ("method" | "attribute", name) => format!("(${input}).{name}{arguments}"),
        ("function", name) => format!("{name}{arguments}"),
        _ => return None,
    })
}

/// The position and name of each `$rule`.
fn placeholders(form: &str) -> impl Iterator<Item = (usize, &str)> {
    form.match_indices('$').filter_map(|(at, _)| {
        let rule = form[at + 1..].split(|c: char| !c.is_ascii_alphabetic()).next()?;
        (!rule.is_empty()).then_some((at, rule))
    })
}

fn values(form: &str) -> Vec<(usize, &str)> {
    placeholders(form).filter(|(_, rule)| rule.starts_with(char::is_lowercase)).collect()
}

fn replaced(form: &str, (at, rule): (usize, &str), value: &str) -> String {
    format!("{}({value}){}", &form[..at], &form[at + 1 + rule.len()..])
}
