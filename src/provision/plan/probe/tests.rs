use super::{parse_probe, probe_script};
use crate::{
    Checksum, FileKind, PackageManager, PackageNames, PackageState, PathDetail, PlanError,
    StateQuery, sha256_hex,
};
use proptest::prelude::*;
use std::io::Write;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The shells to run the script with: `sh`, and if BusyBox is installed, its `sh` with only
/// BusyBox's tools in `PATH`.
fn shells() -> Vec<Command> {
    let mut all = vec![Command::new("sh")];
    if let Some(busybox) = busybox() {
        // The commands need the folder until the end of the test.
        let tools = Box::leak(Box::new(tempfile::tempdir().unwrap()));
        for tool in
            "sh stat sha256sum base64 od head readlink uname date id df sed grep nproc ip ls sort"
                .split(' ')
        {
            symlink(&busybox, tools.path().join(tool)).unwrap();
        }
        let mut sh = Command::new(tools.path().join("sh"));
        sh.env("PATH", tools.path());
        all.push(sh);
    }
    all
}

fn busybox() -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|dir| dir.join("busybox")).find(|file| file.is_file())
}

/// Sends the script on standard input, as over SSH.
fn run(mut shell: Command, script: &str) -> String {
    let mut child = shell.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success());
    String::from_utf8(output.stdout).unwrap()
}

fn query_paths(paths: &[(&Path, PathDetail)]) -> StateQuery {
    let paths = paths.iter().map(|(path, detail)| ((*path).to_owned(), detail.clone())).collect();
    StateQuery { paths, ..StateQuery::default() }
}

#[test]
fn facts_of_this_machine_are_collected() {
    for shell in shells() {
        let mut query = StateQuery::default();
        query.users.extend(["root".to_owned(), "missing-user".to_owned()]);
        let (facts, observed) = parse_probe(&run(shell, &probe_script(&query))).unwrap();
        assert_eq!(observed.users.into_iter().collect::<Vec<_>>(), ["root"]);
        assert!(["x86_64", "aarch64"].contains(&facts.arch.as_str()), "{facts:?}");
        let now = jiff::Timestamp::now().as_millisecond();
        assert!((facts.epoch_ms - now).abs() < 60_000, "{facts:?}");
        assert!(facts.cpus > 0 && facts.mem_total_mib > 100, "{facts:?}");
        assert_eq!(facts.disk_free_mib.len(), 2);
        assert!(!facts.os_id.is_empty() && !facts.kernel.is_empty());
    }
}

#[test]
fn listening_ports_are_found() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    for shell in shells() {
        let (facts, _) = parse_probe(&run(shell, &probe_script(&StateQuery::default()))).unwrap();
        assert!(facts.listening.contains(&port), "{port} in {:?}", facts.listening);
    }
}

#[test]
fn process_that_listens_on_a_port_is_reported() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    let (facts, _) =
        parse_probe(&run(Command::new("sh"), &probe_script(&StateQuery::default()))).unwrap();
    if std::env::split_paths(&std::env::var_os("PATH").unwrap()).any(|p| p.join("ss").exists()) {
        let [listener_process] = &facts.port_listeners[&port][..] else {
            panic!("{:?}", facts.port_listeners)
        };
        assert_eq!(listener_process.pid, std::process::id());
        let comm = std::fs::read_to_string("/proc/self/comm").unwrap();
        assert_eq!(listener_process.name, comm.trim_end());
    }
    let answer =
        "@mesoform-probe 1\n@listener 80 7 web.service my httpd\n@listener 80 8 - sh\n@end\n";
    let (facts, _) = parse_probe(answer).unwrap();
    let listeners: Vec<String> =
        facts.port_listeners[&80].iter().map(ToString::to_string).collect();
    assert_eq!(listeners, ["my httpd (pid 7, web.service)", "sh (pid 8)"]);
}

#[test]
fn unresolved_names_are_reported() {
    let names = ["localhost".to_owned(), "no-such-host.invalid".to_owned(), "odd'; $name".into()];
    let query = StateQuery { names: names.into(), ..StateQuery::default() };
    let (facts, _) = parse_probe(&run(Command::new("sh"), &probe_script(&query))).unwrap();
    let unresolved: Vec<_> = facts.unresolved.iter().map(String::as_str).collect();
    assert_eq!(unresolved, ["no-such-host.invalid", "odd'; $name"]);
}

/// The stubs of `getent` know one name from each source that glibc has.
#[test]
fn names_that_only_glibc_resolves_are_reported() {
    let glibc = r#"sources='files dns mdns'
[ "$1" != -s ] || { sources=$2; shift 2; }
case $sources:$2:${LOCALDOMAIN-example.org} in
*files*:in-hosts:* | *dns*:h1:example.org | *dns*:h1.example.org:* | *dns*:h2.rack:example.org) ;;
*mdns:pi1.local:*) ;;
*) exit 2 ;;
esac"#;
    let musl = r#"[ "$1" = ahosts ] || exit 1
