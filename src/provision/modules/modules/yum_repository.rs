use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System, text_of};
use mesoform_value::text::to_bytes;
use serde_json::Value;

/// Adds or removes a package repository for yum and dnf.
pub struct YumRepository;

/// Options that are copied to the file.
const SETTINGS: &[Argument] = &[
    Argument::any("baseurl"),
    Argument::any("mirrorlist"),
    Argument::any("metalink"),
    Argument::any("enabled"),
    Argument::any("gpgcheck"),
    Argument::any("repo_gpgcheck"),
    Argument::any("gpgkey"),
    Argument::any("cost"),
    Argument::any("exclude").aliases(&["excludepkgs"]),
    Argument::any("includepkgs"),
    Argument::any("priority"),
    Argument::any("proxy"),
    Argument::any("sslverify").aliases(&["validate_certs"]),
    Argument::any("sslcacert").aliases(&["ca_cert"]),
    Argument::any("username"),
    Argument::any("password"),
    Argument::any("metadata_expire"),
    Argument::any("skip_if_unavailable"),
    Argument::any("module_hotfixes"),
    Argument::any("async"),
    Argument::any("bandwidth"),
    Argument::any("countme"),
    Argument::any("deltarpm_metadata_percentage"),
    Argument::any("deltarpm_percentage"),
    Argument::any("enablegroups"),
    Argument::any("failovermethod"),
    Argument::any("gpgcakey"),
    Argument::any("http_caching"),
    Argument::any("include"),
    Argument::any("ip_resolve"),
    Argument::any("keepalive"),
    Argument::any("keepcache"),
    Argument::any("metadata_expire_filter"),
    Argument::any("mirrorlist_expire"),
    Argument::any("protect"),
    Argument::any("proxy_password"),
    Argument::any("proxy_username"),
    Argument::any("retries"),
    Argument::any("s3_enabled"),
    Argument::any("ssl_check_cert_permissions"),
    Argument::any("sslclientcert").aliases(&["client_cert"]),
    Argument::any("sslclientkey").aliases(&["client_key"]),
    Argument::any("throttle"),
    Argument::any("timeout"),
    Argument::any("ui_repoid_vars"),
];

impl Module for YumRepository {
    fn names(&self) -> &'static [&'static str] {
        &["yum_repository"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("name").required(),
                Argument::text("description"),
                Argument::text("file"),
                Argument::text("state").default("present").one_of(&["present", "absent"]),
                Argument::path("reposdir").default("/etc/yum.repos.d"),
            ],
            SETTINGS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::AnyRequiredIf("state", "present", &["baseurl", "mirrorlist", "metalink"]),
            Rule::RequiredIf("state", "present", &["description"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("name");
        let file = arguments.text("file").unwrap_or_else(|| name.clone());
        let folder = arguments.required_path("reposdir")?;
        if !folder.is_dir() {
            let message = format!("Repo directory '{}' does not exist.", folder.display());
            return Err(ModuleError::new(message));
        }
        let path = folder.join(format!("{file}.repo"));
        let old = system.read_text(&path)?;
        let mut section = String::new();
        if arguments.value("state") == "present" {
            // The task's `description` becomes the setting `name`. The task's `name` becomes the
            // section header.
            let mut settings = vec![("name", arguments.value("description"))];
            for argument in SETTINGS {
                let value = arguments.any(argument.name).map(|value| match value {
                    Value::Bool(truth) => u8::from(*truth).to_string(),
                    Value::Array(items) => {
                        let is_in_one_line = matches!(argument.name, "exclude" | "includepkgs");
                        let separator = if is_in_one_line { " " } else { "\n\t" };
                        items.iter().map(text_of).collect::<Vec<_>>().join(separator)
                    }
                    other => match other.as_str() {
                        Some("yes" | "true" | "True") => "1".to_owned(),
                        Some("no" | "false" | "False") => "0".to_owned(),
                        Some(names) if matches!(argument.name, "exclude" | "includepkgs") => {
                            names.replace(',', " ")
                        }
                        _ => text_of(other).replace('\n', "\n\t"),
                    },
                });
                settings.extend(value.map(|value| (argument.name, value)));
            }
            settings.sort_unstable();
            section.push_str(&format!("[{name}]\n"));
            for (key, value) in settings {
                section.push_str(&format!("{key} = {value}\n"));
            }
            section.push('\n');
        }
        let new = with_section(old.as_deref().unwrap_or_default(), &name, &section);
        let mut diff = None;
        let changed = if new.trim().is_empty() {
            let exists = old.is_some();
            if exists {
                system.remove(&path)?;
            }
            exists
        } else {
            let write_result = system.write(
                &system.real_path(&path)?,
                &to_bytes(&new),
                &arguments.attributes()?,
            )?;
            diff = write_result.diff;
            write_result.changed
        };
        let outcome = Outcome::new(changed).with("repo", name).with_diff(diff);
        Ok(outcome.with("state", arguments.value("state")))
    }
}

/// Replaces a section of the text, or adds it at the end if it is missing. An empty `section` removes it.
fn with_section(text: &str, name: &str, section: &str) -> String {
    let header = format!("[{name}]");
    let (mut new, mut is_inside, mut is_done) = (String::new(), false, false);
    for line in text.split_inclusive('\n') {
        if line.starts_with('[') {
            is_inside = line.trim() == header;
            if is_inside && !is_done {
                new.push_str(section);
                is_done = true;
            }
        }
        if !is_inside {
            new.push_str(line);
        }
    }
    if !is_done && !section.is_empty() {
        if !new.is_empty() && !new.ends_with('\n') {
            new.push('\n');
        }
        new.push_str(section);
    }
    new
}

#[cfg(test)]
mod tests {
    use super::with_section;

    #[test]
    fn sections_are_replaced_in_place_removed_or_appended() {
        let text = "[a]\nx = 1\n\n[b]\nx = 2\n\n";
        assert_eq!(with_section(text, "a", "[a]\nx = 1\n\n"), text);
        assert_eq!(with_section(text, "a", ""), "[b]\nx = 2\n\n");
        assert_eq!(with_section("[a]", "b", "[b]\n"), "[a]\n[b]\n");
        assert_eq!(with_section("# c\n", "a", ""), "# c\n");
    }
}
