//! `apt` and `yum_repos`.

use super::fake::FakeHost;
use super::mistakes::errors;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use mesoform_plan::Outcome;

const UBUNTU_FILE: &str = "/etc/apt/sources.list.d/ubuntu.sources";

fn ubuntu() -> FakeHost {
    let host = FakeHost::new();
    host.put("/etc/os-release", "ID=ubuntu\nVERSION_CODENAME=noble\n");
    host.put(
        UBUNTU_FILE,
        "Types: deb\nURIs: http://old/\nSuites: noble noble-updates\nComponents: main\n",
    );
    host
}

/// Returns the reported changes.
#[track_caller]
pub fn apply(host: &FakeHost, keys: &str) -> String {
    let (changes, outcome) = host.apply(&format!("#cloud-config\n{keys}\n"));
    assert!(matches!(outcome, Outcome::Done { .. }), "{outcome:?}");
    changes.join("\n")
}

#[test]
fn changed_source_replaces_only_the_documents_line() {
    let (host, file) = (ubuntu(), "/etc/apt/sources.list.d/a.list");
    host.put(file, "deb http://own/ ./");
    for component in ["mian", "main"] {
        let keys = format!("apt: {{sources: {{a: {{source: deb $MIRROR $RELEASE {component}}}}}}}");
        apply(&host, &keys);
        assert_eq!(
            host.read(file),
            format!("deb http://own/ ./\ndeb http://old/ noble {component}\n")
        );
        assert_eq!(apply(&host, &format!("{keys} # changed")), "update package lists");
    }
}

