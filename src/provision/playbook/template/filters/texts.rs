//! Filters for strings: regular expressions, encodings, hashes, and formats such as JSON.

use super::{Filter, pattern_with_flags, type_name};
use crate::encoding::{decoded, encoded};
use crate::template::environment::Arguments;
use crate::template::rewrite::string_end;
use crate::template::values::{is_truthy, python_text};
use crate::yaml::YamlStyle;
use base64::Engine as _;
use base64::engine::general_purpose::{GeneralPurpose, STANDARD, URL_SAFE};
use mesoform_modules::{JsonStyle, Pattern, expand_replacement, text_of};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value as Json, json};
use std::path::Path;
use std::sync::Arc;

/// The characters that Python's `urllib.parse.quote` encodes if no others are marked as safe.
const URL_ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'_').remove(b'.').remove(b'-').remove(b'~');
const PATH_ESCAPED: &AsciiSet = &URL_ESCAPED.remove(b'/');
const QUERY_ESCAPED: &AsciiSet = &URL_ESCAPED.remove(b' ');

pub const FILTERS: &[(&str, Filter)] = &[
    ("b64decode", |value, call_args| {
        // As in Python, ignore line breaks, which the program `base64` inserts.
        let digits: String = text_of(&value).split_whitespace().collect();
        let bytes = base64_engine(call_args).decode(digits);
        let bytes = bytes.map_err(|error| error.to_string())?;
        decoded(bytes, &encoding(call_args))
            .map(Json::String)
            .map_err(|cause| format!("b64decode: {cause}; to copy such a file, use fetch and copy"))
    }),
    ("b64encode", |value, call_args| {
        let bytes = encoded(&text_of(&value), &encoding(call_args))?;
        Ok(base64_engine(call_args).encode(bytes).into())
    }),
    ("checksum", |value, _| Ok(mesoform_modules::sha1_hex(python_text(&value).as_bytes()).into())),
    ("comment", comment),
    ("from_json", |value, _| {
        serde_json::from_str(&text_of(&value)).map_err(|error| format!("from_json: {error}"))
    }),
    ("from_yaml", |value, _| match value {
        Json::String(text) => from_yaml(&text),
        other => Ok(other),
    }),
    ("from_yaml_all", |value, _| match value {
        Json::String(text) => documents(&text).into_iter().map(from_yaml).collect(),
        Json::Null => Ok(json!([])),
        other => Ok(other),
    }),
    ("hash", |value, call_args| {
        let name = call_args.text(0, "hashtype").unwrap_or_else(|| "sha1".to_owned());
        let hash = mesoform_modules::digest(&name, python_text(&value).as_bytes());
        hash.map(Json::String).ok_or_else(|| format!("the hash {name} is not supported"))
    }),
    ("md5", |value, _| Ok(mesoform_modules::md5_hex(python_text(&value).as_bytes()).into())),
    ("quote", |value, _| {
        let text = text_of(&value);
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "@%+=:,./-_".contains(c);
        let quoted = match !text.is_empty() && text.chars().all(is_plain) {
            true => text,
            false => format!("'{}'", text.replace('\'', "'\"'\"'")),
        };
        Ok(quoted.into())
    }),
    ("regex_escape", |value, call_args| {
        // The type `python` escapes the same characters as Python's `re.escape`.
        let kind = call_args.text(0, "re_type").unwrap_or_else(|| "python".to_owned());
        let special = match kind.as_str() {
            "python" => "()[]{}?*+-|^$\\.&~# \t\n\r\u{b}\u{c}",
            "posix_basic" => "[]^$.*\\",
            "posix_extended" => "()[]{}?*+|^$\\.",
            other => return Err(format!("regex_escape: invalid re_type {other}")),
        };
        let mut escaped = String::new();
        for c in text_of(&value).chars() {
            if special.contains(c) {
                escaped.push('\\');
            }
            escaped.push(c);
        }
        Ok(escaped.into())
    }),
    ("regex_findall", |value, call_args| {
        let pattern = regex(call_args)?;
        let text = text_of(&value);
        let found = pattern.captures_iter(&text).map(|captures| {
            let group = |at: usize| json!(captures.get(at).map_or("", |group| group.as_str()));
            match pattern.group_count() {
                0 => group(0),
                1 => group(1),
                count => (1..=count).map(group).collect(),
            }
        });
        Ok(found.collect())
    }),
    ("regex_replace", |value, call_args| {
        let replacement = call_args.text(1, "replacement").unwrap_or_default();
        let count = |at, name: &str| {
            call_args.number(at, name).and_then(|count| usize::try_from(count).ok()).unwrap_or(0)
        };
        let ignores_case = call_args.flag(2, "ignorecase");
        let pattern = pattern_with_flags(
            &call_args.text(0, "pattern").unwrap_or_default(),
            ignores_case,
            call_args.flag(3, "multiline"),
        )?;
        let (text, found) = pattern.replace(&text_of(&value), &replacement, count(4, "count"));
        match count(5, "mandatory_count") {
            wanted if wanted > 0 && wanted != found => {
                Err(format!("regex_replace: the pattern matches {found} times, and not {wanted}"))
            }
            _ => Ok(text.into()),
        }
    }),
    ("regex_search", |value, call_args| {
        let regex = call_args.text(0, "regex").unwrap_or_default();
        let named = |name: &str| call_args.named.get(name).is_some_and(is_truthy);
        let pattern = pattern_with_flags(&regex, named("ignorecase"), named("multiline"))?;
        let text = text_of(&value);
        let Some(captures) = pattern.captures(&text) else { return Ok(Json::Null) };
        let group = |group: &Json| {
            let group = text_of(group);
            let name = group.strip_prefix('\\').unwrap_or_default();
            match name.starts_with("g<") || name.starts_with(|c: char| c.is_ascii_digit()) {
                true => Ok(json!(expand_replacement(&captures, &group))),
                false => Err(format!("regex_search: '{group}' is no group such as '\\1'")),
            }
        };
        match call_args.values.get(1..) {
            Some(groups) if !groups.is_empty() => groups.iter().map(group).collect(),
            _ => Ok(json!(captures.get(0).map_or("", |group| group.as_str()))),
        }
    }),
    ("replace", |value, call_args| {
        let (text, old) = (text_of(&value), call_args.text(0, "old").unwrap_or_default());
        let new = call_args.text(1, "new").unwrap_or_default();
        let count = call_args.number(2, "count").and_then(|count| usize::try_from(count).ok());
        Ok(text.replacen(&old, &new, count.unwrap_or(usize::MAX)).into())
    }),
    ("sha1", |value, _| Ok(mesoform_modules::sha1_hex(python_text(&value).as_bytes()).into())),
    ("to_json", |value, call_args| {
        let indent = call_args
            .named
            .get("indent")
            .and_then(Json::as_u64)
            .and_then(|n| usize::try_from(n).ok());
        let is_sorted = call_args.named.get("sort_keys").is_some_and(is_truthy);
        let text =
            json_text(&value, call_args, JsonStyle { indent, is_sorted, ..JsonStyle::default() })?;
        Ok(match call_args.named.get("separators").and_then(Json::as_array).map(Vec::as_slice) {
            Some([items, keys]) => with_separators(&text, &text_of(items), &text_of(keys)),
            _ => text,
        }
        .into())
    }),
    ("to_nice_json", |value, call_args| {
        let indent =
            call_args.number(0, "indent").and_then(|n| usize::try_from(n).ok()).or(Some(4));
        let is_sorted = call_args.get(1, "sort_keys").is_none_or(is_truthy);
        let style = JsonStyle { indent, is_sorted, ..JsonStyle::default() };
        json_text(&value, call_args, style).map(Json::String)
    }),
    ("to_nice_yaml", |value, call_args| {
        let indent = call_args.number(0, "indent").unwrap_or(4);
        yaml(&value, call_args, indent, Some(false)).map(Json::String)
    }),
    ("to_uuid", |value, call_args| {
        // A version 5 UUID, by default in Ansible's namespace.
        let namespace = match call_args.text(0, "namespace") {
            Some(text) => uuid(&text).ok_or_else(|| format!("to_uuid: {text} is no UUID"))?,
            None => 0x361e_6d51_faec_444a_9079_3413_86da_8e2e,
        };
        let bytes = [&namespace.to_be_bytes()[..], text_of(&value).as_bytes()].concat();
        let hash = mesoform_modules::sha1_hex(&bytes);
        let variant = u8::from_str_radix(&hash[16..17], 16).unwrap_or(0) & 3 | 8;
        Ok(format!(
            "{}-{}-5{}-{variant:x}{}-{}",
            &hash[..8],
            &hash[8..12],
            &hash[13..16],
            &hash[17..20],
            &hash[20..32]
        )
        .into())
    }),
    ("to_yaml", |value, call_args| {
        let indent = call_args.named.get("indent").and_then(Json::as_i64).unwrap_or(2);
        yaml(&value, call_args, indent, None).map(Json::String)
    }),
    // Jinja2's own filter sorts the keys, and writes JSON that is safe in HTML.
    ("tojson", |value, call_args| {
        let indent = call_args.number(0, "indent").and_then(|n| usize::try_from(n).ok());
        let text = JsonStyle { indent, is_sorted: true, keeps_unicode: false }.write(&value);
        let escape = |text: String, c: char| text.replace(c, &format!("\\u{:04x}", u32::from(c)));
        Ok(['<', '>', '&', '\''].into_iter().fold(text, escape).into())
    }),
    ("type_debug", |value, _| Ok(type_name(&value).into())),
    ("urlencode", |value, _| {
        let pair = |pair: &Json| Some((python_text(pair.get(0)?), pair.get(1)?.clone()));
        let pairs: Vec<(String, Json)> = match value {
            Json::Object(map) => map.into_iter().collect(),
            Json::Array(pairs) => {
                pairs.iter().map(pair).collect::<Option<_>>().ok_or("urlencode takes pairs")?
            }
            one => {
                return Ok(utf8_percent_encode(&python_text(&one), PATH_ESCAPED)
                    .to_string()
                    .into());
            }
        };
        // In the query of a URL, spaces are encoded as `+`.
        let encoded =
            |text: &str| utf8_percent_encode(text, QUERY_ESCAPED).to_string().replace(' ', "+");
        let pairs = pairs
            .iter()
            .map(|(name, value)| format!("{}={}", encoded(name), encoded(&python_text(value))));
        Ok(pairs.collect::<Vec<_>>().join("&").into())
    }),
];

