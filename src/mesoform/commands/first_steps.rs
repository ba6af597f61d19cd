//! The last lines of `up`.

use mesoform_transport::shell_word;

/// The commands to try on a new cluster. `options` select it, as pairs of an option and its value.
pub fn text<'a>(options: impl IntoIterator<Item = (&'a str, &'a str)>) -> String {
    let option = |(name, value): (&str, &str)| format!(" {name} {}", shell_word(value));
    let options: String = options.into_iter().map(option).collect();
    format!(
        "Open the web UI:    mesoform ui{options}\n\
         Start a first app:  mesoform app deploy --example hello{options}\n"
    )
}