case $2 in in-hosts | h1 | h1.example.org) ;; *) exit 2 ;; esac"#;
    let names = ["in-hosts", "h1", "h1.example.org", "h2.rack", "pi1.local"].map(str::to_owned);
    let script = probe_script(&StateQuery { names: names.into(), ..StateQuery::default() });
    for getent in [glibc, musl] {
        let dir = tempfile::tempdir().unwrap();
        let (stub, settings) = (dir.path().join("getent"), dir.path().join("resolv.conf"));
        std::fs::write(&stub, format!("#!/bin/sh\n{getent}\n")).unwrap();
        std::fs::set_permissions(&stub, PermissionsExt::from_mode(0o755)).unwrap();
        std::fs::write(&settings, "search example.org\n").unwrap();
        let mut shell = Command::new("sh");
        shell.env("PATH", format!("{}:{}", dir.path().display(), std::env::var("PATH").unwrap()));
        let script = script.replace("/etc/resolv.conf", settings.to_str().unwrap());
        let (facts, _) = parse_probe(&run(shell, &script)).unwrap();
        assert_eq!(Vec::from_iter(facts.unresolved), ["h2.rack", "pi1.local"], "{getent}");
    }
}

#[test]
fn path_states_are_collected() {
    let dir = tempfile::tempdir().unwrap();
    let at = |name: &str| dir.path().join(name);
    std::fs::write(at("same"), "same").unwrap();
    std::fs::write(at("other"), "other\n\u{fc}").unwrap();
    std::fs::set_permissions(at("other"), PermissionsExt::from_mode(0o4750)).unwrap();
    std::fs::write(at("secret"), "secret").unwrap();
    std::fs::write(at("long"), vec![b'x'; 65 * 1024]).unwrap();
    std::fs::write(at("bytes"), [0xff, 0xfe]).unwrap();
    std::fs::write(at("x.crt"), "-----BEGIN CERTIFICATE-----\n").unwrap();
    symlink("nowhere\nelse", at("link")).unwrap();
    let text = |t: &str| PathDetail::Text { wanted: sha256_hex(t) };
    let (same, other, secret) = (at("same"), at("other"), at("secret"));
    let query = query_paths(&[
        (&same, text("same")),
        (&other, text("wanted")),
        (&secret, PathDetail::Hash),
        (&at("long"), text("wanted")),
        (&at("bytes"), text("wanted")),
        (&at("x.crt"), PathDetail::Certificate),
        (&at("link"), text("wanted")),
        (&at("missing"), text("wanted")),
        (dir.path(), PathDetail::Stat),
    ]);
    for shell in shells() {
        let (_, observed) = parse_probe(&run(shell, &probe_script(&query))).unwrap();
        let state = |name: &str| observed.paths.get(&at(name)).cloned();
        assert_eq!(state("same").unwrap().text, None);
        let other = state("other").unwrap();
        assert_eq!((other.mode, other.text.as_deref()), (0o4750, Some("other\n\u{fc}")));
        let secret = state("secret").unwrap();
        assert_eq!((secret.sha256, secret.text), (Some(sha256_hex("secret")), None));
        assert_eq!(state("long").unwrap().text, None);
        assert_eq!(state("bytes").unwrap().text, None);
        assert_eq!(state("bytes").unwrap().sha256, Some(sha256_hex([0xff, 0xfe])));
        assert_eq!(state("link").unwrap().target, Some("nowhere\nelse".into()));
        assert_eq!(state("missing"), None);
        assert_eq!(observed.paths[dir.path()].kind, FileKind::Directory);
        assert_eq!(observed.certificates[&at("x.crt")], "-----BEGIN CERTIFICATE-----\n");
    }
}

#[test]
fn files_with_known_checksums_are_not_hashed() {
    let dir = tempfile::tempdir().unwrap();
    let [same, other] = ["same", "other"].map(|name| dir.path().join(name));
    std::fs::write(&same, "123456789").unwrap();
    std::fs::write(&other, "123456780").unwrap();
    let mut query = query_paths(&[(&same, PathDetail::Hash), (&other, PathDetail::Hash)]);
    // As printed by `printf 123456789 | cksum`. The SHA-256 is fake, to show that the script did not compute it.
    let checksum = Checksum { sha256: "ab".repeat(32), cksum: 930_766_865, size: 9 };
    query.checksums = [&same, &other].map(|path| (path.clone(), checksum.clone())).into();
    for shell in shells() {
        let (_, observed) = parse_probe(&run(shell, &probe_script(&query))).unwrap();
        assert_eq!(observed.paths[&same].sha256.as_ref(), Some(&checksum.sha256));
        assert_eq!(observed.paths[&other].sha256, Some(sha256_hex("123456780")));
    }
}

