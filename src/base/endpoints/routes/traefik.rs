//! Finds the labels with which Traefik 1 to 3 would keep clients from an app.

use super::labels::items;
use mesoform_api::labels::{Flag, Labels, Parse as _};

/// Parts of the names of middlewares and options that restrict access. A plugin may do anything.
const RESTRICTING_WORDS: [&str; 4] = ["auth", "whitelist", "allowlist", "plugin"];

/// The name of the first such label.
pub(super) fn restricting_label(labels: &Labels) -> Option<&str> {
    let own = labels.iter().filter_map(|(name, value)| {
        let rest = name.to_ascii_lowercase().strip_prefix("traefik.")?.to_owned();
        (!value.trim().is_empty()).then_some((name.as_str(), rest, value.trim()))
    });
    let own: Vec<_> = own.collect();
    // A middleware that the app defines itself has its own labels, which are checked too.
    let is_defined = |middleware: &str| {
        let middleware = middleware.to_ascii_lowercase();
        let name = middleware.split_once('@').map_or(middleware.as_str(), |(name, _)| name);
        own.iter().any(|(_, rest, _)| rest.split('.').skip(1).take(2).eq(["middlewares", name]))
    };
    let has_word = |part: &str| RESTRICTING_WORDS.iter().any(|word| part.contains(word));
    let restricts = |rest: &str, value: &str| match rest.split('.').collect::<Vec<_>>()[..] {
        ["enable"] => Flag.parse(value) != Some(true),
        [_, "routers", _, "middlewares"] | [_, "middlewares", _, "chain", "middlewares"] => {
            !items(value).all(is_defined)
        }
        [_, "routers", _, "rule"] => value.contains("ClientIP"),
        // They may demand certificates of clients.
        [_, "routers", _, "tls", "options"] => !value.starts_with("default"),
        [_, "middlewares", _, kind, ..] => has_word(kind),
        ["frontend", option, ..] | [_, "frontend", option, ..] => has_word(option),
        _ => false,
    };
    own.iter().find(|(_, rest, value)| restricts(rest, value)).map(|(name, ..)| *name)
}