#[test]
fn mirror_replaces_the_list_in_either_format() {
    let host = ubuntu();
    host.set_output("getent hosts -- new", "192.0.2.1 new");
    let mirror = "primary: [{arches: [default], search: ['http://gone/', 'http://new/']}]";
    assert!(
        apply(&host, &format!("apt: {{{mirror}, preserve_sources_list: true}}"))
            .starts_with("note: ")
    );
    apply(&host, &format!("apt: {{{mirror}}}"));
    let security = "URIs: http://new/\nSuites: noble-security\nComponents: main universe restricted multiverse\n\
                    Signed-By: /usr/share/keyrings/ubuntu-archive-keyring.gpg\n";
    assert!(host.read(UBUNTU_FILE).ends_with(security));

    // A host that was moved to the one-line format keeps it.
    apply(&host, "apt: {sources_list: deb $MIRROR $RELEASE main}");
    apply(&host, &format!("apt: {{{mirror}}}"));
    assert!(host.read("/etc/apt/sources.list").contains("deb http://new/ noble-security main"));
    assert_eq!(host.read(UBUNTU_FILE), "");

    let list =
        r"## template:jinja\nTypes: deb\nURIs: {{mirror}}\nSuites: {{codename}} noble-updates\n";
    apply(&host, &format!(r#"apt: {{disable_suites: [updates], sources_list: "{list}"}}"#));
    assert_eq!(host.read(UBUNTU_FILE), "Types: deb\nURIs: http://new/\nSuites: noble\n");
    assert_eq!(host.read("/etc/apt/sources.list"), format!("# The sources are in {UBUNTU_FILE}\n"));
}

#[test]
fn old_keys_are_applied_unless_there_is_apt() {
    let host = ubuntu();
    let keys = "apt_mirror: http://new/\napt_sources: [{source: deb $MIRROR z c}, {source: deb $MIRROR a c}]";
    assert_eq!(apply(&host, &format!("{keys}\napt: {{}}")).matches("has no effect").count(), 2);
    apply(&host, keys);
    let list = host.read("/etc/apt/sources.list.d/cloud_config_sources.list");
    assert_eq!(list, "deb http://new/ z c\ndeb http://new/ a c\n");
}

#[test]
fn ppa_is_added_by_the_distributions_program() {
    let host = ubuntu();
    apply(&host, "apt: {sources: {git: {source: 'ppa:git-core/ppa'}}}");
    let commands = host.take_commands();
    assert!(commands[1].ends_with("install software-properties-common"), "{commands:?}");
    assert_eq!(commands[2], "add-apt-repository --yes --no-update ppa:git-core/ppa");
}

#[test]
fn fingerprint_matches_a_subkey_only_over_https() {
    let keyring = [[0xc6, 2, 4, 1], [0xce, 2, 4, 2]].concat();
    let id = &mesoform_openpgp::fingerprints(&keyring)[1];
    let armored =
        format!("-----BEGIN PGP PUBLIC KEY BLOCK-----\n\n{}\n-----END", STANDARD.encode(keyring));
    let host = ubuntu();
    // In the last run, the host already has the key.
    for (url, succeeds) in
        [("http://a/key", false), ("https://a/key", true), ("http://a/key", true)]
    {
        host.set_output(&format!("GET {url}"), &armored);
        let text = format!(
            "#cloud-config\napt: {{sources: {{a: {{keyid: '{id}', keyserver: '{url}'}}}}}}\n"
        );
        assert_eq!(matches!(host.apply(&text).1, Outcome::Done { .. }), succeeds, "{url}");
    }
}

#[test]
fn passwords_are_in_no_diff_or_command_line() {
    let host = ubuntu();
    host.install("dnf");
    let first = "apt: {proxy: 'http://a:horse@b', debconf_selections: {a: db db/root password horse}}\n\
                 yum_repos: {a: {baseurl: 'http://b', password: horse}}";
    for keys in [first, "apt: {proxy: 'http://b'}\nyum_repos: {a: {baseurl: 'http://b'}}"] {
        let shown = apply(&host, keys) + &host.take_commands().concat();
        assert!(
            shown.contains("aptproxy") && shown.contains("a.repo") && !shown.contains("horse"),
            "{shown}"
        );
    }
}

#[test]
fn yum_repository_without_effect_is_named() {
    let (host, keys) =
        (FakeHost::new(), "yum_repos: {epel: {metalink: 'https://a/?arch=$basearch'}}");
    assert!(apply(&host, keys).contains("has no effect"));
    host.install("dnf");
    host.put("/etc/yum.repos.d/epel.repo", "[epel]\n");
    assert!(apply(&host, &format!("{keys} # changed")).contains("epel.repo stays as it is"));
}

#[test]
fn mistakes_are_reported_with_their_lines() {
    let lines = [
        ("#cloud-config", ""),
        ("apt_sources: []", "is an older name of apt: sources"),
        ("apt:", ""),
        ("  proxy: 'http://a\";b'", "proxy is not a URL"),
        ("  primary: [{uri: 'http://a'}]", "arches is missing"),
        ("  debconf_selections: {a: db horse}", "has an invalid line"),
        ("  sources:", ""),
        ("    a: {source: 'deb http://a $(lsb_release -cs) main'}", "shell command"),
        ("    b: {source: 'deb [signed-by=$KEY_FILE] http://a b c'}", "without a key"),
        ("    c: {source: 'deb http://a $RELEAS main'}", "placeholder, $RELEAS;"),
        ("    d: {source: 'deb http://a stable'}", "is not a source"),
        ("    e: {key: 'https://a/gpg'}", "is not an OpenPGP public key"),
        ("    f: {keyid: xyz}", "is not the id of a key"),
        ("    ../g: {keyid: 01234567}", "is not a file that apt reads"),
        ("yum_repos:", ""),
        ("  a: {name: a}", "has no URL"),
        ("  ../b: {baseurl: x}", "is not a valid id"),
        ("ca_certs: {trusted: [/etc/ca.pem]}", "is not a PEM certificate"),
        ("ssh_keys: {rsa_private: horse}", "is not a key that sshd can use"),
    ];
    let found = errors(&lines.map(|(line, _)| line).join("\n"));
    let expected: Vec<_> = (1..).zip(lines).filter(|(_, (_, cause))| !cause.is_empty()).collect();
    assert_eq!(found.len(), expected.len(), "{found:#?}");
    for (error, (line, (_, cause))) in found.iter().zip(expected) {
        let is_right = error.starts_with(&format!("d.yaml:{line}: ")) && error.contains(cause);
        assert!(is_right && !error.contains("horse"), "{error}");
    }
}