#[test]
fn truncated_output_is_refused_and_leading_text_ignored() {
    let output = run(Command::new("sh"), &probe_script(&StateQuery::default()));
    parse_probe(&format!("You have mail.\n@home\n{output}")).unwrap();
    let cut = output.strip_suffix("@end\n").unwrap();
    assert!(matches!(parse_probe(cut), Err(PlanError::TruncatedProbe { .. })));
    let error = parse_probe("sh: not found\n").unwrap_err().to_string();
    assert!(error.contains("sh: not found"), "{error}");
}

#[test]
fn truncated_script_does_nothing() {
    let script = probe_script(&StateQuery::default());
    // The end of the last function and its call are missing.
    let cut = &script[..script.len() - 60];
    let output = Command::new("sh").arg("-c").arg(cut).output().unwrap();
    assert!(output.stdout.is_empty());
}

#[test]
fn installed_and_running_versions_are_found() {
    let dir = tempfile::tempdir().unwrap();
    let at = |path: &str| dir.path().join(path);
    for version in ["versions/a1", "versions/b2", "versions/odd name", "bin"] {
        std::fs::create_dir_all(at(version)).unwrap();
    }
    std::fs::copy("/bin/sleep", at("versions/b2/mesoform")).unwrap();
    symlink(at("versions/a1/mesoform"), at("bin/mesoform-quorum")).unwrap();
    let mut child = Command::new(at("versions/b2/mesoform")).arg("1000").spawn().unwrap();
    let versions = crate::VersionPaths { dir: at("versions"), links: at("bin") };
    let query = StateQuery { versions: Some(versions), ..StateQuery::default() };
    let outputs = shells().into_iter().map(|shell| run(shell, &probe_script(&query)));
    let answers: Vec<String> = outputs.collect();
    child.kill().unwrap();
    child.wait().unwrap();
    for answer in answers {
        let observed = parse_probe(&answer).unwrap().1.versions;
        assert_eq!(observed.installed.keys().collect::<Vec<_>>(), ["a1", "b2"], "{answer}");
        assert!(observed.installed.values().all(|installed_at| *installed_at > 1_700_000_000));
        assert_eq!(observed.links[&at("bin/mesoform-quorum")], at("versions/a1/mesoform"));
        assert_eq!(observed.running.into_iter().collect::<Vec<_>>(), ["b2"], "{answer}");
    }
}

#[test]
fn package_states_are_collected() {
    let dir = tempfile::tempdir().unwrap();
    let stub = |name: &str, script: &str| {
        std::fs::write(dir.path().join(name), format!("#!/bin/sh\n{script}\n")).unwrap();
        let mode = PermissionsExt::from_mode(0o755);
        std::fs::set_permissions(dir.path().join(name), mode).unwrap();
    };
    stub("apt-get", "exit 9");
    // The last argument is the package.
    let states = "a) printf 'installed 1:2.0-3' ;; b) printf 'unpacked 1.0' ;; *) exit 1 ;;";
    stub("dpkg-query", &format!("for name; do :; done\ncase $name in {states} esac"));
    let names = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    let apt = names(&["a", "b", "c"]);
    let packages = Some(PackageNames { apt, dnf: names(&["other"]), ..PackageNames::default() });
    let script = probe_script(&StateQuery { packages, ..StateQuery::default() });
    for mut shell in shells() {
        let path = shell.get_envs().find(|(name, _)| *name == "PATH").and_then(|(_, value)| value);
        let path = path.map_or_else(|| std::env::var_os("PATH").unwrap(), ToOwned::to_owned);
        shell.env("PATH", format!("{}:{}", dir.path().display(), path.display()));
        let (_, observed) = parse_probe(&run(shell, &script)).unwrap();
        assert_eq!(observed.packages.manager, Some(PackageManager::Apt));
        let states =
            [("a", PackageState::Installed("1:2.0-3".into())), ("b", PackageState::Unfinished)];
        let states = states.map(|(name, state)| (name.to_owned(), state));
        assert_eq!(observed.packages.states, states.into());
    }
    let other = "@mesoform-probe 1\n@package a 1\n@end\n";
    assert!(
        matches!(parse_probe(other), Err(PlanError::Probe { .. })),
        "the package manager is missing"
    );
}

