//! Finds what the operator can do about an error of an API.

/// Pairs of a lower-case phrase from a provider's error messages, and the advice for the operator.
/// The first matching pair is used.
pub type Remedies = &'static [(&'static str, &'static str)];

/// The first of `remedies` whose words occur in the error message `cause`.
pub(super) fn for_cause(remedies: Remedies, cause: &str) -> Option<&'static str> {
    let cause = cause.to_lowercase();
    remedies.iter().find(|(words, _)| cause.contains(*words)).map(|(_, remedy)| *remedy)
}

/// The remedy that follows from the HTTP status alone, for messages that match no known words.
/// `path` is the URL path of the request.
pub(super) fn for_status(status: u16, path: &str) -> Option<&'static str> {
    let is_for_machine = ["/devices/", "/servers/"].iter().any(|start| path.starts_with(start));
    Some(match status {
        300..=399 => "the API has moved: correct its URL in the inventory",
        404 | 410 if is_for_machine => "the machine was deleted; run the command again",
        404 | 410 => "check the project and the URL in the inventory",
        429 => "wait some minutes, then run the command again",
        500..=599 => "the provider reports a server error; run the command again later",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_matching_remedy_is_used() {
        let remedies: Remedies = &[("no free plan", "wait"), ("plan", "choose another plan")];
        assert_eq!(for_cause(remedies, "No free plan in sv"), Some("wait"));
        assert_eq!(for_cause(remedies, "unknown Plan"), Some("choose another plan"));
        assert_eq!(for_cause(remedies, "forbidden"), None);
    }

    #[test]
    fn status_alone_explains_only_some_errors() {
        for path in ["/devices/d1/actions", "/servers/7"] {
            assert!(for_status(404, path).is_some_and(|remedy| remedy.contains("was deleted")));
        }
        assert!(for_status(404, "/projects/p1").is_some_and(|remedy| remedy.contains("inventory")));
        assert_eq!(for_status(422, "/projects/p1/devices"), None);
    }
}
