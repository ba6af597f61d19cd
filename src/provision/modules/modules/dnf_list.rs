//! The lists of packages and repositories that `dnf` and `yum` print.

use crate::error::Result;
use crate::system::CHANGE_TIMEOUT;
use crate::{Command, Output, System};
use serde_json::{Value, json};

/// Lists the packages that `query` selects: `installed`, `available`, `updates`, or a name. `repos` lists repositories.
/// `command` builds a package manager command from arguments.
pub fn list(
    query: &str,
    is_yum: bool,
    command: &dyn Fn(&[&str]) -> Command,
    system: &System,
) -> Result<Vec<Value>> {
    let words = match query {
        "repos" | "repositories" => vec!["repolist"],
        "installed" if !is_yum => vec!["list", "--installed"],
        "available" if !is_yum => vec!["list", "--available"],
        "updates" | "upgrades" if !is_yum => vec!["list", "--upgrades"],
        "upgrades" => vec!["list", "updates"],
        other => vec!["list", other],
    };
    // dnf or yum may download the package lists first.
    let command = command(&words).timeout(CHANGE_TIMEOUT);
    let output = system.query(&command)?;
    let is_empty = output.error_text().to_lowercase().contains("no matching packages");
    let text = if is_empty { String::new() } else { command.succeeded(output)?.text() };
    Ok(if words == ["repolist"] { repositories(&text) } else { packages(&text) })
}

/// Whether the output of a dry run (`--assumeno`) shows package changes. Parses the summary, with
/// lines such as `Install  3 Packages` or ` Installing:  3 packages`. A confirmation prompt alone
/// proves no change, since dnf also prompts when it would only mark a group as installed.
pub fn has_changes(output: &Output) -> bool {
    let text = output.text() + &output.error_text();
    let is_change = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        matches!(&words[..], [verb, count, "Package" | "Packages" | "package" | "packages", ..]
            if !verb.starts_with("Skip") && count.parse::<u32>().is_ok())
    };
    // Errors other than the declined prompt count as a change, since the result is then unknown.
    let is_complete = output.is_success() || text.contains("Operation aborted");
    !is_complete || text.lines().any(is_change)
}

/// Parses lines such as `nginx.x86_64  1:1.20.1-14.el9  @appstream`, under headings such as `Installed Packages`.
fn packages(text: &str) -> Vec<Value> {
    let (mut found, mut state) = (Vec::new(), "available");
    let mut fields: Vec<&str> = Vec::new();
    for line in text.lines().filter(|line| !line.trim().is_empty()) {
        let first = line.split_whitespace().next().unwrap_or_default();
        if fields.is_empty() && !first.contains('.') {
            state = if first == "Installed" { "installed" } else { "available" };
            continue;
        }
        // yum wraps long lines.
        fields.extend(line.split_whitespace());
        if let [name, version, repository, ..] = fields[..] {
            found.extend(package(name, version, repository, state));
            fields.clear();
        }
    }
    found
}

/// A package in Ansible's format. `state` is `installed` or `available`.
fn package(name: &str, version: &str, repository: &str, state: &str) -> Option<Value> {
    let (name, arch) = name.rsplit_once('.')?;
    let (epoch, version) = version.split_once(':').unwrap_or(("0", version));
    let (version, release) = version.rsplit_once('-')?;
    let full_name = format!("{epoch}:{name}-{version}-{release}.{arch}");
    Some(json!({
        "name": name, "arch": arch, "epoch": epoch, "version": version, "release": release,
        "repo": repository, "envra": full_name, "nevra": full_name, "yumstate": state,
    }))
}

/// Parses lines such as `epel  Extra Packages`, with a header line above them.
fn repositories(text: &str) -> Vec<Value> {
    let lines = text.lines().filter(|line| !line.starts_with("repo id") && !line.contains(": "));
    let names = lines.filter_map(|line| line.split_whitespace().next());
    // yum adds the release and the architecture: `!base/7/x86_64`.
    let names = names.filter_map(|name| name.trim_start_matches('!').split('/').next());
    names.map(|name| json!({ "repoid": name, "state": "enabled" })).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transaction_that_only_marks_groups_or_skips_packages_is_no_change() {
        let group = "Installing Groups:\n Web\n\nTransaction Summary\n=====\n";
        for (summary, end, changes) in [
            (group, "Operation aborted.\n", false),
            ("Transaction Summary\nSkip  2 Packages\n", "Operation aborted.\n", false),
            ("Transaction Summary\nInstall  2 Packages\n", "Operation aborted.\n", true),
            (" Removing:    1 package\n", "Operation aborted by the user.\n", true),
            ("", "Error: Unable to find a match: @web\n", true),
        ] {
            let output = Output { code: 1, stdout: summary.into(), stderr: end.into() };
            assert_eq!(has_changes(&output), changes, "{summary}{end}");
        }
        assert!(!has_changes(&Output { stdout: "Nothing to do.\n".into(), ..Output::default() }));
    }

    #[test]
    fn package_and_repository_lists_are_parsed() {
        let text = "Installed Packages\n\
                    jq.x86_64               1.6-14.el9            @appstream\n\
                    Available Packages\n\
                    nginx-all-modules.noarch\n\
                    \x20                       2:1.20.1-14.el9       appstream\n";
        let found = packages(text);
        let texts = |name: &str| -> Vec<&str> {
            found.iter().map(|package| package[name].as_str().unwrap()).collect()
        };
        assert_eq!(
            texts("nevra"),
            ["0:jq-1.6-14.el9.x86_64", "2:nginx-all-modules-1.20.1-14.el9.noarch"]
        );
        assert_eq!(texts("yumstate"), ["installed", "available"]);
        let found = repositories("repo id       repo name\n!base/7/x86_64  CentOS-7 - Base\n");
        assert_eq!(found, [json!({ "repoid": "base", "state": "enabled" })]);
    }
}