#[test]
fn amazon_linux_is_distinguished_from_other_hosts_with_dnf() {
    let dir = tempfile::tempdir().unwrap();
    symlink("/bin/true", dir.path().join("dnf")).unwrap();
    let release = dir.path().join("release");
    let packages = Some(PackageNames::default());
    let script = probe_script(&StateQuery { packages, ..StateQuery::default() })
        .replace("apt-get", "no-apt-get")
        .replace("/etc/amazon-linux-release", release.to_str().unwrap());
    let manager = || {
        let mut shell = Command::new("sh");
        shell.env("PATH", format!("{}:{}", dir.path().display(), std::env::var("PATH").unwrap()));
        parse_probe(&run(shell, &script)).unwrap().1.packages.manager.map(PackageManager::name)
    };
    assert_eq!(manager(), Some("dnf"));
    std::fs::write(&release, "").unwrap();
    assert_eq!(manager(), Some("dnf-amazon"));
}

#[test]
fn missing_versions_folder_is_empty() {
    let versions = crate::VersionPaths { dir: "/none/such".into(), links: "/none/bin".into() };
    let query = StateQuery { versions: Some(versions), ..StateQuery::default() };
    for shell in shells() {
        let (_, observed) = parse_probe(&run(shell, &probe_script(&query))).unwrap();
        assert_eq!(observed.versions, crate::BinaryVersions::default());
    }
}

const ANSWER: &str = r#"@mesoform-probe 1
@enc hex
@uname node1 6.1.0-13-amd64 x86_64
@time 1700000000 
@uid 1000
@systemd 252.39-1
@os PRETTY_NAME="Debian GNU/Linux 12 (bookworm)"
@os ID=debian
@os VERSION_ID="12"
@mem 2048000
@cpus 4
@df Filesystem     1024-blocks    Used Available Capacity Mounted on
@df /dev/my disk       10485760 1048576   9437184      10% /opt
@df overlay            10485760 1048576   1048576      90% /var/lib
@tcp    0: 0100007F:1389 00000000:0000 0A 00000000:00000000 00:00000000
@ip 2: host0    inet 10.0.0.5/24 brd 10.0.0.255 scope global host0
@cluster prod abc123
@lock {"owner":"ann@desk","run_id":"r1","since_ms":1,"expires_ms":2}
@last r1
@outcome {"outcome":"done","changed":3}
@unit UnitFileState=enabled
@unit Id=a.service
@unit ActiveState=active
@unit LoadState=loaded
@unit NeedDaemonReload=no
@unit 
@unit Id=b.service
@unit ActiveState=inactive
@unit LoadState=not-found
@inputs a.service 00ff
@version 1700000000 0123456789abcdef
@version 1700000000 odd name
@version-link /opt/mesoform/bin/mesoform /opt/mesoform/versions/0123456789abcdef/mesoform
@runs 0123456789abcdef
@manager apt
@package docker.io installed 20.10-1
@path 2f61
@existing 0
@stat 81a4 12345 0 UNKNOWN:root
@hashed 0
@sha \ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb  /a
@text 0
 61
 0a
@end
"#;

#[test]
fn busybox_host_is_supported() {
    let (facts, observed) = parse_probe(ANSWER).unwrap();
    insta::assert_json_snapshot!("facts", facts);
    insta::assert_json_snapshot!("observed", observed);
}

#[test]
fn owners_may_have_names_with_spaces() {
    let answer = ANSWER.replace("UNKNOWN:root", "ann lee:domain users");
    let (_, observed) = parse_probe(&answer).unwrap();
    let state = &observed.paths[Path::new("/a")];
    assert_eq!((state.user.as_str(), state.group.as_str()), ("ann lee", "domain users"));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    /// Uses a real shell to test the quoting.
    #[test]
    fn unusual_names_round_trip(names in prop::collection::btree_set("[^/\0]{1,12}", 1..6)) {
        let dir = tempfile::tempdir().unwrap();
        let mut query = StateQuery::default();
        for name in names.iter().filter(|name| !matches!(name.as_str(), "." | "..")) {
            let path = dir.path().join(name);
            std::fs::write(&path, name).unwrap();
            query.add_path(&path, PathDetail::Text { wanted: String::new() });
        }
        let answer = run(Command::new("sh"), &probe_script(&query));
        let (_, observed) = parse_probe(&answer).unwrap();
        prop_assert_eq!(observed.paths.len(), query.paths.len());
        for (path, state) in &observed.paths {
            let name = path.file_name().unwrap().to_str().unwrap();
            prop_assert_eq!(state.text.as_deref(), Some(name));
            prop_assert_eq!(state.sha256.clone(), Some(sha256_hex(name)));
        }
    }

    #[test]
    fn any_probe_output_does_not_panic(lines in prop::collection::vec("@?(version|version-link|runs|manager|package|existing|stat|hashed|sha|text|link|unit|df|tcp|ip|time|path)? ?[ -~\u{e9}]{0,20}", 0..20)) {
        let text = format!("@mesoform-probe 1\n{}\n@end\n", lines.join("\n"));
        let _ = parse_probe(&text);
    }
}