/// A value as YAML, with the named arguments of PyYAML.
fn yaml(
    value: &Json,
    call_args: &Arguments,
    indent: i64,
    default_flow_style: Option<bool>,
) -> Result<String, String> {
    call_args.only(&["default_flow_style", "explicit_start", "indent", "sort_keys", "width"])?;
    let indent =
        usize::try_from(indent).ok().filter(|indent| (2..10).contains(indent)).unwrap_or(2);
    let width = call_args.named.get("width").and_then(Json::as_f64);
    let style = YamlStyle {
        indent,
        width: width.map(|width| width as usize).filter(|width| *width > 2 * indent).unwrap_or(80),
        is_sorted: call_args.named.get("sort_keys").is_none_or(is_truthy),
        is_flow: match call_args.named.get("default_flow_style") {
            Some(Json::Null) => None,
            Some(style) => Some(is_truthy(style)),
            None => default_flow_style,
        },
    };
    let text = style.write(value);
    let is_block = (value.is_array() || value.is_object()) && !text.starts_with(['[', '{']);
    Ok(match call_args.named.get("explicit_start").is_some_and(is_truthy) {
        true => format!("---{}{text}", if is_block { "\n" } else { " " }),
        false => text,
    })
}

/// The pattern of `regex_findall(regex, multiline, ignorecase)`. Other filters have these arguments in another order.
fn regex(call_args: &Arguments) -> Result<Pattern, String> {
    let text = call_args.text(0, "regex").unwrap_or_default();
    pattern_with_flags(&text, call_args.flag(2, "ignorecase"), call_args.flag(1, "multiline"))
}

