use std::process::Command;

use mesoform_transport::{Auth, Connection, HostKeyChecking, TargetOptions, TransportError};

use crate::kit::{Sshd, current_user, generate_key, run};
use crate::sshd_or_return;

/// Whether OpenSSH accepts this host key with strict checking and these additional options.
fn openssh_accepts(sshd: &Sshd, options: &[&str]) -> bool {
    let known = format!("UserKnownHostsFile={}", sshd.path("known_hosts").display());
    let mut ssh = Command::new("ssh");
    ssh.args(["-F", "none", "-o", "BatchMode=yes", "-o", "StrictHostKeyChecking=yes"]);
    ssh.args(["-o", "GlobalKnownHostsFile=none", "-o", "IdentityAgent=none", "-o", &known, "-i"]);
    ssh.arg(sshd.path("user")).args(["-p", &sshd.port.to_string(), "-l", &current_user()]);
    ssh.args(options);
    ssh.args(["127.0.0.1", "true"]).output().unwrap().status.success()
}

/// Adds the certificate of the host key to sshd_config, which sshd reads again for each connection.
fn use_host_certificate(sshd: &Sshd) {
    let path = sshd.path("sshd_config");
    let config = std::fs::read_to_string(&path).unwrap();
    let certificate = sshd.path("host_ed25519-cert.pub");
    std::fs::write(path, format!("{config}HostCertificate {}\n", certificate.display())).unwrap();
}

