//! Whether the constraints of an app allow an instance on an agent.

use super::offer::{Offer, decimal};
use super::placed::{Groups, Placed};
use crate::model::{AppDefinition, Constraint, Operator, compile_full_match};
use regex::Regex;

/// The constraints of an app, with compiled patterns.
pub struct PlacementRules<'a> {
    rules: Vec<(&'a Constraint, Option<Regex>)>,
    /// The number of instances that the app should have.
    instances: usize,
    is_one_per_host: bool,
    /// For an app that mounts the volumes of another one: their host, once they exist.
    volume_host: Option<Option<String>>,
}

impl<'a> PlacementRules<'a> {
    pub fn of(app: &'a AppDefinition) -> Self {
        let pattern = |c: &Constraint| match c.operator {
            Operator::Like | Operator::Unlike => compile_full_match(c.value.as_deref()?).ok(),
            _ => None,
        };
        let rules = app.constraints.iter().map(|c| (c, pattern(c))).collect();
        Self {
            rules,
            instances: app.instances as usize,
            is_one_per_host: app.runs_on_every_agent(),
            volume_host: None,
        }
    }

    /// Without a `host`, no agent is allowed.
    pub fn only_on(self, host: Option<String>) -> Self {
        Self { volume_host: Some(host), ..self }
    }

    /// Whether an instance may be placed on `offer`. `placed` are the app's instances with the same
    /// configuration.
    pub fn allow(&self, offer: &Offer, placed: &Placed) -> bool {
        !(self.is_one_per_host && placed.on_host(&offer.host) > 0)
            && self.volume_host.as_ref().is_none_or(|host| host.as_ref() == Some(&offer.host))
            && self.check(offer, placed, None)
    }

    /// Like [`Self::allow`], only for `GROUP_BY`.
    pub fn has_room_in_groups(&self, offer: &Offer, placed: &Placed) -> bool {
        self.check(offer, placed, Some(Operator::GroupBy))
    }

    fn check(&self, offer: &Offer, placed: &Placed, only: Option<Operator>) -> bool {
        let none = Groups::default();
        let rules = self.rules.iter().zip(placed.groups.iter().chain(std::iter::repeat(&none)));
        let mut rules = rules.filter(|((it, _), _)| only.is_none_or(|only| only == it.operator));
        rules.all(|((constraint, pattern), placed)| {
            // As in Marathon, agents without the attribute only match UNLIKE.
            let Some(value) = offer.field(&constraint.field) else {
                return constraint.operator == Operator::Unlike;
            };
            // The attribute `22.10` is the number 22.1, and matches in both forms.
            let written = offer.written_attributes.get(&constraint.field);
            let forms = || std::iter::once(value).chain(written.map(String::as_str));
            let is_like =
                |p: &Regex| forms().any(|it| p.is_match(it)) || is_same_number(constraint, value);
            let is_equal = || {
                forms().any(|it| constraint.value.as_deref() == Some(it))
                    || value == normalized_value(constraint)
            };
            match constraint.operator {
                Operator::Like => pattern.as_ref().is_some_and(is_like),
                Operator::Unlike => pattern.as_ref().is_some_and(|p| !is_like(p)),
                Operator::Is => is_equal(),
                Operator::Unique => placed.size(value) == 0,
                Operator::Cluster if constraint.value.is_some() => is_equal(),
                Operator::Cluster => placed.count() == 0 || placed.is_first(value),
                Operator::MaxPer => max_per(constraint, value, placed),
                Operator::GroupBy => group_by(constraint, value, placed, self.instances),
            }
        })
    }
}

/// The value of the constraint, with numbers in the format of numeric attributes. The caller also compares the raw
/// value, since text such as a zone name may look like a number.
fn normalized_value(constraint: &Constraint) -> String {
    let value = constraint.value.as_deref().unwrap_or_default();
    let numeric = value.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    match value.parse::<f64>() {
        Ok(number) if numeric => decimal(number),
        _ => value.to_owned(),
    }
}

/// Whether the constraint's value is the number `value` with further zeros after the point.
fn is_same_number(constraint: &Constraint, value: &str) -> bool {
    let is_padded = |text: &str| text.contains('.') && text.ends_with('0') && text != value;
    constraint.value.as_deref().is_some_and(is_padded) && normalized_value(constraint) == value
}

fn max_per(constraint: &Constraint, value: &str, placed: &Groups) -> bool {
    let max: usize = constraint.value.as_deref().and_then(|v| v.parse().ok()).unwrap_or(0);
    placed.size(value) < max
}