/// The alphabet that `b64encode(encoding, urlsafe)` and `b64decode` use.
fn base64_engine(call_args: &Arguments) -> GeneralPurpose {
    if call_args.flag(1, "urlsafe") { URL_SAFE } else { STANDARD }
}

fn encoding(call_args: &Arguments) -> String {
    call_args.text(0, "encoding").unwrap_or_else(|| "utf-8".to_owned())
}

/// A value as JSON, with the named arguments of Python's `json.dumps`.
fn json_text(value: &Json, call_args: &Arguments, style: JsonStyle) -> Result<String, String> {
    let known =
        ["ensure_ascii", "indent", "preprocess_unsafe", "separators", "sort_keys", "vault_to_text"];
    call_args.only(&known)?;
    let keeps_unicode = call_args.named.get("ensure_ascii").is_some_and(|ascii| !is_truthy(ascii));
    Ok(JsonStyle { keeps_unicode, ..style }.write(value))
}

/// Replaces the separators of items and of keys in a JSON text.
fn with_separators(json: &str, items: &str, keys: &str) -> String {
    let (mut out, mut rest) = (String::new(), json);
    while let Some(at) = rest.find(['"', ',', ':']) {
        let (before, found) = rest.split_at(at);
        let (text, length) = match &found[..1] {
            "\"" => (&found[..string_end(found)], string_end(found)),
            "," => (items, 1 + usize::from(found.starts_with(", "))),
            _ => (keys, ": ".len()),
        };
        out.extend([before, text]);
        rest = &found[length..];
    }
    out + rest
}