/// Compares the results of OpenSSH and of this crate for each line of the table.
#[tokio::test]
#[ignore = "needs sshd"]
async fn host_keys_are_verified_like_openssh() {
    let sshd = sshd_or_return!(&["ed25519", "ecdsa"], "");
    let other = generate_key(sshd.dir.path(), "other", "ed25519", "");
    let other = std::fs::read_to_string(other.with_extension("pub")).unwrap();
    let other = other.split_whitespace().take(2).collect::<Vec<_>>().join(" ");
    let (port, key, ecdsa) = (sshd.port, sshd.host_key("ed25519"), sshd.host_key("ecdsa"));
    let name = format!("[127.0.0.1]:{port}");
    let hashed = {
        sshd.write_known_hosts(&format!("{name} {key}\n"));
        run(Command::new("ssh-keygen").args(["-q", "-H", "-f"]).arg(sshd.path("known_hosts")));
        sshd.known_hosts()
    };
    let table = [
        String::new(),
        format!("{name} {key}\n"),
        format!("{name} {ecdsa}\n"),
        format!("{name} {other}\n"),
        format!("{name} {other}\n{name} {key}\n"),
        hashed.clone(),
        hashed.replace("|1|", "|2|"),
        format!("127.0.0.1 {key}\n"),
        format!("127.0.0.1 {other}\n"),
        format!("127.0.0.1 {key}\n{name} {other}\n"),
        format!("127.0.0.1 {key}\n@revoked {name} {key}\n"),
        format!("{name} {key}\n@revoked 127.0.0.1 {key}\n"),
        format!("127.0.0.1 {ecdsa}\n"),
        format!("[127.0.0.*]:{port} {key}\n"),
        format!("[127.0.0.?]:* {key}\n"),
        format!("* {key}\n"),
        format!("*,!{name} {key}\n"),
        format!("!{name},* {key}\n"),
        format!("web,{name},db {key} a comment here\n"),
        format!("  \t{name}\t{key}\n"),
        format!("# {name} {key}\n"),
        format!("@revoked {name} {key}\n"),
        format!("{name} {key}\n@revoked * {key}\n"),
        format!("{name} {key}\n@revoked other {key}\n"),
        format!("@revoked * {key}\n{name} {ecdsa}\n"),
        format!("@cert-authority {name} {key}\n"),
        format!("@unknown-marker {name} {key}\n"),
        format!("{name} ssh-ed25519 AAAAgarbage\n{name} {key}\n"),
        format!("{name}\n{name} {key}\n"),
        format!("{name} {key}"),
        format!("{name} {key}\r\n"),
    ];
    for text in table {
        sshd.write_known_hosts(&text);
        let expected = openssh_accepts(&sshd, &[]);
        let ours = sshd.open(&sshd.target()).await;
        assert_eq!(ours.is_ok(), expected, "known_hosts:\n{text}\nours: {ours:?}");
    }
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn changed_host_key_shows_both_keys() {
    let sshd = sshd_or_return!();
    let other = generate_key(sshd.dir.path(), "other", "ed25519", "");
    let other = std::fs::read_to_string(other.with_extension("pub")).unwrap();
    sshd.write_known_hosts(&format!("# a comment\n{} {other}", sshd.lookup()));
    for checking in [HostKeyChecking::Strict, HostKeyChecking::AcceptNew] {
        let mut target = sshd.target();
        target.host_key_checking = checking;
        let error = sshd.open(&target).await.unwrap_err();
        assert!(matches!(error, TransportError::HostKeyChanged { .. }), "{error}");
        let message = error.to_string();
        let fingerprint =
            run(Command::new("ssh-keygen").arg("-lf").arg(sshd.path("host_ed25519.pub")));
        let fingerprint = fingerprint.split_whitespace().nth(1).unwrap();
        for part in ["known_hosts:2", fingerprint, "ssh-keygen -R", &sshd.lookup()] {
            assert!(message.contains(part), "{part} is not in: {message}");
        }
    }
    let mut target = sshd.target();
    target.host_key_checking = HostKeyChecking::Off;
    assert!(sshd.open(&target).await.is_ok());
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn new_host_keys_are_recorded_with_accept_new() {
    let sshd = sshd_or_return!();
    let file = sshd.path("new/known_hosts");
    let mut target = sshd.target();
    target.known_hosts = vec![file.clone()];
    let error = sshd.open(&target).await.unwrap_err();
    assert!(matches!(error, TransportError::HostKeyUnknown { .. }), "{error}");
    assert!(error.to_string().contains("accept-new") && !file.exists(), "{error}");

    for hash in [false, true] {
        target.host_key_checking = HostKeyChecking::AcceptNew;
        target.hash_known_hosts = hash;
        let _ = std::fs::remove_file(&file);
        let auth = Auth::default();
        for _ in 0..2 {
            Connection::open(&target, &auth).await.unwrap();
        }
        let message =
            format!("Permanently added '{}' (ED25519) to the list of known hosts.", sshd.lookup());
        assert_eq!(auth.new_host_keys.take_messages(), [message]);
        let found = run(Command::new("ssh-keygen").args(["-F", &sshd.lookup(), "-f"]).arg(&file));
        assert!(found.contains(&sshd.host_key("ed25519")), "{found}");
        let mode = std::os::unix::fs::PermissionsExt::mode(&file.metadata().unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600);
        target.host_key_checking = HostKeyChecking::Strict;
        sshd.open(&target).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn new_host_keys_are_never_added_to_the_global_file() {
    let sshd = sshd_or_return!();
    let global = sshd.path("global");
    let files = format!("GlobalKnownHostsFile={}", global.display());
    let arguments = ["-F", "none", "-o", "UserKnownHostsFile=none", "-o", &files];
    let options = TargetOptions {
        name: "127.0.0.1".to_owned(),
        port: Some(sshd.port),
        key: Some(sshd.path("user")),
        ssh_arguments: arguments.map(str::to_owned).to_vec(),
        host_key_checking: Some(HostKeyChecking::AcceptNew),
        timeout: Some(std::time::Duration::from_secs(60)),
        ..TargetOptions::default()
    };
    let mut target = options.resolve().await.unwrap();
    for record in [true, false] {
        target.record_keys(record);
        let error = sshd.open(&target).await.unwrap_err();
        assert!(matches!(error, TransportError::HostKeyUnknown { .. }), "{error}");
        assert!(
            error.to_string().contains("set UserKnownHostsFile") && !global.exists(),
            "{error}"
        );
    }
    std::fs::write(&global, sshd.known_line("ed25519")).unwrap();
    sshd.open(&target).await.unwrap();
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn revoked_host_key_is_reported_with_file_and_line() {
    let sshd = sshd_or_return!();
    let (text, list) = (sshd.path("revoked.txt"), sshd.path("revoked.krl"));
    std::fs::write(&text, format!("# stolen\n{}\n", sshd.host_key("ed25519"))).unwrap();
    let key = sshd.path("host_ed25519.pub");
    run(Command::new("ssh-keygen").args(["-q", "-k", "-f"]).arg(&list).arg(key));
    for (file, at) in [(text, "revoked.txt:2;"), (list, "revoked.krl;")] {
        let mut target = sshd.target();
        target.revoked_host_keys = Some(file);
        let error = sshd.open(&target).await.unwrap_err().to_string();
        assert!(error.contains("is revoked in") && error.contains(at), "{error}");
    }
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn revoked_host_certificates_are_refused_like_openssh() {
    let sshd = sshd_or_return!();
    let authority = generate_key(sshd.dir.path(), "authority", "ed25519", "");
    generate_key(sshd.dir.path(), "other", "ed25519", "");
    let sign = ["-q", "-h", "-I", "host", "-n", "127.0.0.1", "-z", "7", "-s"];
    run(Command::new("ssh-keygen").args(sign).arg(authority).arg(sshd.path("host_ed25519.pub")));
    use_host_certificate(&sshd);
    let read = |name: &str| std::fs::read_to_string(sshd.path(name)).unwrap();
    let (ca, other) = (read("authority.pub"), read("other.pub"));
    let certificate = read("host_ed25519-cert.pub");
    sshd.write_known_hosts(&format!("@cert-authority * {ca}"));
    let (list, serials) = (sshd.path("list"), sshd.path("serials"));
    std::fs::write(&serials, "serial: 7\n").unwrap();
    let mut revoke = Command::new("ssh-keygen");
    revoke.args(["-q", "-k", "-s"]).arg(sshd.path("authority.pub")).arg("-f").arg(&list);
    run(revoke.arg(serials));

    let file = sshd.path("revoked");
    let option = format!("RevokedHostKeys={}", file.display());
    // The content of each revocation file, and a part of the expected error if the host is refused.
    let table: [(Vec<u8>, Option<&str>); 8] = [
        (format!("# other hosts\n\n{other}").into(), None),
        (other.replace(' ', "\t").replace('\n', "\r\n").into(), None),
        (format!("{other}{ca}web\n").into(), Some("revoked:2; have a CA")),
        (format!("{other}web\n{ca}").into(), Some("revoked:2 is not a public key")),
        (format!("web {other}").into(), Some("revoked:1 is not a public key")),
        (certificate.into(), Some("its host key")),
        (std::fs::read(list).unwrap(), Some("revoked; have a CA")),
        (b"SSHKRL\n\0".to_vec(), Some("ssh-keygen")),
    ];
    for (content, message) in table {
        std::fs::write(&file, &content).unwrap();
        let content = String::from_utf8_lossy(&content);
        assert_eq!(openssh_accepts(&sshd, &["-o", &option]), message.is_none(), "{content}");
        let mut target = sshd.target();
        target.revoked_host_keys = Some(file.clone());
        let ours = sshd.open(&target).await.map_err(|error| error.to_string()).err();
        let is_expected = match (&ours, message) {
            (Some(error), Some(message)) => error.contains(message),
            (ours, message) => ours.is_none() && message.is_none(),
        };
        assert!(is_expected, "{content}\n{ours:?}");
    }
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn host_certificate_is_checked() {
    let sshd = sshd_or_return!();
    let authority = generate_key(sshd.dir.path(), "authority", "ed25519", "");
    let public = std::fs::read_to_string(sshd.path("authority.pub")).unwrap();
    use_host_certificate(&sshd);
    let mut results = String::new();
    for (principal, validity, marker) in [
        ("127.0.0.1", "-1h:+1h", "@cert-authority *"),
        ("127.0.0.1", "-1h:+1h", "@cert-authority 127.0.0.1"),
        ("other,127.0.0.1", "-1h:+1h", "@cert-authority [127.0.0.1]:*"),
        ("other", "-1h:+1h", "@cert-authority *"),
        ("127.0.0.1", "-2h:-1h", "@cert-authority *"),
        ("127.0.0.1", "-1h:+1h", "@cert-authority elsewhere"),
        ("127.0.0.1", "-1h:+1h", "@revoked * KEY\n@cert-authority *"),
        ("other", "-1h:+1h", "* HOST\n@cert-authority *"),
        ("127.0.0.1", "-2h:-1h", "* HOST\n@cert-authority *"),
    ] {
        let mut sign = Command::new("ssh-keygen");
        sign.args(["-q", "-h", "-I", "host", "-V", validity, "-s"]).arg(&authority);
        run(sign.args(["-n", principal]).arg(sshd.path("host_ed25519.pub")));
        let marker = match marker.strip_prefix("* HOST") {
            Some(rest) => format!("* {}{rest}", sshd.host_key("ed25519")),
            None => marker.replace("KEY", public.trim()),
        };
        sshd.write_known_hosts(&format!("{marker} {public}"));
        let expected = openssh_accepts(&sshd, &[]);
        let ours = sshd.open(&sshd.target()).await;
        assert_eq!(ours.is_ok(), expected, "{principal} {validity} {marker}: {ours:?}");
        results += if expected { "+" } else { "-" };
    }
    assert!(
        results.starts_with('+') && results.contains('-'),
        "the table needs both results: {results}"
    );
}

/// The results are those of OpenSSH 10.3. Earlier versions accept an empty list, and no wildcards.
#[tokio::test]
#[ignore = "needs sshd"]
async fn host_certificate_needs_a_matching_principal() {
    let sshd = sshd_or_return!();
    let authority = generate_key(sshd.dir.path(), "authority", "ed25519", "");
    let public = std::fs::read_to_string(sshd.path("authority.pub")).unwrap();
    use_host_certificate(&sshd);
    sshd.write_known_hosts(&format!("@cert-authority * {public}"));
    for (principals, refusal) in [
        (None, Some("it has no principals")),
        (Some("127.0.0.*"), None),
        (Some("other,127.0.0.?"), None),
        (Some("127.0.1.*"), Some("it was issued for 127.0.1.*, not for 127.0.0.1")),
    ] {
        let mut sign = Command::new("ssh-keygen");
        sign.args(["-q", "-h", "-I", "host", "-s"]).arg(&authority);
        sign.args(principals.into_iter().flat_map(|principals| ["-n", principals]));
        run(sign.arg(sshd.path("host_ed25519.pub")));
        match (sshd.open(&sshd.target()).await, refusal) {
            (Ok(_), None) => {}
            (Err(error), Some(refusal)) if error.to_string().contains(refusal) => {}
            (result, _) => panic!("{principals:?}: {result:?}"),
        }
    }
}
