//! Filters and tests with regular expressions.

use super::arguments::{flag, if_true, str_or, text_of};
use crate::environment::Env;
use crate::filters::{Filter, Table, Test};
use crate::regex::{self, Regex};
use mesoform_modules::Captures;
use mesoform_value::{Args, Error, Result, Value, check_items};

pub const FILTERS: Table<Filter> = &[
    ("regex_escape", escape),
    ("regex_findall", find_all),
    ("regex_replace", replace),
    ("regex_search", search),
];

pub const TESTS: Table<Test> = &[
    ("match", |env, value, args| matches(env, &value, "match", args.bind([], PARAMETERS)?.1)),
    ("regex", |env, value, args| {
        let ([], [others @ .., method]) =
            args.bind([], ["pattern", "ignorecase", "multiline", "match_type"])?;
        matches(env, &value, str_or(&method, "search")?, others)
    }),
    ("search", |env, value, args| matches(env, &value, "search", args.bind([], PARAMETERS)?.1)),
];

const PARAMETERS: [&str; 3] = ["pattern", "ignorecase", "multiline"];

/// A pattern whose `search` is Python's `method`.
pub fn compile(
    env: &Env,
    source: &str,
    method: &str,
    [ignores_case, is_multiline]: [Option<Value>; 2],
) -> Result<Regex> {
    if !env.is_legacy() {
        regex::check_syntax(source)?;
    }
    let (begin, end) = match method {
        "search" => ("", ""),
        "match" => (r"\A(?:", ")"),
        "fullmatch" => (r"\A(?:", r")\Z"),
        _ => return Err(Error::unsupported("match_type must be search, match or fullmatch")),
    };
    let case = if flag(ignores_case)? { "(?i)" } else { "" };
    let lines = if flag(is_multiline)? { "(?m)" } else { "" };
    Regex::new(&[case, lines, begin, source, end].concat())
}

fn matches(
    env: &Env,
    value: &Value,
    method: &str,
    [source, flags @ ..]: [Option<Value>; 3],
) -> Result<bool> {
    Ok(compile(env, str_or(&source, "")?, method, flags)?.search(&text_of(value)?)?.is_some())
}

fn escape(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [kind]) = args.bind([], ["re_type"])?;
    let special = match str_or(&kind, "python")? {
        "python" => "()[]{}?*+-|^$\\.&~# \t\n\r\u{b}\u{c}",
        "posix_basic" => "[]^$.*\\",
        "posix_extended" => "()[]{}?*+|^$\\.",
        _ => return Err(Error::failed("re_type must be python, posix_basic or posix_extended")),
    };
    let escaped = |c: char| special.contains(c).then_some('\\').into_iter().chain([c]);
    Ok(text_of(&value)?.chars().flat_map(escaped).collect::<String>().into())
}

fn find_all(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([source], [is_multiline, ignores_case]) =
        args.bind(["regex"], ["multiline", "ignorecase"])?;
    let regex = compile(env, source.require_str()?, "search", [ignores_case, is_multiline])?;
    let mut found = Vec::new();
    regex.each_match(&text_of(&value)?, usize::MAX, |captures| {
        let group = |at: usize| Value::from(captures.get(at).map_or("", |group| group.as_str()));
        found.push(match regex.pattern().group_count() {
            count @ (0 | 1) => group(count),
            count => Value::tuple((1..=count).map(group)),
        });
        check_items(found.len())
    })?;
    Ok(found.into())
}

fn replace(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [source, replacement, flags @ .., limit, wanted]) = args.bind(
        [],
        ["pattern", "replacement", "ignorecase", "multiline", "count", "mandatory_count"],
    )?;
    let regex = compile(env, str_or(&source, "")?, "search", flags)?;
    let replacement = str_or(&replacement, "")?;
    if !env.is_legacy() {
        regex::check_replacement(replacement)?;
    }
    let limit = match limit.map_or(Ok(0), |limit| limit.require_i64())? {
        0 => usize::MAX,
        limit => usize::try_from(limit).unwrap_or(0),
    };
    let (text, count) = regex.replace(&text_of(&value)?, replacement, limit)?;
    match if_true(wanted)? {
        Some(wanted) if !wanted.equals(&count.into())? => Err(Error::failed(format!(
            "the pattern matches {count} times, and not {}",
            wanted.repr()?
        ))),
        _ => Ok(text.into()),
    }
}

fn search(env: &Env, value: Value, mut args: Args) -> Result<Value> {
    let flags = [args.take("ignorecase"), args.take("multiline")];
    // Ansible ignores other named arguments.
    args.named.retain(|(name, _)| name == "regex" || name == "value");
    let groups = args.values.split_off(args.values.len().min(1));
    let groups =
        groups.iter().map(|group| Group::read(group.require_str()?)).collect::<Result<Vec<_>>>()?;
    let ([source], []) = args.bind(["regex"], [])?;
    let (regex, text) = (compile(env, source.require_str()?, "search", flags)?, text_of(&value)?);
    match regex.search(&text)? {
        None => Ok(Value::None),
        Some(captures) if groups.is_empty() => Group::Number(0).value(&regex, &captures),
        Some(captures) => groups.iter().map(|group| group.value(&regex, &captures)).collect(),
    }
}

enum Group<'a> {
    Number(usize),
    Name(&'a str),
}

impl<'a> Group<'a> {
    fn read(text: &'a str) -> Result<Self> {
        let name = || Some(Self::Name(text.strip_prefix(r"\g<")?.rsplit_once('>')?.0));
        let digits = text
            .strip_prefix('\\')
            .and_then(|rest| rest.split(|c: char| !c.is_ascii_digit()).next());
        let group = name().or_else(|| digits?.parse().ok().map(Self::Number));
        group.ok_or_else(|| Error::failed(format!(r"'{text}' is no group such as '\1'")))
    }

    fn value(&self, regex: &Regex, captures: &Captures<'_>) -> Result<Value> {
        let at = match *self {
            Self::Number(at) => (at <= regex.pattern().group_count()).then_some(at),
            Self::Name(name) => regex.pattern().group_names().position(|known| known == Some(name)),
        };
        let at = at.ok_or_else(|| Error::failed("the pattern has no such group"))?;
        Ok(captures.get(at).map(|group| group.as_str()).into())
    }
}
