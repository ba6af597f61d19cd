//! Versions, compared as by Ansible's test `version`.

use super::filters::pattern_with_flags;
use std::cmp::Ordering;

/// Compares versions of this kind, which is the test's argument `version_type`.
///
/// # Errors
/// There is no such kind, or a version is not of this kind.
pub fn compare_as(kind: &str, one: &str, other: &str) -> Result<Ordering, String> {
    let (one, other) = (one.trim(), other.trim());
    match kind {
        "loose" => compare_loose(one, other),
        "strict" => Ok(strict(one)?.cmp(&strict(other)?)),
        "semver" | "semantic" => Ok(semantic(one)?.cmp(&semantic(other)?)),
        "pep440" => Ok(Pep440::new(one)?.cmp(&Pep440::new(other)?)),
        _ => Err(format!(
            "version_type is {kind}; it must be loose, strict, semver, semantic or pep440"
        )),
    }
}

/// Compares versions of any format, for sorting. Numeric parts compare numerically, and words
/// alphabetically. A number is newer than a word.
pub fn compare(one: &str, other: &str) -> Ordering {
    parts(one.trim()).cmp(&parts(other.trim()))
}

/// Same as [`compare`], but like Python's `LooseVersion` refuses to compare a number with a word.
fn compare_loose(one: &str, other: &str) -> Result<Ordering, String> {
    let (parts, other_parts) = (parts(one), parts(other));
    match parts.iter().zip(&other_parts).find(|(part, other)| part != other) {
        Some((Part::Number(_), Part::Word(word)) | (Part::Word(word), Part::Number(_))) => {
            Err(format!("cannot compare {one} with {other}: '{word}' is not a number"))
        }
        _ => Ok(parts.cmp(&other_parts)),
    }
}

/// Same as [`compare`], but a word is newer than a number. Old playbooks ran with Python 2, which
/// unlike Python 3 can compare a number with a string.
pub fn compare_as_python_2(one: &str, other: &str) -> Ordering {
    let (parts, other_parts) = (parts(one.trim()), parts(other.trim()));
    match parts.iter().zip(&other_parts).find(|(part, other)| part != other) {
        Some((Part::Number(_), Part::Word(_))) => Ordering::Less,
        Some((Part::Word(_), Part::Number(_))) => Ordering::Greater,
        _ => parts.cmp(&other_parts),
    }
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Word(String),
    Number(u128),
}

fn parts(version: &str) -> Vec<Part> {
    let mut parts = Vec::new();
    let mut rest = version;
    while let Some(c) = rest.chars().next() {
        let is_number = c.is_ascii_digit();
        let is_same = |c: char| c.is_ascii_digit() == is_number && c != '.';
        let end = rest.find(|c| !is_same(c)).unwrap_or(rest.len()).max(c.len_utf8());
        if c != '.' {
            parts.push(part(&rest[..end]));
        }
        rest = &rest[end..];
    }
    parts
}

fn part(text: &str) -> Part {
    text.parse::<u128>().map_or_else(|_| Part::Word(text.to_owned()), Part::Number)
}

/// A version of Python's former `distutils`, such as `1.2` and `1.2.3b1`.
fn strict(version: &str) -> Result<Pep440, String> {
    let (ignores_case, is_multiline) = (false, false);
    let pattern = pattern_with_flags(r"^\d+\.\d+(\.\d+)?([ab]\d+)?$", ignores_case, is_multiline)?;
    match pattern.is_match(version) {
        true => Pep440::new(version),
        false => Err(format!("invalid version number '{version}'")),
    }
}

/// The sort key of a version such as `1.2.3-rc.1+build`: its numbers, whether it is a final release, and its
/// pre-release identifiers. Numeric identifiers are `Ok`, so that they sort before alphanumeric ones, which are `Err`.
type Semantic = (Vec<u128>, bool, Vec<Result<u128, String>>);

fn semantic(version: &str) -> Result<Semantic, String> {
    let without_build = version.split_once('+').map_or(version, |(version, _)| version);
    let (numbers, pre_release) = match without_build.split_once('-') {
        Some((numbers, pre_release)) => (numbers, Some(pre_release)),
        None => (without_build, None),
    };
    let numbers = numbers.split('.').map(str::parse::<u128>).collect::<Result<Vec<_>, _>>();
    let numbers = numbers.ok().filter(|numbers| numbers.len() == 3);
    let numbers = numbers.ok_or_else(|| format!("invalid semantic version '{version}'"))?;
    let identifier = |text: &str| text.parse::<u128>().map_err(|_| text.to_owned());
    let identifiers: Option<Vec<_>> =
        pre_release.map(|pre_release| pre_release.split('.').map(identifier).collect());
    Ok((numbers, pre_release.is_none(), identifiers.unwrap_or_default()))
}

/// A version of a Python package, such as `1!2.0rc1.post2.dev3+local`. The fields are compared in this order.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Pep440 {
    epoch: u128,
    /// The numbers of the release, without trailing zeros.
    release: Vec<u128>,
    /// The kind of a pre-release and its number.
    pre_release: (Stage, u128),
    post: Option<u128>,
    /// `(false, N)` for `.devN`, otherwise `(true, 0)`, so that development releases sort first.
    dev: (bool, u128),
    local: Option<Vec<Part>>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// A development release without another stage: `1.0.dev1`.
    Dev,
    Alpha,
    Beta,
    Candidate,
    Final,
}

