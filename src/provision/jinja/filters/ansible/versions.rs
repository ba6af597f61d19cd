//! Comparisons of versions.

use super::arguments::{flag, given, if_true, str_or, text_of};
use crate::environment::Env;
use crate::filters::{Filter, Table, Test};
use crate::python;
use crate::regex::Regex;
use mesoform_value::{Args, BigInt, Error, Result, Value};
use std::cmp::Ordering;

pub const FILTERS: Table<Filter> = &[("community.general.version_sort", sort)];
pub const TESTS: Table<Test> = &[("version", holds), ("version_compare", holds)];

/// Python converts no more digits than this to an integer.
const MAX_LENGTH: usize = 4300;

fn sort(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [reverse]) = args.bind([], ["reverse"])?;
    let keyed = |item: Value| match item.is_true()? {
        true => Ok((loose(supported(item.require_str()?)?), item)),
        // It fails only if it is compared.
        false => Ok((Value::None, item)),
    };
    let keyed = value.items()?.into_iter().map(keyed).collect::<Result<_>>()?;
    python::sorted(env, keyed, flag(reverse)?).map(Value::from)
}

fn holds(env: &Env, value: Value, args: Args) -> Result<bool> {
    let ([other], [operator, is_strict, kind]) =
        args.bind(["version"], ["operator", "strict", "version_type"])?;
    let kind = match (given(is_strict), given(kind)) {
        (Some(_), Some(_)) => return Err(Error::failed("use either strict or version_type")),
        (Some(is_strict), _) if is_strict.is_true()? => Some("strict".into()),
        (_, kind) => if_true(kind)?,
    };
    let (one, two) = (text_of(&value)?, text_of(&other)?);
    let is_version =
        |value: &Value| Ok::<_, Error>(value.is_true()? || (env.is_legacy() && value.is_number()));
    if !is_version(&value)? || !is_version(&other)? {
        return Err(Error::failed("one of the versions is empty"));
    }
    let order = order(env, str_or(&kind, "loose")?, supported(&one)?, supported(&two)?)?;
    Ok(match str_or(&operator, "eq")? {
        "==" | "=" | "eq" => order.is_eq(),
        "!=" | "<>" | "ne" => order.is_ne(),
        "<" | "lt" => order.is_lt(),
        "<=" | "le" => order.is_le(),
        ">" | "gt" => order.is_gt(),
        ">=" | "ge" => order.is_ge(),
        other => return Err(Error::failed(format!("'{other}' is not an operator for versions"))),
    })
}

fn supported(version: &str) -> Result<&str> {
    match version.len() > MAX_LENGTH || version.contains(|c: char| c.is_numeric() && !c.is_ascii())
    {
        true => {
            Err(Error::unsupported("the version is too long, or has digits that are not ASCII"))
        }
        false => Ok(version),
    }
}

fn order(env: &Env, kind: &str, one: &str, other: &str) -> Result<Ordering> {
    match kind {
        "loose" => {
            loose(one).compare(&loose(other), env.mixed_types()).ok().flatten().ok_or_else(|| {
                Error::failed(format!(
                    "cannot compare {one} with {other}: one has a word where the other has a number"
                ))
            })
        }
        "strict" => Ok(strict(one)?.cmp(&strict(other)?)),
        "semver" | "semantic" => Ok(semantic(one)?.cmp(&semantic(other)?)),
        "pep440" => Ok(Pep440::new(one)?.cmp(&Pep440::new(other)?)),
        _ => Err(Error::failed(format!(
            "version_type is {kind}; it must be loose, strict, semver, semantic or pep440"
        ))),
    }
}

/// The parts of a `LooseVersion`: numbers, words in lower case, and what else is between dots.
fn loose(version: &str) -> Value {
    let class = |byte: &u8| (byte.is_ascii_digit(), byte.is_ascii_lowercase());
    let parts =
        version.split('.').flat_map(|part| part.as_bytes().chunk_by(|a, b| class(a) == class(b)));
    let value = |part: &str| number(part).map_or_else(|| part.into(), Value::Int);
    parts.map(|part| value(&String::from_utf8_lossy(part))).collect()
}

