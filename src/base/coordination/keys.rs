//! The keys of elections, and ranges of keys.

/// The prefix of all elections. A candidate's key is `<election>/<lease in hex>`, like in etcd's client library.
const ELECTIONS_PREFIX: &str = "/mesoform/election/";

/// The prefix of all candidates of an election.
pub fn election_prefix(election: &str) -> String {
    format!("{ELECTIONS_PREFIX}{election}/")
}

pub(crate) fn candidate_key(election: &str, lease: i64) -> String {
    format!("{ELECTIONS_PREFIX}{election}/{lease:x}")
}

/// The end of the range of all keys with `prefix`. `\0` if the range has no end, like in etcd.
pub(crate) fn prefix_end(prefix: &str) -> Vec<u8> {
    let mut end = prefix.as_bytes().to_vec();
    while let Some(last) = end.pop() {
        if last < 0xff {
            end.push(last + 1);
            return end;
        }
    }
    vec![0]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_end_is_the_next_key_after_the_prefix() {
        assert_eq!(prefix_end("/a/"), b"/a0");
        assert_eq!(prefix_end(""), [0]);
    }

    #[test]
    fn candidate_keys_are_like_etcds() {
        assert_eq!(candidate_key("master", 0x694d), "/mesoform/election/master/694d");
    }
}
