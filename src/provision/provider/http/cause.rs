//! Finds the message in the usual formats of error responses.

use serde_json::Value;

/// Maximum length of a message from a body that is not JSON, in characters.
const MAX_TEXT: usize = 200;

/// The message of an error response. The body can be `{"error": "…"}`,
/// `{"error": {"code": …, "message": …}}`, `{"errors": ["…"]}`, or plain text from a proxy.
pub(super) fn cause(status: reqwest::StatusCode, body: &[u8]) -> String {
    let reason = || status.canonical_reason().unwrap_or("no reason is given").to_lowercase();
    let Ok(value) = serde_json::from_slice::<Value>(body) else {
        let text = String::from_utf8_lossy(body);
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        return match text.is_empty() || text.starts_with('<') {
            true => reason(),
            false => text.chars().take(MAX_TEXT).collect(),
        };
    };
    let messages = messages(&value);
    if messages.is_empty() { reason() } else { messages.join("; ") }
}

/// Whether the API itself sent the error, and not a proxy in front of it.
pub(super) fn is_from_api(body: &[u8]) -> bool {
    serde_json::from_slice::<Value>(body).is_ok_and(|value| !messages(&value).is_empty())
}

fn messages(value: &Value) -> Vec<String> {
    let all = value["errors"].as_array().into_iter().flatten();
    std::iter::once(&value["error"]).chain(all).filter_map(message).collect()
}

/// The message of `"…"` or `{"code": …, "message": …}`.
pub(crate) fn message(error: &Value) -> Option<String> {
    if let Some(text) = error.as_str() {
        return Some(text.to_owned()).filter(|text| !text.is_empty());
    }
    let mut text = error["message"].as_str()?.to_owned();
    // Hetzner's reasons for invalid input.
    for field in error["details"]["fields"].as_array().into_iter().flatten() {
        let name = field["name"].as_str().unwrap_or("a field");
        let reasons = field["messages"].as_array().into_iter().flatten().filter_map(Value::as_str);
        text.extend(reasons.map(|reason| format!(", {name}: {reason}")));
    }
    Some(match error["code"].as_str() {
        Some(code) => format!("{text} ({code})"),
        None => text,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use reqwest::StatusCode;

    #[test]
    fn message_is_found_in_all_formats() {
        for (body, expected) in [
            (r#"{"error":"no such plan"}"#, "no such plan"),
            (r#"{"errors":["a","b"]}"#, "a; b"),
            (r#"{"errors":[{"message":"a"},null,3]}"#, "a"),
            (
                r#"{"error":{"code":"uniqueness_error","message":"taken"}}"#,
                "taken (uniqueness_error)",
            ),
            (r#"{"error":null,"errors":null}"#, "unprocessable entity"),
            ("<html><body>502</body></html>", "unprocessable entity"),
            ("upstream\n  timed out", "upstream timed out"),
            ("", "unprocessable entity"),
            ("[1]", "unprocessable entity"),
        ] {
            assert_eq!(
                cause(StatusCode::UNPROCESSABLE_ENTITY, body.as_bytes()),
                expected,
                "{body}"
            );
        }
    }
}
