//! Selects tasks by their tags.

use crate::Play;
use mesoform_inventory::closest_name;
use std::collections::BTreeSet;

/// Special tags, which are valid in `--tags` even if no task has them.
const SPECIAL: &[&str] = &["all", "always", "never", "tagged", "untagged"];

/// The selection by `--tags` and `--skip-tags`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tags {
    /// The values of `--tags`. An empty list means `all`.
    pub only: Vec<String>,
    pub skip: Vec<String>,
}

impl Tags {
    /// Whether every task runs that is not tagged `never`.
    pub(crate) fn selects_all(&self) -> bool {
        self.skip.is_empty() && (self.only.is_empty() || self.only.iter().any(|tag| tag == "all"))
    }

    /// Whether a task with these tags runs.
    pub fn selects(&self, tags: &[String]) -> bool {
        let untagged = ["untagged".to_owned()];
        let own: &[String] = if tags.is_empty() { &untagged } else { tags };
        let has = |name: &str| own.iter().any(|tag| tag == name);
        let only = |name: &str| self.only.iter().any(|tag| tag == name);
        let skips = |name: &str| self.skip.iter().any(|tag| tag == name);
        let is_named = own.iter().any(|tag| only(tag));
        let is_selected = has("always")
            || ((self.only.is_empty() || only("all")) && !has("never"))
            || is_named
            || (only("tagged") && !tags.is_empty() && !has("never"));
        let is_skipped = if skips("all") {
            !has("always") || skips("always")
        } else {
            own.iter().any(|tag| skips(tag)) || (skips("tagged") && !tags.is_empty())
        };
        is_selected && !is_skipped
    }
}

/// Warnings about values of `--tags` that match no task. There are no warnings if tasks are
/// included during the run, since such tasks can have any tags.
pub fn warnings_about_tags(plays: &[Play], tags: &Tags) -> Vec<String> {
    let tasks = || plays.iter().flat_map(|play| &play.program.tasks);
    if tasks().any(|task| task.includes_during_run()) {
        return Vec::new();
    }
    let play_tags = plays.iter().flat_map(|play| &play.tags);
    let known = tasks().flat_map(|task| &task.tags).chain(play_tags).map(String::as_str);
    let known: BTreeSet<&str> = known.chain(SPECIAL.iter().copied()).collect();
    let warning = |tag: &String| {
        let closest_name = closest_name(tag, known.iter().copied());
        let hint = closest_name.map(|name| format!("; did you mean '{name}'?"));
        format!("no task has the tag '{tag}'{}", hint.unwrap_or_default())
    };
    tags.only.iter().filter(|tag| !known.contains(tag.as_str())).map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::Tags;

    /// Each row was observed in Ansible 2.7 and 2.19.
    #[test]
    fn tags_select_as_in_ansible() {
        let tasks = [
            ("none", ""),
            ("t1", "t1"),
            ("always", "always"),
            ("never", "never"),
            ("dbg", "never dbg"),
            ("always_t1", "always t1"),
        ];
        let selected = |only: &str, skip: &str| {
            let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
            let tags = Tags { only: words(only), skip: words(skip) };
            let names =
                tasks.iter().filter(|(_, own)| tags.selects(&words(own))).map(|(name, _)| *name);
            names.collect::<Vec<_>>().join(" ")
        };
        assert_eq!(selected("", ""), "none t1 always always_t1");
        assert_eq!(selected("t1", ""), "t1 always always_t1");
        assert_eq!(selected("dbg", ""), "always dbg always_t1");
        assert_eq!(selected("never", ""), "always never dbg always_t1");
        assert_eq!(selected("", "always"), "none t1");
        assert_eq!(selected("t1", "t1"), "always");
        assert_eq!(selected("untagged", ""), "none always always_t1");
        assert_eq!(selected("tagged", ""), "t1 always always_t1");
    }
}
