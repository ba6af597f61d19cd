//! `mesoform apply` and cloud-init create the same files from the same document. Most documents are
//! cloud-init's examples. `tests/oracles/cloud_config/differences.txt` lists all intended
//! differences with their reasons.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use mesoform_tests::{Host, Rig};

use crate::document_adds_a_repository::Repository;

/// Runs all stages of a first boot in one process, since Python needs a second to start.
const STAGES: &str = "
import sys
from cloudinit.cmd.main import main
for words in [['init', '--local'], ['init'], ['modules', '--mode=config'], ['modules', '--mode=final']]:
    main(['cloud-init', *words])
";
/// Disables cloud-init's default actions, which mesoform does not take unless the document asks for them.
const NO_DEFAULT_MODULES: &str =
    "users: []\ndisable_root: true\ngrowpart: {mode: 'off'}\nresize_rootfs: false\n";

#[test]
fn as_cloud_init_does_long() {
    let Some(rig) = Rig::new("as_cloud_init_does") else { return };
    compare_documents(&rig, Rig::cloud_host, &[folder()]);
}

#[test]
fn as_current_cloud_init_does_long() {
    let Some(rig) = Rig::new("as_current_cloud_init_does") else { return };
    let new_host = |rig: &Rig, name: &str| {
        let host = rig.current_cloud_host(name);
        // Some defaults depend on the release of the distribution.
        replace_in_file(&host, "usr/lib/os-release", "bookworm", "trixie");
        host
    };
    compare_documents(&rig, new_host, &[folder(), folder().join("current")]);
}

fn replace_in_file(host: &Host, path: &str, old: &str, new: &str) {
    let file = host.root().join(path);
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(old, new)).unwrap();
}

