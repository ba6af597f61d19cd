use super::get_url::served_name;
use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::http::{HttpResponse, REQUEST_ARGUMENTS, Request};
use crate::system::{FileKind, expand_path};
use crate::{Argument, Arguments, JsonStyle, Module, ModuleError, Outcome, Rule, System, text_of};
use mesoform_value::text::{from_bytes, to_bytes};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_encode};
use reqwest::Url;
use serde_json::{Map, Value};
use std::path::{Path, PathBuf};
use std::time::Instant;

/// Sends a request to a web service.
pub struct Uri;

/// The default `Content-Type` of a body, as in Python.
const FORM_TYPE: &str = "application/x-www-form-urlencoded";

/// The prefix of arguments that set headers in old playbooks: `HEADER_Accept="text/plain"`.
const HEADER_PREFIX: &str = "HEADER_";

impl Module for Uri {
    fn names(&self) -> &'static [&'static str] {
        &["uri"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const REDIRECTS: &[&str] = &["all", "no", "none", "safe", "urllib2", "yes"];
        const FORMATS: &[&str] = &["form-multipart", "form-urlencoded", "json", "raw"];
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("method").default("GET"),
                Argument::any("body"),
                Argument::text("body_format").default("raw").one_of(FORMATS),
                Argument::text("src"),
                Argument::flag("remote_src"),
                Argument::list("status_code"),
                Argument::flag("return_content"),
                Argument::integer("timeout").default("30"),
                Argument::path("dest"),
                Argument::path("creates"),
                Argument::path("removes"),
                Argument::text("follow_redirects").default("safe").one_of(REDIRECTS),
                Argument::path("ca_path"),
                Argument::path("unix_socket"),
                Argument::any(HEADER_PREFIX).prefix(),
            ],
            REQUEST_ARGUMENTS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["body", "src"])]
    }

    fn check_value(&self, name: &str, value: &serde_json::Value) -> Result<()> {
        crate::http::check_request_value(name, value)
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        if system.check {
            return Ok(Outcome::skipped("remote module (uri) does not support check mode"));
        }
        if let Some(path) = arguments.path("creates").filter(|path| path.exists()) {
            let text = format!("skipped, since '{}' exists", path.display());
            return Ok(Outcome::new(false).with("stdout", text));
        }
        if let Some(path) = arguments.path("removes").filter(|path| !path.exists()) {
            let text = format!("skipped, since '{}' does not exist", path.display());
            return Ok(Outcome::new(false).with("stdout", text));
        }
        let request = request(arguments, system)?;
        let begin = Instant::now();
        let mut expected = arguments.list("status_code");
        if expected.is_empty() {
            expected.push("200".to_owned());
        }
        let wanted = expected.join(", ");
        let response = request.send().map_err(|error| {
            ModuleError::new(format!("Status code was -1 and not [{wanted}]: {error}"))
                .with("status", -1)
                .with("url", request.url.clone())
                .with("elapsed", begin.elapsed().as_secs())
                .with("redirected", false)
        })?;
        let text = body_text(&response);
        let redirected = response.url.trim_end_matches('/') != request.url.trim_end_matches('/');
        let mut outcome = Outcome::new(false)
            .with_all(headers(&response, &request.url))
            .with_all(json_field(&response, &text))
            .with("status", response.status)
            .with("url", response.url.clone())
            .with("redirected", redirected)
            .with("elapsed", begin.elapsed().as_secs());
        let problem = format!("HTTP Error {}: {}", response.status, response.reason);
        if !expected.contains(&response.status.to_string()) {
            let message =
                format!("Status code was {} and not [{wanted}]: {problem}", response.status);
            return Err(ModuleError::new(message).with_all(outcome.with("content", text).fields));
        }
        let message = match response.status {
            200..300 => format!("OK ({} bytes)", response.length),
            _ => problem,
        };
        outcome = outcome.with("msg", message);
        if arguments.flag("return_content") {
            outcome = outcome.with("content", text);
        }
        // A response with status 304 has no body, since the file has not changed.
        if let Some(path) = arguments.path("dest").filter(|_| response.status != 304) {
            let path = target_file(path, &response, system)?;
            let write_result = system.write(&path, &response.body, &arguments.attributes()?)?;
            outcome.changed = write_result.changed;
            outcome = outcome.with("path", path.display().to_string()).with_diff(write_result.diff);
        }
        Ok(outcome)
    }
}

/// The path of the file to write. If `dest` is a folder, the file name is taken from the response.
fn target_file(path: PathBuf, response: &HttpResponse, system: &System) -> Result<PathBuf> {
    if system.stat(&path)?.is_none_or(|file| file.kind != FileKind::Folder) {
        return Ok(path);
    }
    Ok(path.join(served_name(response)))
}