fn number(text: &str) -> Option<BigInt> {
    text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse().ok())?
}

/// The groups of a pattern that the version must match.
fn groups<'v, const N: usize>(pattern: &str, version: &'v str) -> Result<[Option<&'v str>; N]> {
    let captures = Regex::new(pattern)?.search(version)?;
    let captures = captures.ok_or_else(|| Error::failed(format!("invalid version '{version}'")))?;
    Ok(std::array::from_fn(|at| captures.get(at + 1).map(|group| group.as_str())))
}

/// A version of Python's former `distutils`, such as `1.2` and `1.2.3b1`.
fn strict(version: &str) -> Result<Pep440> {
    let [] = groups(r"^[0-9]+(?:\.[0-9]+){1,2}(?:[ab][0-9]+)?$", version)?;
    Pep440::new(version)
}

/// The sort key of a version such as `1.2.3-rc.1+build`.
fn semantic(version: &str) -> Result<impl Ord> {
    let digits = "0|[1-9][0-9]*";
    let (name, build) = (format!("(?:{digits}|[0-9]*[a-zA-Z-][0-9a-zA-Z-]*)"), "[0-9a-zA-Z-]+");
    let pattern = format!(
        r"^({digits})\.({digits})\.({digits})(?:-({name}(?:\.{name})*))?(?:\+{build}(?:\.{build})*)?$"
    );
    let [numbers @ .., pre_release] = groups::<4>(&pattern, version)?;
    // Numbers are `Ok`, so that they sort before words.
    let names = pre_release.into_iter().flat_map(|names| names.split('.'));
    let names: Vec<_> = names.map(|name| number(name).ok_or(name)).collect();
    Ok((numbers.map(|text| text.and_then(number)), pre_release.is_none(), names))
}

/// A version of a Python package, such as `1!2.0rc1.post2.dev3+local`. The fields are compared in this order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Pep440 {
    epoch: BigInt,
    /// Without zeros at its end.
    release: Vec<BigInt>,
    pre_release: (Stage, BigInt),
    post: Option<BigInt>,
    /// `(false, N)` for `.devN`, otherwise `(true, 0)`, so that development releases sort first.
    dev: (bool, BigInt),
    /// Words sort before numbers.
    local: Option<Vec<Result<String, BigInt>>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// A development release without another stage: `1.0.dev1`.
    Dev,
    Alpha,
    Beta,
    Candidate,
    Final,
}

impl Pep440 {
    fn new(version: &str) -> Result<Self> {
        const PATTERN: &str = concat!(
            r"^v?(?:([0-9]+)!)?([0-9]+(?:\.[0-9]+)*)",
            r"(?:[._-]?(alpha|a|beta|b|preview|pre|c|rc)[._-]?([0-9]*))?",
            r"(?:-([0-9]+)|[._-]?(?:post|rev|r)[._-]?([0-9]*))?",
            r"(?:[._-]?dev[._-]?([0-9]*))?",
            r"(?:\+([a-z0-9]+(?:[._-][a-z0-9]+)*))?\Z",
        );
        let version = version.trim().to_ascii_lowercase();
        let [epoch, release, stage, pre, short_post, post, dev, local] = groups(PATTERN, &version)?;
        let count = |text: Option<&str>| text.and_then(number).unwrap_or_default();
        let mut release: Vec<_> =
            release.unwrap_or_default().split('.').filter_map(number).collect();
        while release.last() == Some(&BigInt::ZERO) {
            release.pop();
        }
        let post = short_post.or(post).map(|text| count(Some(text)));
        let stage = match stage {
            None if dev.is_some() && post.is_none() => Stage::Dev,
            None => Stage::Final,
            Some("alpha" | "a") => Stage::Alpha,
            Some("beta" | "b") => Stage::Beta,
            Some(_) => Stage::Candidate,
        };
        let part = |text: &str| number(text).map_or_else(|| Ok(text.to_owned()), Err);
        let local = local.map(|text| text.split(['.', '_', '-']).map(part).collect());
        let (pre_release, dev) = ((stage, count(pre)), (dev.is_none(), count(dev)));
        Ok(Self { epoch: count(epoch), release, pre_release, post, dev, local })
    }
}