/// Parses a UUID such as `361e6d51-faec-444a-9079-341386da8e2e`.
fn uuid(text: &str) -> Option<u128> {
    let digits = text.trim_start_matches("urn:uuid:").trim_matches(['{', '}']).replace('-', "");
    let is_uuid = digits.len() == 32 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    u128::from_str_radix(&digits, 16).ok().filter(|_| is_uuid)
}

/// `comment(style)` with the named arguments `beginning`, `prefix`, `prefix_count`, `decoration`, `postfix`,
/// `postfix_count`, `end` and `newline`.
fn comment(value: Json, call_args: &Arguments) -> Result<Json, String> {
    const MAX_COUNT: usize = 1000;
    let style = call_args.text(0, "style").unwrap_or_else(|| "plain".to_owned());
    let (beginning, decoration, end) = match style.as_str() {
        "plain" => ("", "# ", ""),
        "erlang" => ("", "% ", ""),
        "c" => ("", "// ", ""),
        "cblock" => ("/*", " * ", " */"),
        "xml" => ("<!--", " - ", "-->"),
        other => return Err(format!("there is no comment style '{other}'")),
    };
    let option = |name: &str, default: &str| {
        call_args.named.get(name).map_or_else(|| default.to_owned(), text_of)
    };
    let count = |name: &str| option(name, "1").parse::<usize>().unwrap_or(0).min(MAX_COUNT);
    let newline = option("newline", "\n");
    let line =
        |text: &str| if text.is_empty() { String::new() } else { format!("{text}{newline}") };
    let decoration = option("decoration", decoration);
    let frame = decoration.trim_end();
    let prefix = option("prefix", frame);
    let prefix = if prefix == newline { prefix } else { line(&prefix) };
    let lines = text_of(&value).replace(&newline, &format!("{newline}{decoration}"));
    // Avoid trailing whitespace on empty lines.
    let lines = format!("{decoration}{lines}")
        .replace(&format!("{decoration}{newline}"), &format!("{frame}{newline}"));
    let postfix = format!("{newline}{}", option("postfix", frame));
    let end = option("end", end);
    let end = if end.is_empty() { end } else { format!("{newline}{end}") };
    let (before, after) =
        (prefix.repeat(count("prefix_count")), postfix.repeat(count("postfix_count")));
    Ok(format!("{}{before}{lines}{after}{end}", line(&option("beginning", beginning))).into())
}

