//! The last lines of `up`.

/// The commands to try on a new cluster. `options` select it, each after a space.
pub fn text(options: &str) -> String {
    format!(
        "Open the web UI:    mesoform ui{options}\n\
         Start a first app:  mesoform app deploy --example hello{options}\n"
    )
}
