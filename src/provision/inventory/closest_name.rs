/// The search is slow, so only this many unknown names of a file or a host pattern get a suggestion.
pub const MAX_SUGGESTIONS: usize = 10;

/// Returns the most similar candidate, if it is similar enough to suggest for a misspelt name. Swapped letters count as
/// one edit. `-` and `_` are equal, as are upper and lower case.
pub fn closest_name<'a>(word: &str, candidates: impl Iterator<Item = &'a str>) -> Option<String> {
    let word = normalized(word);
    let limit = (word.chars().count() / 3).max(1);
    candidates
        .map(|candidate| (strsim::osa_distance(&word, &normalized(candidate)), candidate))
        .filter(|(distance, _)| *distance <= limit)
        .min()
        .map(|(_, candidate)| candidate.to_owned())
}

/// Names are truncated to this many characters before they are compared.
const MAX_LENGTH: usize = 64;

fn normalized(name: &str) -> String {
    name.to_lowercase().replace('-', "_").chars().take(MAX_LENGTH).collect()
}

#[cfg(test)]
mod tests {
    use super::closest_name;

    #[test]
    fn typo_gets_a_suggestion() {
        let groups = ["mesos_masters", "mesos_slaves", "web"];
        let near = |word| closest_name(word, groups.iter().copied());
        assert_eq!(near("mesos-master").as_deref(), Some("mesos_masters"));
        assert_eq!(near("Web").as_deref(), Some("web"));
        assert_eq!(near("wbe").as_deref(), Some("web"));
        assert_eq!(near("database"), None);
        assert_eq!(near("bwe"), None);
        assert_eq!(closest_name("hots", ["host", "port"].into_iter()).as_deref(), Some("host"));
    }
}
