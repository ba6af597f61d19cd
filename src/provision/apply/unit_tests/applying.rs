use super::test_host::{TestHost, apply_on, directory, file, link, names, plan, unit, user};
use crate::{CertifiedKey, Machine, PlanSecrets};
use mesoform_identity::{Authority, CertificateSpec, Identity, KeyRequest, Role};
use mesoform_plan::{Outcome, Ownership, Plan, Secret, Step, sha256_hex, state_query};
use mesoform_settings::PkiPaths;
use nix::errno::Errno;
use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

fn cluster_plan() -> Plan {
    plan(vec![
        user("mesoform"),
        directory("/etc/mesoform"),
        file("/etc/mesoform/a.yml", "a: 2\n"),
        directory("/opt/mesoform"),
        link("/opt/mesoform/current", "versions/2"),
        file("/etc/systemd/system/a.service", "[Service]\n"),
        file("/etc/systemd/system/b.service", "[Service]\n"),
        unit("a.service", &["/etc/mesoform/a.yml", "/opt/mesoform/current"]),
        unit("b.service", &[]),
        Step::Absent { path: "/opt/mesoform/old".into(), recursive: true },
    ])
}

#[test]
fn plan_is_applied_to_new_host() {
    let test_host = TestHost::new();
    assert_eq!(test_host.apply(&cluster_plan()), Outcome::Done { changed: 9 });
    assert_eq!(test_host.text("/etc/mesoform/a.yml"), "a: 2\n");
    assert_eq!(
        fs::read_link(test_host.at("/opt/mesoform/current")).unwrap(),
        std::path::Path::new("versions/2")
    );
    let mode = fs::metadata(test_host.at("/etc/mesoform/a.yml")).unwrap().permissions().mode();
    assert_eq!(mode & 0o7777, 0o640);
    assert_eq!(
        test_host.fake.take_changing_calls(),
        [
            "useradd --system --no-create-home --home-dir /var/lib/x --shell /usr/sbin/nologin --user-group -- mesoform",
            "systemctl enable --no-reload --quiet -- a.service",
            "systemctl enable --no-reload --quiet -- b.service",
            "systemctl daemon-reload",
        ]
    );
    assert_eq!(test_host.pending_changes(&cluster_plan()), [""; 0]);
    assert_eq!(test_host.apply(&cluster_plan()), Outcome::Done { changed: 0 });
    assert_eq!(test_host.fake.take_changing_calls(), [""; 0]);
}

/// Injects ENOSPC at the first write, then at the second, and so on, until no write fails.
#[test]
fn full_disk_keeps_old_files() {
    for successful_writes in 0.. {
        let test_host = TestHost::new();
        let old = plan(vec![
            directory("/etc/mesoform"),
            file("/etc/mesoform/a.yml", "a: 1\n"),
            directory("/opt/mesoform"),
            link("/opt/mesoform/current", "versions/1"),
            directory("/opt/mesoform/old"),
        ]);
        test_host.apply(&old);
        let mut host = test_host.host();
        let failures = Arc::new(AtomicUsize::new(0));
        let (writes_left, counter) = (AtomicUsize::new(successful_writes), failures.clone());
        host.tree.fault = Some(Box::new(move |_, _| {
            if writes_left.fetch_sub(1, Ordering::Relaxed) == 0 {
                counter.fetch_add(1, Ordering::Relaxed);
                return Err(Errno::ENOSPC.into());
            }
            Ok(())
        }));
        let outcome = apply_on(&mut host, &cluster_plan(), &PlanSecrets::default());
        if failures.load(Ordering::Relaxed) == 0 {
            assert!(matches!(outcome, Outcome::Done { .. }), "{outcome:?}");
            assert!(successful_writes > 5, "too few writes can fail: {successful_writes}");
            return;
        }
        let Outcome::Failed { failure, .. } = outcome else {
            panic!("{successful_writes}: {outcome:?}")
        };
        assert!(failure.cause.contains("the disk is full"), "{failure}");
        assert!(failure.remedy.contains("df -h"), "{failure}");
        let content = test_host.text("/etc/mesoform/a.yml");
        assert!(["a: 1\n", "a: 2\n"].contains(&content.as_str()), "{content:?}");
        assert!(fs::read_link(test_host.at("/opt/mesoform/current")).is_ok());
        assert!(matches!(test_host.apply(&cluster_plan()), Outcome::Done { .. }));
        assert_eq!(test_host.pending_changes(&cluster_plan()), [""; 0]);
        assert_eq!(names(&test_host.at("/etc/mesoform")), ["a.yml"]);
    }
}

