//! Lists of hosts in messages.

const MAX_NAMES: usize = 10;

/// The first names, separated by commas, and the number of the others.
pub fn host_list(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut names = names.into_iter();
    let first: Vec<String> =
        names.by_ref().take(MAX_NAMES).map(|name| name.as_ref().to_owned()).collect();
    match names.count() {
        0 => first.join(", "),
        more => format!("{} and {more} more", first.join(", ")),
    }
}