/// Each of the folders has documents and a `differences.txt`.
fn compare_documents(rig: &Rig, new_host: fn(&Rig, &str) -> Host, folders: &[PathBuf]) {
    let rules: Vec<_> = folders.iter().flat_map(|folder| rules(folder)).collect();
    let repository = Repository::create(rig.dir().join("repository"), "127.0.0.1".to_owned());
    let mut failures = Vec::new();
    for (number, document) in documents(folders).iter().enumerate() {
        let name = document.file_stem().unwrap().to_string_lossy().into_owned();
        let text = repository.insert_files(&fs::read_to_string(document).unwrap());
        let [cloud_init, mesoform] =
            ["c", "m"].map(|side| prepare(new_host(rig, &format!("{side}{number}")), &text));
        write_user_data(&cloud_init, &text);
        let output = cloud_init.run_in_root(&["python3", "-c", STAGES]);
        let mesoform_run = apply(&mesoform, &text);
        let failed = failure(&cloud_init, &name, &mesoform_run);
        failures.extend(failed.map(|cause| format!("{name}: {cause}")));
        let found = compare(&cloud_init, &mesoform, &rules);
        rig.log(&format!("{name}: {:?} and {:?}", output.took, mesoform_run.took));
        if !found.is_empty() {
            failures.push(format!("{name}:\n  {}\n{}", found.join("\n  "), mesoform_run.stderr));
        }
        // The stub of `shutdown` records its arguments.
        if name == "power_state_met" {
            let args = fs::read_to_string(mesoform.root().join("srv/shutdown")).unwrap();
            assert_eq!(args, "-r +30 Rebooting machine\n");
        }
        let again = mesoform.run_in_root(&APPLY);
        if mesoform_run.success() && !again.has_output("0 changes") {
            failures.push(format!("{name}: the second time: {again}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// Documents that fail with both cloud-init and mesoform in this environment, each with
/// mesoform's error message.
const EXPECTED_FAILURES: [(&str, &str); 1] = [("locale", "invalid locale settings")];

/// Returns an error message if applying the document failed unexpectedly, or did not fail as expected.
fn failure(cloud_init: &Host, name: &str, mesoform_run: &mesoform_tests::Run) -> Option<String> {
    let log = fs::read_to_string(cloud_init.root().join("var/log/cloud-init.log")).unwrap();
    if log.contains("Failed loading yaml") {
        return Some("cloud-init cannot parse the document".to_owned());
    }
    let expected_failure = EXPECTED_FAILURES.iter().find(|(document, _)| *document == name);
    let as_expected = match expected_failure {
        None => mesoform_run.success(),
        Some((_, error)) => !mesoform_run.success() && mesoform_run.stderr.contains(error),
    };
    (!as_expected).then(|| {
        format!("code {}: {}{}", mesoform_run.code, mesoform_run.stdout, mesoform_run.stderr)
    })
}

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("oracles/cloud_config")
}

/// All documents, or those in `MESOFORM_DOCUMENT`, separated by commas.
fn documents(folders: &[PathBuf]) -> Vec<PathBuf> {
    let wanted = std::env::var("MESOFORM_DOCUMENT").ok();
    let entries = folders
        .iter()
        .flat_map(|folder| fs::read_dir(folder).unwrap())
        .map(|entry| entry.unwrap().path());
    let mut all: Vec<PathBuf> = entries
        .filter(|path| path.extension().is_some_and(|ending| ending != "txt"))
        .filter(|path| {
            wanted
                .as_ref()
                .is_none_or(|names| names.split(',').any(|name| path.file_stem().unwrap() == name))
        })
        .collect();
    all.sort();
    assert!(wanted.is_some() || all.len() > 20, "{all:?}");
    all
}

fn prepare(host: Host, document: &str) -> Host {
    // Debian's settings have the key `apt`, beside which cloud-init ignores the old keys. Ubuntu's lack it.
    if document.contains("\napt_sources:") {
        replace_in_file(&host, "etc/cloud/cloud.cfg", "\napt:", "\nunused:");
    }
    host.stub_system_programs();
    let put = |path: &str, text: &str| {
        let file = host.root().join(path);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    };
    put("etc/hostname", "tree\n");
    put("etc/hosts", "127.0.0.1 localhost\n127.0.1.1 tree\n");
    put("etc/cloud/cloud.cfg.d/99-tree.cfg", NO_DEFAULT_MODULES);
    // Overwrites or removes the files that differ between test hosts.
    put("etc/machine-id", "0123456789abcdef0123456789abcdef\n");
    for path in ["root/.ssh", "etc/ssh", "etc/systemd/network"] {
        fs::remove_dir_all(host.root().join(path)).unwrap();
    }
    host.run_in_root(&["sh", "-c", PACKAGES]).expect_success();
    host
}

/// Creates an apt archive with two small packages.
const PACKAGES: &str = r#"set -e
export SOURCE_DATE_EPOCH=1600000000
mkdir -p /srv/archive && cd /srv/archive
for name in pwgen pastebinit; do
    mkdir -p build/DEBIAN "build/usr/share/$name"
    printf 'Package: %s\nVersion: 1.0\nArchitecture: all\nMaintainer: T <t@example>\nDescription: t\n' \
        "$name" >build/DEBIAN/control
    echo here >"build/usr/share/$name/file"
    dpkg-deb --root-owner-group -b build "$name.deb" >/dev/null
    rm -r build
    { dpkg-deb -f "$name.deb"; printf 'Filename: ./%s.deb\nSize: %s\nSHA256: %s\n\n' "$name" \
        "$(stat -c %s "$name.deb")" "$(sha256sum "$name.deb" | cut -d' ' -f1)"; } >>Packages
done
rm -f /etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/archive ./' >/etc/apt/sources.list"#;

fn write_user_data(host: &Host, text: &str) {
    host.write_user_data(text);
    // Without a host name in the document, cloud-init uses `local-hostname`, and mesoform keeps the current name
    // (`tree`). A name in the document overrides both.
    let file = host.root().join("var/lib/cloud/seed/nocloud/meta-data");
    let sets_hostname = ["hostname:", "fqdn:"].iter().any(|key| text.contains(&format!("\n{key}")));
    let sets_hostname = sets_hostname && !text.contains("preserve_hostname");
    let name = if sets_hostname { "external.fqdn.me" } else { "tree" };
    fs::write(file, format!("instance-id: one\nlocal-hostname: {name}\n")).unwrap();
}

fn apply(host: &Host, text: &str) -> mesoform_tests::Run {
    fs::write(host.root().join("document"), text).unwrap();
    host.run_in_root(&APPLY)
}

const APPLY: [&str; 4] = ["/run/mesoform", "apply", "--cloud-config", "/document"];

/// A line of `differences.txt`. That file also explains the possible values of `comparison`.
struct Rule {
    path: PathBuf,
    comparison: String,
}

fn rules(folder: &Path) -> Vec<Rule> {
    let text = fs::read_to_string(folder.join("differences.txt")).unwrap();
    let lines = text.lines().filter(|line| !line.starts_with('#') && !line.is_empty());
    let rule = |line: &str| {
        let parts: Vec<&str> = line.splitn(3, "  ").collect();
        let [path, comparison, _reason] = parts[..] else { panic!("{line}") };
        Rule { path: path.into(), comparison: comparison.to_owned() }
    };
    lines.map(rule).collect()
}

fn compare(cloud_init: &Host, mesoform: &Host, rules: &[Rule]) -> Vec<String> {
    let mut paths = cloud_init.changed_files();
    paths.extend(mesoform.changed_files());
    let document = Path::new("/document");
    let differs = |path: &&PathBuf| {
        let rules: Vec<&str> = rules
            .iter()
            .filter(|rule| path.starts_with(&rule.path))
            .map(|rule| rule.comparison.as_str())
            .collect();
        if path.starts_with(document) || rules.contains(&"IGNORED") {
            return None;
        }
        let [expected, found] =
            [cloud_init, mesoform].map(|host| FileState::at(&host.root(), path, &rules));
        let only_empty = found.is_none()
            && rules.contains(&"EMPTY")
            && expected.as_ref().is_some_and(FileState::is_empty);
        let message =
            || format!("{}: {}", path.display(), difference(expected.as_ref(), found.as_ref()));
        (expected != found && !only_empty).then(message)
    };
    let paths: BTreeSet<PathBuf> = paths;
    paths.iter().filter_map(|path| differs(&path)).collect()
}

/// Describes how a file differs between the hosts: its existence, its metadata, or the first different line.
fn difference(cloud_init: Option<&FileState>, mesoform: Option<&FileState>) -> String {
    let (Some(cloud_init), Some(mesoform)) = (cloud_init, mesoform) else {
        let program = if cloud_init.is_some() { "cloud-init" } else { "mesoform" };
        return format!("exists only on the host of {program}");
    };
    if cloud_init.content == mesoform.content {
        return format!("{cloud_init} and {mesoform}");
    }
    let mut pairs = cloud_init.content.split('\n').zip(mesoform.content.split('\n'));
    let pair = pairs.find(|(a, b)| a != b).unwrap_or(("(ends)", "(ends)"));
    let short = |line: &str| line.chars().take(200).collect::<String>();
    format!("{cloud_init} and {mesoform}\n    - {:?}\n    + {:?}", short(pair.0), short(pair.1))
}

impl std::fmt::Display for FileState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {:04o} {:?}", self.kind, self.mode, self.owner)
    }
}

#[derive(PartialEq, Eq)]
struct FileState {
    kind: &'static str,
    mode: u32,
    owner: (u32, u32),
    content: String,
}

impl FileState {
    fn at(root: &Path, path: &Path, rules: &[&str]) -> Option<Self> {
        let path = root.join(path.strip_prefix("/").unwrap());
        let found = fs::symlink_metadata(&path).ok()?;
        let (kind, content) = match found.file_type() {
            kind if kind.is_symlink() => {
                ("link", fs::read_link(&path).unwrap().display().to_string())
            }
            kind if kind.is_dir() => ("folder", String::new()),
            kind if kind.is_file() => ("file", content(&fs::read(&path).unwrap(), rules)),
            _ => ("other", String::new()),
        };
        Some(Self { kind, mode: found.mode() & 0o7777, owner: (found.uid(), found.gid()), content })
    }

    fn is_empty(&self) -> bool {
        self.content.is_empty()
    }
}

fn content(bytes: &[u8], rules: &[&str]) -> String {
    if rules.contains(&"IGNORED_CONTENT") {
        return String::new();
    }
    let mut text = String::from_utf8_lossy(bytes).into_owned();
    for rule in rules {
        if let Some(begin) = rule.strip_prefix("LINE:") {
            text = text
                .lines()
                .filter(|line| !line.starts_with(begin))
                .map(|l| format!("{l}\n"))
                .collect();
        } else if let Some(letters) = rule.strip_prefix("TEXT:") {
            text = text.replace(&letters.replace("\\s", " "), "");
        } else if *rule == "NO_COMMENTS" {
            let lines =
                text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('#'));
            text = lines.collect::<Vec<_>>().join("\n");
        } else if *rule == "SORTED" {
            let mut lines: Vec<&str> = text.lines().collect();
            lines.sort_unstable();
            text = lines.join("\n");
        }
    }
    text
}