#[test]
fn temporary_files_of_killed_runs_are_removed() {
    let test_host = TestHost::new();
    fs::write(test_host.at("/etc/.a.mesoform"), "half").unwrap();
    test_host.apply(&plan(vec![file("/etc/a", "whole")]));
    assert_eq!(test_host.text("/etc/a"), "whole");
    assert!(!test_host.at("/etc/.a.mesoform").exists());
}

#[test]
fn unchanged_content_is_not_rewritten() {
    let test_host = TestHost::new();
    let wanted = plan(vec![file("/etc/a", "a")]);
    test_host.apply(&wanted);
    fs::set_permissions(test_host.at("/etc/a"), PermissionsExt::from_mode(0o666)).unwrap();
    let before = fs::metadata(test_host.at("/etc/a")).unwrap().ino();
    assert_eq!(test_host.pending_changes(&wanted), ["update file /etc/a (mode 0666 → 0640)"]);
    assert_eq!(test_host.apply(&wanted), Outcome::Done { changed: 1 });
    assert_eq!(fs::metadata(test_host.at("/etc/a")).unwrap().ino(), before);
}

fn failure_text(outcome: Outcome) -> String {
    match outcome {
        Outcome::Failed { failure, .. } => failure.to_string(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn failures_have_cause_and_remedy() {
    let test_host = TestHost::new();
    let owner = Ownership::new("nobody-here", "", 0o600);
    let file_of_unknown_user =
        Step::File { path: "/etc/a".into(), ownership: owner, content: "a".into() };
    let no_user = failure_text(test_host.apply(&plan(vec![file_of_unknown_user])));
    assert!(no_user.contains("nobody-here: the host has no user"), "{no_user}");
    let no_folder = failure_text(test_host.apply(&plan(vec![file("/srv/x/a", "a")])));
    assert!(
        no_folder.contains("/srv/x/a: cannot write: the parent folder does not exist"),
        "{no_folder}"
    );
    fs::create_dir(test_host.at("/etc/folder")).unwrap();
    let existing_folder = failure_text(test_host.apply(&plan(vec![file("/etc/folder", "a")])));
    assert!(existing_folder.contains("something else exists at this path"), "{existing_folder}");
    fs::write(test_host.at("/etc/folder/x"), "").unwrap();
    let remove_folder = plan(vec![Step::Absent { path: "/etc/folder".into(), recursive: false }]);
    assert!(failure_text(test_host.apply(&remove_folder)).contains("not empty"));
    let binary = Step::Binary { path: "/opt/m".into(), sha256: sha256_hex("m"), size: 1 };
    assert!(failure_text(test_host.apply(&plan(vec![binary]))).contains("was not uploaded"));
    assert!(!test_host.at("/etc/a").exists());
}

#[test]
fn untrusted_parent_links_are_not_followed() {
    let test_host = TestHost::new();
    let outside = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(outside.path(), test_host.at("/opt/mesoform")).unwrap();
    let wanted = plan(vec![file("/opt/mesoform/a", "a")]);
    let error = test_host.host().observe(&state_query(&wanted)).unwrap_err().to_string();
    assert!(error.contains("/opt/mesoform is a link"), "{error}");
    assert_eq!(names(outside.path()), [""; 0]);
}

#[test]
fn removal_does_not_follow_links() {
    let test_host = TestHost::new();
    let wanted = plan(vec![Step::Absent { path: "/opt/x".into(), recursive: true }]);
    fs::create_dir_all(test_host.at("/opt/x/y")).unwrap();
    fs::write(test_host.at("/etc/precious"), "").unwrap();
    std::os::unix::fs::symlink(test_host.at("/etc"), test_host.at("/opt/x/y/etc")).unwrap();
    assert_eq!(test_host.apply(&wanted), Outcome::Done { changed: 1 });
    assert!(!test_host.at("/opt/x").exists() && test_host.at("/etc/precious").exists());
}

#[test]
fn users_are_managed_with_busybox() {
    let test_host = TestHost::new();
    for program in ["useradd", "userdel", "groupdel"] {
        test_host.fake.uninstall(program);
    }
    test_host.apply(&plan(vec![user("mesoform")]));
    assert!(
        test_host.text("/etc/passwd").contains("mesoform:")
            && test_host.text("/etc/group").contains("mesoform:")
    );
    let removal_plan = plan(vec![Step::UserAbsent { name: "mesoform".into() }]);
    assert_eq!(test_host.apply(&removal_plan), Outcome::Done { changed: 1 });
    assert_eq!(test_host.text("/etc/passwd"), "root:x:0:0::/root:/bin/sh\n");
    assert_eq!(test_host.text("/etc/group"), "root:x:0:\n");
    assert_eq!(test_host.pending_changes(&removal_plan), [""; 0]);
}

#[test]
#[ignore = "needs root"]
fn files_belong_to_created_user() {
    if !nix::unistd::geteuid().is_root() {
        return mesoform_skip::skip("only root can change owners");
    }
    let test_host = TestHost::new();
    let ownership = Ownership::new("mesoform", "mesoform", 0o4750);
    let owned = Step::File { path: "/etc/a".into(), ownership, content: "a".into() };
    let wanted = plan(vec![user("mesoform"), owned]);
    assert_eq!(test_host.apply(&wanted), Outcome::Done { changed: 2 });
    let found = fs::metadata(test_host.at("/etc/a")).unwrap();
    // The simulated `useradd` gives each user the id 990.
    assert_eq!((found.uid(), found.gid(), found.mode() & 0o7777), (990, 990, 0o4750));
    assert_eq!(test_host.pending_changes(&wanted), [""; 0]);
}

#[test]
fn only_unused_versions_are_removed() {
    let test_host = TestHost::new();
    for version in ["a", "b", "c", "d", ".hidden", "odd name"] {
        fs::create_dir_all(test_host.at(&format!("/opt/versions/{version}"))).unwrap();
        fs::write(test_host.at(&format!("/opt/versions/{version}/mesoform")), "").unwrap();
    }
    fs::write(test_host.at("/opt/versions/file"), "").unwrap();
    fs::create_dir_all(test_host.at("/opt/bin")).unwrap();
    fs::create_dir_all(test_host.at("/proc/17")).unwrap();
    let link_to_version = |version: &str, link: &str| {
        let target = format!("/opt/versions/{version}/mesoform");
        std::os::unix::fs::symlink(target, test_host.at(link)).unwrap();
    };
    link_to_version("a", "/opt/bin/mesoform-agent");
    link_to_version("b", "/proc/17/exe");
    let wanted = |unused_to_keep| {
        let (dir, links) = ("/opt/versions".into(), "/opt/bin".into());
        plan(vec![Step::Versions { dir, links, unused_to_keep }])
    };
    assert_eq!(test_host.apply(&wanted(3)), Outcome::Done { changed: 0 });
    let changes = test_host.pending_changes(&wanted(0));
    assert_eq!(changes, ["remove path /opt/versions/d", "remove path /opt/versions/c"]);
    assert_eq!(test_host.apply(&wanted(0)), Outcome::Done { changed: 2 });
    assert_eq!(names(&test_host.at("/opt/versions")), [".hidden", "a", "b", "file", "odd name"]);
    assert_eq!(test_host.pending_changes(&wanted(0)), [""; 0]);
}

#[test]
fn removed_unit_leaves_no_files() {
    let test_host = TestHost::new();
    test_host.apply(&plan(vec![file("/etc/systemd/system/a.service", ""), unit("a.service", &[])]));
    fs::create_dir_all(test_host.at("/var/lib/mesoform/units")).unwrap();
    fs::write(test_host.at("/var/lib/mesoform/units/a.service.inputs"), "00").unwrap();
    test_host.fake.take_changing_calls();
    let removal_plan = plan(vec![Step::UnitAbsent { name: "a.service".into() }]);
    assert_eq!(test_host.apply(&removal_plan), Outcome::Done { changed: 1 });
    assert_eq!(
        test_host.fake.take_changing_calls(),
        ["systemctl disable --no-reload --quiet -- a.service", "systemctl daemon-reload"]
    );
    assert!(!test_host.at("/etc/systemd/system/a.service").exists());
    assert!(!test_host.at("/var/lib/mesoform/units/a.service.inputs").exists());
    assert_eq!(test_host.pending_changes(&removal_plan), [""; 0]);
}

#[test]
fn credential_must_match_its_hash() {
    let test_host = TestHost::new();
    let credential = Step::Credential {
        path: "/etc/secret".into(),
        ownership: Ownership::current_user(0o600),
        name: "admin".into(),
        sha256: sha256_hex("hunter2"),
    };
    let wanted = plan(vec![credential]);
    let apply = |secret: Option<&str>| {
        let secrets = secret.map(|text| ("admin".to_owned(), Secret::new(text)));
        let plan_secrets =
            PlanSecrets { secrets: secrets.into_iter().collect(), ..PlanSecrets::default() };
        apply_on(&mut test_host.host(), &wanted, &plan_secrets)
    };
    assert!(failure_text(apply(None)).contains("was not sent with it"));
    assert!(failure_text(apply(Some("other"))).contains("does not match the plan"));
    assert_eq!(apply(Some("hunter2")), Outcome::Done { changed: 1 });
    let mode = fs::metadata(test_host.at("/etc/secret")).unwrap().permissions().mode();
    assert_eq!((test_host.text("/etc/secret").as_str(), mode & 0o7777), ("hunter2", 0o600));
    assert_eq!(apply(None), Outcome::Done { changed: 0 });
}

/// Index of the certificate in [`certificate_plan`].
pub const CERTIFICATE_STEP: usize = 2;

pub fn certificate_plan(ca: &Authority) -> Plan {
    plan(vec![
        directory("/etc/pki"),
        file("/etc/pki/ca.crt", ca.certificate_pem()),
        Step::Certificate {
            dir: "/etc/pki".into(),
            role: "master".into(),
            owner: String::new(),
            host: "node1".into(),
            dns: vec!["node1".into()],
            ips: Vec::new(),
            ca_fingerprint: ca.fingerprint(),
            renew_before_s: 3600,
        },
    ])
}

/// Wherever a renewal is interrupted, the key and certificate either match or are replaced by the next run.
#[test]
fn interrupted_certificate_change_is_repeated() {
    let ca = Authority::create("prod").unwrap();
    let wanted = certificate_plan(&ca);
    for fault in ["write", "rename"] {
        for nth in 0..4 {
            let test_host = TestHost::new();
            assert_eq!(
                apply_on(&mut test_host.host(), &wanted, &signed_key(&ca)),
                Outcome::Done { changed: 3 }
            );
            let old_key = fs::read(test_host.at("/etc/pki/master.key")).unwrap();
            let other_ca = Authority::create("prod").unwrap();
            let other = certificate_plan(&other_ca);
            let mut host = test_host.host();
            let writes_left = AtomicUsize::new(nth);
            host.tree.fault = Some(Box::new(move |at, path| {
                let is_targeted = at == fault && !path.ends_with("ca.crt");
                if is_targeted && writes_left.fetch_sub(1, Ordering::Relaxed) == 0 {
                    return Err(Errno::ENOSPC.into());
                }
                Ok(())
            }));
            let outcome = apply_on(&mut host, &other, &signed_key(&other_ca));
            if matches!(outcome, Outcome::Failed { .. }) {
                // `master.crt.new` remains only if the key was replaced, but not the certificate.
                let key = test_host.at("/etc/pki/master.key");
                let key_is_old = fs::read(&key).unwrap() == old_key;
                assert_eq!(
                    names(&test_host.at("/etc/pki")).len(),
                    if key_is_old { 3 } else { 4 },
                    "{fault} {nth}"
                );
                assert!(
                    test_host
                        .pending_changes(&other)
                        .iter()
                        .any(|line| line.contains("master.crt"))
                );
                let outcome = apply_on(&mut test_host.host(), &other, &signed_key(&other_ca));
                assert!(matches!(outcome, Outcome::Done { .. }), "{outcome:?}");
            }
            let paths = PkiPaths::in_dir(&test_host.at("/etc/pki"), "master");
            assert_eq!(Identity::load(&paths).unwrap().role(), Role::Master);
            assert_eq!(test_host.pending_changes(&other), [""; 0]);
            assert_eq!(names(&test_host.at("/etc/pki")), ["ca.crt", "master.crt", "master.key"]);
        }
    }
}

/// A key with its certificate, for the step of [`certificate_plan`].
fn signed_key(ca: &Authority) -> PlanSecrets {
    let mut grant = CertificateSpec::new(Role::Master, "node1");
    grant.dns = vec!["node1".into()];
    let request = KeyRequest::generate().unwrap();
    let chain_pem = ca.sign(&request.csr_pem, &grant).unwrap();
    PlanSecrets {
        keys: [(CERTIFICATE_STEP, CertifiedKey { key_pem: request.key_pem, chain_pem })].into(),
        ..PlanSecrets::default()
    }
}