/// The value of `Content-Type`, in lower case.
fn content_type(response: &HttpResponse) -> String {
    let mut headers = response.headers.iter();
    let header = headers.find(|(name, _)| name.eq_ignore_ascii_case("content-type"));
    header.map(|(_, value)| value.to_lowercase()).unwrap_or_default()
}

/// The body as text. Its encoding is UTF-8 or, if the header says so, ISO 8859-1.
fn body_text(response: &HttpResponse) -> String {
    match content_type(response).contains("charset=iso-8859-1") {
        true => response.body.iter().map(|byte| char::from(*byte)).collect(),
        false => from_bytes(&response.body).into_owned(),
    }
}

/// The headers, with names such as `content_type`, and the cookies. `url` is the request's URL.
fn headers(response: &HttpResponse, url: &str) -> Map<String, Value> {
    let mut fields = Map::new();
    let mut cookies = Map::new();
    for (name, value) in &response.headers {
        let key = name.replace('-', "_").to_lowercase();
        if key == "set_cookie"
            && let Some((name, value)) = value.split(';').next().and_then(|c| c.split_once('='))
        {
            cookies.insert(name.trim().to_owned(), value.trim().into());
        }
        let value = match fields.get(&key) {
            Some(existing) => format!("{}, {value}", text_of(existing)),
            None => value.clone(),
        };
        fields.insert(key, value.into());
    }
    // As in Ansible, a relative `Location` is made absolute, and an absolute one is kept.
    if let Some(location) = fields.get_mut("location")
        && !text_of(location).contains("://")
        && let Ok(absolute) = Url::parse(url).and_then(|url| url.join(&text_of(location)))
    {
        *location = String::from(absolute).into();
    }
    let pair = |(name, value): (&String, &Value)| format!("{name}={}", text_of(value));
    let line = cookies.iter().map(pair).collect::<Vec<_>>().join("; ");
    fields.insert("cookies_string".to_owned(), line.into());
    fields.insert("cookies".to_owned(), cookies.into());
    fields
}

/// The field `json`, if the response is JSON.
fn json_field(response: &HttpResponse, text: &str) -> Map<String, Value> {
    let mut fields = Map::new();
    let kind = content_type(response);
    let is_json = kind.contains("json") || kind.contains("javascript");
    let value = is_json.then_some(text).and_then(|text| crate::read_json(text).ok());
    fields.extend(value.map(|value| ("json".to_owned(), value)));
    fields
}

fn request(arguments: &Arguments, system: &mut System) -> Result<Request> {
    let method = arguments.value("method").to_uppercase();
    let follows = match arguments.value("follow_redirects").as_str() {
        "no" | "none" => false,
        "safe" | "urllib2" => matches!(method.as_str(), "GET" | "HEAD"),
        _ => true,
    };
    let (content_type, body) = body(arguments, system)?;
    let mut request = Request::new(arguments, system);
    let old_headers = arguments.explicit_values().iter().filter_map(|(name, value)| {
        Some((name.strip_prefix(HEADER_PREFIX)?.to_owned(), text_of(value)))
    });
    request.headers.extend(old_headers);
    let has_type =
        request.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("content-type"));
    let content_type = content_type.filter(|_| !has_type);
    request.headers.extend(content_type.map(|kind| ("Content-Type".to_owned(), kind)));
    Ok(Request {
        method,
        body,
        follows_redirects: follows,
        authorities: arguments.path("ca_path"),
        socket: arguments.path("unix_socket"),
        ..request
    })
}

/// The value of `Content-Type`, and the content of the body.
fn body(arguments: &Arguments, system: &mut System) -> Result<(Option<String>, Option<Vec<u8>>)> {
    if let Some(source) = arguments.text("src") {
        let content = match arguments.flag("remote_src") {
            true => system.read(&expand_path(&source, &system.home))?,
            false => std::mem::take(&mut system.attachments).pop().and_then(|file| file.content),
        };
        let missing = || ModuleError::new(format!("Unable to open source file {source}"));
        return Ok((Some(FORM_TYPE.to_owned()), Some(content.ok_or_else(missing)?)));
    }
    let format = arguments.value("body_format");
    let body = match arguments.any("body") {
        Some(body) => body.clone(),
        // As in Ansible, `body_format: json` without `body` sends `null`.
        None if format == "json" => Value::Null,
        None => return Ok((None, None)),
    };
    let json = || arguments.json("body").unwrap_or_else(|| JsonStyle::default().write(&body));
    let (kind, text) = match (format.as_str(), &body) {
        ("json", Value::String(text)) => ("application/json", text.clone()),
        ("json", _) => ("application/json", json()),
        ("form-urlencoded", Value::Object(_) | Value::Array(_)) => (FORM_TYPE, form(&body)),
        ("form-multipart", Value::Object(fields)) => {
            // A hash of the fields is a safe boundary, since it cannot occur in them.
            let boundary = crate::sha1_hex(body.to_string().as_bytes());
            let kind = format!("multipart/form-data; boundary=\"{boundary}\"");
            let content = multipart(fields, &boundary, arguments.flag("remote_src"), system)?;
            return Ok((Some(kind), Some(content)));
        }
        (_, Value::Array(_) | Value::Object(_)) => (FORM_TYPE, json()),
        (_, body) => (FORM_TYPE, text_of(body)),
    };
    Ok((Some(kind.to_owned()), Some(to_bytes(&text).into_owned())))
}

