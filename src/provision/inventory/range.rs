use crate::error::RangeError;

/// Maximum number of hosts per line. A larger range is almost certainly a typo.
const MAX_HOSTS: usize = 100_000;

/// Expands `web[1:3]-[a:b]`. The last range changes fastest.
pub(crate) fn expand(pattern: &str) -> Result<Vec<String>, RangeError> {
    let mut names = vec![String::new()];
    let mut rest = pattern;
    while let Some((head, after)) = rest.split_once('[') {
        let (range, tail) = after.split_once(']').ok_or(RangeError::Syntax)?;
        let parts = sequence(range)?;
        if names.len().saturating_mul(parts.len()) > MAX_HOSTS {
            return Err(RangeError::TooMany(MAX_HOSTS));
        }
        let join = |name: &String| {
            let stem = format!("{name}{head}");
            parts.iter().map(move |part| format!("{stem}{part}")).collect::<Vec<_>>()
        };
        names = names.iter().flat_map(join).collect();
        rest = tail;
    }
    for name in &mut names {
        name.push_str(rest);
    }
    Ok(names)
}

/// Expands one range: `01:03` to 01, 02, 03.
fn sequence(range: &str) -> Result<Vec<String>, RangeError> {
    let parts: Vec<&str> = range.split(':').collect();
    let (begin, end, step) = match parts[..] {
        [begin, end] => (begin, end, "1"),
        [begin, end, step] => (begin, end, step),
        _ => return Err(RangeError::Syntax),
    };
    let begin = if begin.is_empty() { "0" } else { begin };
    if end.is_empty() {
        return Err(RangeError::NoEnd);
    }
    let step = step.parse().ok().filter(|step| *step > 0).ok_or(RangeError::Step)?;
    let padded = begin.len() > 1 && begin.starts_with('0');
    if padded && begin.len() != end.len() {
        return Err(RangeError::Width);
    }
    if let (Some(first), Some(last)) = (letter(begin), letter(end)) {
        return letters(first, last, step);
    }
    numbers(begin, end, step, if padded { begin.len() } else { 0 })
}

const LETTERS: &str = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";

fn letter(bound: &str) -> Option<usize> {
    if bound.len() == 1 { LETTERS.find(bound) } else { None }
}

fn letters(first: usize, last: usize, step: usize) -> Result<Vec<String>, RangeError> {
    if first > last {
        return Err(RangeError::Backwards);
    }
    Ok(LETTERS[first..=last].chars().step_by(step).map(String::from).collect())
}

fn numbers(begin: &str, end: &str, step: usize, width: usize) -> Result<Vec<String>, RangeError> {
    let number = |bound: &str| -> Result<u64, RangeError> {
        let digits = bound.bytes().all(|b| b.is_ascii_digit());
        bound.parse().ok().filter(|_| digits).ok_or(RangeError::Bounds)
    };
    let (first, last) = (number(begin)?, number(end)?);
    if last.saturating_sub(first) / step as u64 >= MAX_HOSTS as u64 {
        return Err(RangeError::TooMany(MAX_HOSTS));
    }
    Ok((first..=last).step_by(step).map(|number| format!("{number:0width$}")).collect())
}

#[cfg(test)]
mod tests {
    use super::{RangeError, expand};

    fn names(pattern: &str) -> String {
        expand(pattern).map_or_else(|error_kind| format!("{error_kind:?}"), |names| names.join(" "))
    }

    #[test]
    fn ranges_as_ansible_expands_them() {
        assert_eq!(names("web[1:3]"), "web1 web2 web3");
        assert_eq!(names("web[01:03].x"), "web01.x web02.x web03.x");
        assert_eq!(names("[1:03]"), "1 2 3");
        assert_eq!(names("[:2]"), "0 1 2");
        assert_eq!(names("[a:c:2]x[1:2]"), "ax1 ax2 cx1 cx2");
        assert_eq!(names("[y:B]"), "y z A B");
        assert_eq!(names("[5:2]"), "");
        assert_eq!(names("plain"), "plain");
    }

    #[test]
    fn wrong_ranges_are_errors() {
        assert_eq!(names("[1:]"), "NoEnd");
        assert_eq!(names("[01:3]"), "Width");
        assert_eq!(names("[c:a]"), "Backwards");
        assert_eq!(names("[1]"), "Syntax");
        assert_eq!(names("[a:3]"), "Bounds");
        assert_eq!(names("[1:3:0]"), "Step");
        assert_eq!(expand("[1:4000000000]"), Err(RangeError::TooMany(100_000)));
        assert_eq!(expand("[1:4000][1:4000]"), Err(RangeError::TooMany(100_000)));
    }
}