/// GROUP_BY: distributes instances evenly over the values. If the constraint gives a number of groups, each group gets
/// an equal share, as in Marathon. Otherwise a value is allowed if it is new or has the fewest instances.
fn group_by(constraint: &Constraint, value: &str, placed: &Groups, instances: usize) -> bool {
    let count = placed.size(value);
    let Some(groups) = group_count(constraint) else { return count <= placed.smallest() };
    if count == 0 {
        return placed.count() < groups;
    }
    let (share, rest) = (instances / groups, instances % groups);
    // `rest` is the number of groups that may have one instance more than their share, and `used`
    // is the number of groups that already have one more.
    let used = placed.beyond(share);
    count < share || (count == share && used < rest)
}

fn group_count(constraint: &Constraint) -> Option<usize> {
    match constraint.value.as_deref()? {
        // As in Marathon, `inf` allows one instance for each value.
        "inf" => Some(usize::MAX),
        number => number.parse().ok().filter(|n| *n > 0),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{AppId, Instance};
    use std::collections::BTreeMap;

    #[test]
    fn values_that_look_like_numbers_match_text_and_numeric_attributes() {
        let is_allowed = |attribute: &str, value: &str| {
            let constraint = Constraint {
                field: "@zone".to_owned(),
                operator: Operator::Is,
                value: Some(value.to_owned()),
            };
            let app = AppDefinition {
                constraints: vec![constraint],
                ..AppDefinition::with_defaults(AppId::parse("/web").unwrap())
            };
            let offer = Offer {
                attributes: BTreeMap::from([("@zone".to_owned(), attribute.to_owned())]),
                ..Offer::default()
            };
            PlacementRules::of(&app).allow(&offer, &Placed::default())
        };
        assert!(is_allowed("01", "01") && is_allowed("1.10", "1.10"));
        assert!(is_allowed("2.5", "2.50") && is_allowed("eu-1", "eu-1"));
        assert!(!is_allowed("01", "2") && !is_allowed("eu-1", "eu-2"));
    }

    #[test]
    fn a_pattern_matches_a_number_that_has_lost_its_last_zero() {
        let attributes = BTreeMap::from([("release".to_owned(), "22.1".to_owned())]);
        let offer = Offer { attributes, ..Offer::default() };
        for (operator, is_allowed) in [(Operator::Like, true), (Operator::Unlike, false)] {
            let (field, value) = ("release".to_owned(), Some("22.10".to_owned()));
            let app = AppDefinition {
                constraints: vec![Constraint { field, operator, value }],
                ..AppDefinition::with_defaults(AppId::parse("/web").unwrap())
            };
            assert_eq!(PlacementRules::of(&app).allow(&offer, &Placed::default()), is_allowed);
        }
    }

    /// Whether an agent with `os:22.10` is allowed. `placed`: the attribute in the record of another instance.
    fn allows_22_10(operator: Operator, value: Option<&str>, placed: &str) -> bool {
        let os = |text: &str| BTreeMap::from([("os".to_owned(), text.to_owned())]);
        let offer =
            Offer { attributes: os("22.1"), written_attributes: os("22.10"), ..Offer::default() };
        let (field, value) = ("os".to_owned(), value.map(str::to_owned));
        let app = AppDefinition {
            constraints: vec![Constraint { field, operator, value }],
            ..AppDefinition::with_defaults(AppId::parse("/web").unwrap())
        };
        let mut others = Placed::default();
        others.add(&app, &Instance { attributes: os(placed), ..Instance::for_test(&app.id) });
        PlacementRules::of(&app).allow(&offer, &others)
    }

    #[test]
    fn an_attribute_matches_as_a_number_and_as_written() {
        for (pattern, matches) in
            [(r"22\.10", true), (r"2\d\.(04|10)", true), (r"22\.1", true), (r"22\.04", false)]
        {
            assert_eq!(allows_22_10(Operator::Like, Some(pattern), ""), matches, "{pattern}");
            assert_eq!(allows_22_10(Operator::Unlike, Some(pattern), ""), !matches, "{pattern}");
        }
        for (placed, is_same) in [("22.10", true), ("22.1", true), ("22.04", false)] {
            assert_eq!(allows_22_10(Operator::Cluster, None, placed), is_same, "{placed}");
            assert_eq!(allows_22_10(Operator::Unique, None, placed), !is_same, "{placed}");
        }
    }
}