/// The characters that are percent-encoded in a form, as in Python. A space becomes `+`.
const ESCAPED: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b' ').remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Encodes a mapping, whose values can be lists, or a list of pairs.
fn form(fields: &Value) -> String {
    let escape =
        |text: &str| percent_encode(&to_bytes(text), ESCAPED).to_string().replace(' ', "+");
    let mut pairs = Vec::new();
    let mut add = |name: &str, value: &Value| {
        let values = match value {
            Value::Array(values) => &values[..],
            one => std::slice::from_ref(one),
        };
        let pair = |value: &Value| format!("{}={}", escape(name), escape(&text_of(value)));
        pairs.extend(values.iter().map(pair));
    };
    for (name, value) in fields.as_object().into_iter().flatten() {
        add(name, value);
    }
    for pair in fields.as_array().into_iter().flatten() {
        if let Some([name, value]) = pair.as_array().map(Vec::as_slice) {
            add(&text_of(name), value);
        }
    }
    pairs.join("&")
}

/// A body with a part for each field. Files are read from the host if `is_remote`, and otherwise from the
/// attachments that the operator's machine has sent.
fn multipart(
    fields: &Map<String, Value>,
    boundary: &str,
    is_remote: bool,
    system: &mut System,
) -> Result<Vec<u8>> {
    let mut attachments = std::mem::take(&mut system.attachments).into_iter();
    let mut body = Vec::new();
    for (name, value) in fields {
        let text = |key: &str| value.get(key).map(text_of).filter(|text| !text.is_empty());
        let file = text("filename");
        let content = match (value, text("content"), &file) {
            (Value::Object(_), Some(content), _) => to_bytes(&content).into_owned(),
            (Value::Object(_), None, Some(file)) => {
                let content = match is_remote {
                    true => system.read(&expand_path(file, &system.home))?,
                    false => attachments.next().and_then(|file| file.content),
                };
                let missing = || ModuleError::new(format!("Unable to open source file {file}"));
                content.ok_or_else(missing)?
            }
            (Value::Object(_), None, None) => {
                return Err(ModuleError::new(format!(
                    "the field {name} of a form-multipart body needs 'content' or 'filename'"
                )));
            }
            (text, ..) => to_bytes(&text_of(text)).into_owned(),
        };
        let file = file.as_deref().map(Path::new).and_then(Path::file_name);
        let file = file.map(|file| format!("; filename=\"{}\"", file.to_string_lossy()));
        let kind = text("mime_type").unwrap_or_else(|| match value {
            Value::Object(_) => "application/octet-stream".to_owned(),
            _ => "text/plain".to_owned(),
        });
        let head = format!(
            "--{boundary}\r\nContent-Type: {kind}\r\nContent-Disposition: form-data; name=\"{name}\"{}\r\n\r\n",
            file.unwrap_or_default()
        );
        body.extend([head.as_bytes(), &content[..], b"\r\n"].concat());
    }
    body.extend(format!("--{boundary}--\r\n").into_bytes());
    Ok(body)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn body_is_decoded_with_the_charset_in_content_type() {
        for (kind, text) in [("text/html; charset=ISO-8859-1", "é"), ("text/html", "\u{10ffe9}")] {
            let headers = vec![("Content-Type".to_owned(), kind.to_owned())];
            let response = HttpResponse { headers, body: vec![0xe9], ..HttpResponse::default() };
            assert_eq!(body_text(&response), text, "{kind}");
        }
    }

    #[test]
    fn forms_are_encoded_as_in_python() {
        assert_eq!(form(&json!({"a": ["x y", "z"], "b": "ä&"})), "a=x+y&a=z&b=%C3%A4%26");
        assert_eq!(form(&json!([["a", 1], ["b", "c.d"]])), "a=1&b=c.d");
    }
}