/// The documents of a YAML text, without the `---` before them.
fn documents(text: &str) -> Vec<&str> {
    let is_start = |line: &str| {
        let rest = line.strip_prefix("---");
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(char::is_whitespace))
    };
    let (mut documents, mut begin, mut at) = (Vec::new(), 0, 0);
    for line in text.split_inclusive('\n') {
        if is_start(line) {
            documents.push(&text[begin..at]);
            begin = at + "---".len();
        }
        at += line.len();
    }
    documents.push(&text[begin..]);
    // The text before the first `---` is not a document if it has only comments and directives.
    let is_content =
        |line: &str| !matches!(line.trim_start().chars().next(), None | Some('#' | '%'));
    if !documents[0].lines().any(is_content) {
        documents.remove(0);
    }
    documents
}

fn from_yaml(text: &str) -> Result<Json, String> {
    let file: Arc<Path> = Path::new("from_yaml").into();
    let found = crate::yaml::document(text, &file).map_err(|error| error.to_string())?;
    Ok(found.map_or(Json::Null, |found| found.top.value()))
}

#[cfg(test)]
mod tests {
    use super::FILTERS;
    use crate::template::environment::Arguments;
    use serde_json::{Value, json};

    fn call(name: &str, value: &str, named: Value) -> Result<Value, String> {
        let (_, filter) = FILTERS.iter().find(|(known, _)| *known == name).unwrap();
        let named = named.as_object().cloned().unwrap();
        filter(json!(value), &Arguments { values: Vec::new(), named })
    }

    #[test]
    fn named_arguments_have_the_effect_that_they_have_in_ansible() {
        let dns = "6ba7b810-9dad-11d1-80b4-00c04fd430c8";
        for (name, value, named, expected) in [
            ("b64encode", "??>", json!({"urlsafe": true}), json!("Pz8-")),
            ("b64decode", "aGVs\nbG8=\n", json!({}), json!("hello")),
            ("comment", "a\n\nb", json!({}), json!("#\n# a\n#\n# b\n#")),
            ("comment", "a", json!({"style": "cblock"}), json!("/*\n *\n * a\n *\n */")),
            (
                "comment",
                "a",
                json!({
                    "beginning": "<", "prefix": "=", "prefix_count": 2, "decoration": "! ",
                    "postfix": "-", "postfix_count": 0, "end": ">", "newline": "\r\n",
                }),
                json!("<\r\n=\r\n=\r\n! a\r\n>"),
            ),
            ("comment", "a", json!({"prefix": "\n", "postfix": "\n"}), json!("\n# a\n\n")),
            ("regex_escape", "a_b-c/ä€.", json!({}), json!("a_b\\-c/ä€\\.")),
            ("regex_escape", "a+b.", json!({"re_type": "posix_basic"}), json!("a+b\\.")),
            ("regex_replace", "aa", json!({"pattern": "a", "mandatory_count": 2}), json!("")),
            ("to_nice_yaml", "a b", json!({"explicit_start": true}), json!("--- a b\n")),
            ("to_uuid", "a", json!({}), json!("9b6d1a0c-51b1-5093-93fc-cf09a700edff")),
            (
                "to_uuid",
                "www.example.com",
                json!({ "namespace": dns }),
                json!("2ed6657d-e927-568b-95e1-2665a8aea6a2"),
            ),
        ] {
            assert_eq!(call(name, value, named.clone()), Ok(expected), "{value} | {name}({named})");
        }
        for (name, named) in [
            ("b64encode", json!({"encoding": "ebcdic"})),
            ("regex_escape", json!({"re_type": "perl"})),
            ("regex_replace", json!({"pattern": "a", "mandatory_count": 2})),
            ("to_uuid", json!({"namespace": "dns"})),
        ] {
            assert!(call(name, "a", named.clone()).is_err(), "{name}({named})");
        }
        assert!(call("b64decode", "/w==", json!({})).unwrap_err().contains("not UTF-8"));
    }

    #[test]
    fn only_whole_markers_separate_documents() {
        for (text, expected) in [
            ("a: |\n  x\n----: 1\n--- 2\n---\n", json!([{"a": "x\n", "----": 1}, 2, null])),
            ("# a\n---\n- 1\n---\n- 2", json!([[1], [2]])),
            ("", json!([])),
        ] {
            assert_eq!(call("from_yaml_all", text, json!({})), Ok(expected), "{text}");
        }
    }
}
