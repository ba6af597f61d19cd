use super::{Facts, file_text};
use mesoform_hostfiles::OsRelease;
use mesoform_platform::IS_LINUX;
use nix::sys::utsname::{UtsName, uname};
use serde_json::json;
use std::ffi::OsStr;

/// The distribution, the kernel and the architecture.
pub fn facts() -> Facts {
    let release = OsRelease::of_this_host();
    let value = |name: &str| release.get(name).unwrap_or_default().to_owned();
    let id = value("ID");
    let name = distribution_name(&id, &value("NAME"));
    let version = match id.as_str() {
        // `/etc/os-release` lacks the minor version on these distributions.
        "debian" => Some(file_text("/etc/debian_version")).filter(|version| version.contains('.')),
        "centos" => release_version(&file_text("/etc/centos-release")),
        _ => None,
    };
    let version = version.unwrap_or_else(|| value("VERSION_ID"));
    let codename = match value("VERSION_CODENAME") {
        codename if !codename.is_empty() => codename,
        _ => in_parentheses(&value("VERSION")).unwrap_or_else(|| "NA".to_owned()),
    };
    let family = family(&id, &value("ID_LIKE"));
    let (file, variety) = release_file(&id, family, value("NAME").contains("Stream"));
    // Plays for `localhost` tell a Mac by these names.
    let (name, family) = if IS_LINUX { (name, family) } else { ("MacOSX".to_owned(), "Darwin") };
    let kernel = uname().ok();
    let of_kernel = |field: fn(&UtsName) -> &OsStr| {
        json!(kernel.as_ref().map(field).unwrap_or_default().to_string_lossy())
    };
    let mut facts = Facts::new();
    for (key, fact) in [
        ("os_family", json!(family)),
        ("distribution", json!(name)),
        ("distribution_version", json!(version)),
        ("distribution_major_version", json!(version.split('.').next().unwrap_or_default())),
        ("distribution_minor_version", json!(version.split('.').nth(1).unwrap_or_default())),
        ("distribution_release", json!(codename)),
        ("distribution_file_variety", json!(variety)),
        ("distribution_file_path", json!(file)),
        ("distribution_file_parsed", json!(true)),
        ("system", of_kernel(UtsName::sysname)),
        ("kernel", of_kernel(UtsName::release)),
        ("kernel_version", of_kernel(UtsName::version)),
        ("architecture", json!(std::env::consts::ARCH)),
        ("machine", json!(std::env::consts::ARCH)),
        ("userspace_architecture", json!(std::env::consts::ARCH)),
        ("userspace_bits", json!("64")),
        ("machine_id", json!(file_text("/etc/machine-id"))),
        ("lsb", lsb(&name, &value("VERSION_ID"), &codename, &value("PRETTY_NAME"))),
    ] {
        facts.insert(key.to_owned(), fact);
    }
    facts.retain(|name, fact| {
        fact != "" || !matches!(&**name, "distribution_minor_version" | "machine_id")
    });
    facts
}

fn lsb(name: &str, version: &str, codename: &str, description: &str) -> serde_json::Value {
    let lsb_release = OsRelease::parse(&file_text("/etc/lsb-release"));
    let value = |key: &str, default: &str| lsb_release.get(key).unwrap_or(default).to_owned();
    let release = value("DISTRIB_RELEASE", version);
    json!({
        "id": value("DISTRIB_ID", name),
        "release": release,
        "major_release": release.split('.').next().unwrap_or_default(),
        "codename": value("DISTRIB_CODENAME", codename),
        "description": value("DISTRIB_DESCRIPTION", description),
    })
}

/// Returns Ansible's `distribution_file_path` and `distribution_file_variety`. `family` comes from [`family`].
fn release_file(id: &str, family: &str, is_stream: bool) -> (&'static str, &'static str) {
    match (id, family) {
        ("amzn", _) => ("/etc/os-release", "Amazon"),
        ("centos", _) if is_stream => ("/etc/centos-release", "CentOS"),
        ("ol", _) => ("/etc/oracle-release", "OracleLinux"),
        (_, "Alpine") => ("/etc/alpine-release", "Alpine"),
        (_, "Archlinux") => ("/etc/arch-release", "Archlinux"),
        (_, "Debian") => ("/etc/os-release", "Debian"),
        (_, "Gentoo") => ("/etc/gentoo-release", "Gentoo"),
        (_, "RedHat") => ("/etc/redhat-release", "RedHat"),
        (_, "Suse") => ("/etc/os-release", "SUSE"),
        _ => ("/etc/os-release", "NA"),
    }
}

/// Extracts `7.9` from `CentOS Linux release 7.9.2009 (Core)`.
fn release_version(text: &str) -> Option<String> {
    let version = text.split_once("release ")?.1.split(' ').next()?;
    Some(version.split('.').take(2).collect::<Vec<_>>().join("."))
}

/// Extracts `bookworm` from `12 (bookworm)`.
fn in_parentheses(text: &str) -> Option<String> {
    Some(text.split_once('(')?.1.split_once(')')?.0.to_owned())
}

fn distribution_name(id: &str, name: &str) -> String {
    match id {
        "debian" => "Debian",
        "ubuntu" => "Ubuntu",
        "centos" => "CentOS",
        "rhel" => "RedHat",
        "rocky" => "Rocky",
        "almalinux" => "AlmaLinux",
        "fedora" => "Fedora",
        "amzn" => "Amazon",
        "ol" => "OracleLinux",
        "alpine" => "Alpine",
        "arch" => "Archlinux",
        "gentoo" => "Gentoo",
        "sles" => "SLES",
        "opensuse-leap" => "openSUSE Leap",
        "opensuse-tumbleweed" => "openSUSE Tumbleweed",
        _ => name.split_whitespace().next().unwrap_or("Linux"),
    }
    .to_owned()
}

/// The family of this host's distribution, such as `Debian`.
pub fn os_family() -> &'static str {
    let release = OsRelease::of_this_host();
    let value = |name: &str| release.get(name).unwrap_or_default();
    family(value("ID"), value("ID_LIKE"))
}

fn family(id: &str, like: &str) -> &'static str {
    for word in std::iter::once(id).chain(like.split_whitespace()) {
        return match word {
            "debian" | "ubuntu" => "Debian",
            "rhel" | "fedora" | "centos" | "amzn" | "ol" | "rocky" | "almalinux" => "RedHat",
            "suse" | "opensuse" | "sles" | "opensuse-leap" | "opensuse-tumbleweed" => "Suse",
            "alpine" => "Alpine",
            "arch" => "Archlinux",
            "gentoo" => "Gentoo",
            _ => continue,
        };
    }
    "Linux"
}

#[cfg(test)]
mod tests {
    use super::{release_file, release_version};

    #[test]
    fn release_file_depends_on_the_distribution_family() {
        for (id, family, file) in [
            ("ubuntu", "Debian", ("/etc/os-release", "Debian")),
            ("fedora", "RedHat", ("/etc/redhat-release", "RedHat")),
            ("alpine", "Alpine", ("/etc/alpine-release", "Alpine")),
            ("opensuse-leap", "Suse", ("/etc/os-release", "SUSE")),
        ] {
            assert_eq!(release_file(id, family, false), file, "{id}");
        }
    }

    #[test]
    fn centos_version_is_parsed_from_the_release_file() {
        for (text, version) in [
            ("CentOS Linux release 7.9.2009 (Core)", Some("7.9")),
            ("CentOS Stream release 9", Some("9")),
            ("", None),
        ] {
            assert_eq!(release_version(text).as_deref(), version, "{text}");
        }
    }
}