impl Pep440 {
    fn new(version: &str) -> Result<Self, String> {
        const PATTERN: &str = concat!(
            r"^v?(?:(\d+)!)?(\d+(?:\.\d+)*)",
            r"(?:[._-]?(alpha|a|beta|b|preview|pre|c|rc)[._-]?(\d+)?)?",
            r"(?:-(\d+)|[._-]?(post|rev|r)[._-]?(\d+)?)?",
            r"(?:[._-]?(dev)[._-]?(\d+)?)?",
            r"(?:\+([a-z0-9]+(?:[._-][a-z0-9]+)*))?$",
        );
        let (ignores_case, is_multiline) = (true, false);
        let pattern = pattern_with_flags(PATTERN, ignores_case, is_multiline)?;
        let captures = pattern.captures(version);
        let captures = captures.ok_or_else(|| format!("invalid version: '{version}'"))?;
        let text = |at: usize| captures.get(at).map(|group| group.as_str().to_lowercase());
        let number = |text: &str| text.parse::<u128>().unwrap_or(u128::MAX);
        let number_at = |at: usize| text(at).map_or(0, |text| number(&text));
        let mut release: Vec<u128> = text(2).unwrap_or_default().split('.').map(number).collect();
        while release.last() == Some(&0) {
            release.pop();
        }
        let post = text(5).or_else(|| text(6).map(|_| text(7).unwrap_or_default()));
        let post = post.map(|text| if text.is_empty() { 0 } else { number(&text) });
        let is_dev = text(8).is_some();
        let stage = match text(3).as_deref() {
            None if is_dev && post.is_none() => Stage::Dev,
            None => Stage::Final,
            Some("alpha" | "a") => Stage::Alpha,
            Some("beta" | "b") => Stage::Beta,
            Some(_) => Stage::Candidate,
        };
        let local = text(10).map(|text| text.split(['.', '_', '-']).map(part).collect());
        let (pre_release, dev) = ((stage, number_at(4)), (!is_dev, number_at(9)));
        Ok(Self { epoch: number_at(1), release, pre_release, post, dev, local })
    }
}

/// Whether an operator is true for this order. Returns `None` if the operator is unknown.
pub fn holds(order: Ordering, operator: &str) -> Option<bool> {
    Some(match operator {
        "==" | "=" | "eq" => order == Ordering::Equal,
        "!=" | "<>" | "ne" => order != Ordering::Equal,
        "<" | "lt" => order == Ordering::Less,
        "<=" | "le" => order != Ordering::Greater,
        ">" | "gt" => order == Ordering::Greater,
        ">=" | "ge" => order != Ordering::Less,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::{compare, compare_as, holds};

    /// Expected values are from ansible-core 2.19.
    #[test]
    fn versions_are_compared_as_in_ansible() {
        for (kind, one, operator, other) in [
            ("loose", "1.10", ">", "1.9"),
            ("loose", "2.0", "==", "2.0"),
            ("loose", "2.0.1", ">=", "2.0"),
            ("loose", "1.0a", ">", "1.0"),
            ("loose", "12.11", "lt", "13"),
            ("loose", "10.6.12-MariaDB", ">=", "10.5"),
            ("strict", "1.0", "==", "1.0.0"),
            ("strict", "1.0a1", "<", "1.0"),
            ("strict", "1.0a10", ">", "1.0a2"),
            ("strict", "1.0b1", ">", "1.0a2"),
            ("semver", "1.2.3-rc1", "<", "1.2.3"),
            ("semver", "1.2.3+b", "==", "1.2.3"),
            ("semver", "1.2.3+b-1", "==", "1.2.3"),
            ("semver", "1.2.4-rc1", ">", "1.2.3"),
            ("semver", "1.0.0-alpha.2", "<", "1.0.0-alpha.10"),
            ("semver", "1.0.0-alpha", "<", "1.0.0-alpha.1"),
            ("semantic", "1.0.0-1", "<", "1.0.0-alpha"),
            ("semantic", "1.0.0-rc10", "<", "1.0.0-rc2"),
            ("pep440", "1.0", "==", "v1.0.0"),
            ("pep440", "1.0.dev1", "<", "1.0a1"),
            ("pep440", "1.0a1.dev1", "<", "1.0a1"),
            ("pep440", "1.0-beta.2", "<", "1.0RC1"),
            ("pep440", "1.0rc10", ">", "1.0c2"),
            ("pep440", "1.0rc1", "<", "1.0"),
            ("pep440", "1.0.post1.dev2", ">", "1.0"),
            ("pep440", "1.0-1", "==", "1.0.post1"),
            ("pep440", "1.0.post", "==", "1.0r0"),
            ("pep440", "1.0+2", ">", "1.0+ubuntu"),
            ("pep440", "1!0.1", ">", "2"),
        ] {
            let order = compare_as(kind, one, other);
            let found = order.map(|order| holds(order, operator));
            assert_eq!(found, Ok(Some(true)), "{one} {operator} {other} ({kind})");
        }
        for (kind, one, other) in [
            ("loose", "v1.2", "1.1"),
            ("strict", "1", "1.1"),
            ("semver", "1.0", "1.0.1"),
            ("pep440", "1.0-SNAPSHOT", "1.0"),
            ("exact", "1", "1"),
        ] {
            assert!(compare_as(kind, one, other).is_err(), "{one} and {other} ({kind})");
        }
        assert_eq!(holds(compare("1", "1"), "~"), None);
    }

    #[test]
    fn all_versions_can_be_sorted() {
        let mut versions = ["1.0.1", "v2", "1.0a", "1.10", "1.9"];
        versions.sort_by(|one, other| compare(one, other));
        assert_eq!(versions, ["v2", "1.0a", "1.0.1", "1.9", "1.10"]);
    }
}
