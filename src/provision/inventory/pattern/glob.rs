use regex::Regex;

/// Whether an expression can match several names: a glob, or `~` and a regular expression.
pub(super) fn is_glob(expression: &str) -> bool {
    expression.starts_with('~') || expression.contains(['*', '?', '['])
}

/// Matches names against an expression.
pub(super) enum NameMatcher<'a> {
    Exact(&'a str),
    Glob(Regex),
    /// `~REGEX`, with look-around as in Python.
    Regex(fancy_regex::Regex),
}

impl<'a> NameMatcher<'a> {
    /// `~regex` matches at the start of a name. A glob must match the whole name.
    pub fn new(expression: &'a str) -> Result<Self, String> {
        let matcher = match expression.strip_prefix('~') {
            Some(regex) => fancy_regex::Regex::new(&format!("^(?:{regex})"))
                .map(Self::Regex)
                .map_err(|error| error.to_string()),
            None if is_glob(expression) => {
                Regex::new(&format!(r"(?s)\A(?:{})\z", translate(expression)))
                    .map(Self::Glob)
                    .map_err(|error| error.to_string())
            }
            None => return Ok(Self::Exact(expression)),
        };
        // Keep only the last line of the message. The lines before it repeat the expression.
        matcher.map_err(|cause| {
            cause.lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
        })
    }

    /// The positions of the matching names. `exact` looks up a name without a linear scan.
    pub fn positions<'n>(
        &self,
        names: impl Iterator<Item = &'n str>,
        exact: impl Fn(&str) -> Option<usize>,
    ) -> Vec<usize> {
        if let Self::Exact(name) = self {
            return exact(name).into_iter().collect();
        }
        names.enumerate().filter_map(|(at, name)| self.is_match(name).then_some(at)).collect()
    }

    pub fn is_match(&self, name: &str) -> bool {
        match self {
            Self::Exact(exact) => *exact == name,
            Self::Glob(regex) => regex.is_match(name),
            // A regular expression that exceeds the backtracking limit matches nothing.
            Self::Regex(regex) => regex.is_match(name).unwrap_or(false),
        }
    }
}

/// Whether a name matches a shell glob, as in Python's `fnmatch`.
pub fn matches_glob(glob: &str, name: &str) -> bool {
    if !glob.contains(['*', '?', '[']) {
        return glob == name;
    }
    let regex = Regex::new(&format!(r"(?s)\A(?:{})\z", translate(glob)));
    regex.is_ok_and(|regex| regex.is_match(name))
}

/// Translates a shell glob to a regular expression like Python's `fnmatch`.
fn translate(glob: &str) -> String {
    let mut regex = String::new();
    let mut rest = glob;
    while let Some(c) = rest.chars().next() {
        rest = &rest[c.len_utf8()..];
        match c {
            '*' => regex.push_str(".*"),
            '?' => regex.push('.'),
            '[' => match translate_set(rest) {
                Some((set, after)) => {
                    regex.push_str(&set);
                    rest = after;
                }
                None => regex.push_str(r"\["),
            },
            c => regex.push_str(&regex::escape(c.encode_utf8(&mut [0; 4]))),
        }
    }
    regex
}

/// Translates a character set after its opening bracket: `a-c]`, `!x]`, `]]`. Returns the text after it, too, or `None`
/// if the set is not closed.
fn translate_set(text: &str) -> Option<(String, &str)> {
    let (negated, body) = match text.strip_prefix('!') {
        Some(body) => (true, body),
        None => (false, text),
    };
    // A `]` at the start belongs to the set.
    let first = body.chars().next().map_or(0, char::len_utf8);
    let end = body.get(first..)?.find(']')? + first;
    let mut set = String::from(if negated { "[^" } else { "[" });
    let chars: Vec<char> = body[..end].chars().collect();
    let mut at = 0;
    let mut has_chars = false;
    while at < chars.len() {
        let (low, high, length) = match chars[at..] {
            [low, '-', high, ..] => (low, high, 3),
            [c, ..] => (c, c, 1),
            [] => break,
        };
        at += length;
        if low <= high {
            has_chars = true;
            set.push_str(&format!(r"\x{{{:x}}}-\x{{{:x}}}", low as u32, high as u32));
        }
    }
    set.push(']');
    let after = &body[end + 1..];
    // An empty set matches nothing, or everything with `!`.
    match (has_chars, negated) {
        (true, _) => Some((set, after)),
        (false, true) => Some((".".to_owned(), after)),
        (false, false) => Some((r"[^\s\S]".to_owned(), after)),
    }
}

#[cfg(test)]
mod tests {
    use super::NameMatcher;

    fn matching_names(expression: &str, names: &str) -> String {
        let names: Vec<String> = names.split(' ').map(String::from).collect();
        let exact = |name: &str| names.iter().position(|n| n == name);
        let matcher = NameMatcher::new(expression).unwrap();
        let positions = matcher.positions(names.iter().map(String::as_str), exact);
        positions.into_iter().map(|at| names[at].as_str()).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn globs_as_fnmatch() {
        assert_eq!(matching_names("web*", "web web1 aweb"), "web web1");
        assert_eq!(matching_names("web?", "web web1"), "web1");
        assert_eq!(matching_names("w[a-c1]", "wa wd w1 w-"), "wa w1");
        assert_eq!(matching_names("w[!a]", "wa wd"), "wd");
        assert_eq!(matching_names("w[]x]", "w] wx wy"), "w] wx");
        assert_eq!(matching_names("w[-a]", "w- wa wb"), "w- wa");
        assert_eq!(matching_names("w[a-]", "w- wa wb"), "w- wa");
        assert_eq!(matching_names("w[z-a]", "wa wz"), "");
        assert_eq!(matching_names("a.b*", "a.bc axbc"), "a.bc");
        assert_eq!(matching_names("w[*", "w[1 w1"), "w[1");
        assert_eq!(matching_names("~we|x", "web aweb x1"), "web x1");
        assert_eq!(matching_names("~(?!web).*1$", "web1 db1 db2"), "db1");
        assert!(NameMatcher::new("~(").is_err());
    }
}
