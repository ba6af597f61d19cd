//! The operator's connections to real hosts: sudo, uploads of the binary, and lost hosts. On the
//! test hosts, the user `admin` can use sudo without a password, and `guarded` only with one.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use mesoform_tests::{Host, Rig, eventually};
use mesoform_transport::{
    Artifact, Auth, BecomeMethod, Connection, Prompt, Secret, SudoOptions, Target, TransportError,
    UploadMode,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

#[test]
fn uploads_and_commands_run_as_root() {
    let Some(rig) = &Rig::new("uploads_and_commands_run_as_root") else { return };
    let host = &rig.host("h1");
    uploaded_binary_runs_as_root(rig, host);
    sudo_variants_work(rig, host);
}

/// Leaves the host without sudo.
fn sudo_variants_work(rig: &Rig, host: &Host) {
    let run_as_root_with = |options: SudoOptions, user: &str| -> RootCommandResult {
        let mut target = target(rig, host, user);
        target.sudo = Some(options);
        run_in_operator_network(rig, move || async move {
            let connection = Connection::open(&target, &Auth::default()).await?;
            let output = connection.exec_as_root("id -u; cat", b"the \0 input").await?;
            Ok((output.exit.success(), String::from_utf8(output.stdout).unwrap()))
        })
    };
    let run_as_root_by = |method, user: &str, password: Option<&str>| {
        let password = password.map(Secret::new);
        run_as_root_with(SudoOptions { method, password, ..SudoOptions::default() }, user)
    };
    let run_with_sudo =
        |user: &str, password: Option<&str>| run_as_root_by(BecomeMethod::Sudo, user, password);
    let expected = (true, "0\nthe \0 input".to_owned());
    let exe = Some("sudo su -".to_owned());
    assert_eq!(
        run_as_root_with(SudoOptions { exe, ..SudoOptions::default() }, "admin").unwrap(),
        expected
    );
    assert_eq!(run_with_sudo("admin", None).unwrap(), expected);
    // A password that sudo does not ask for must not end up in the command's input.
    assert_eq!(run_with_sudo("admin", Some("never asked for")).unwrap(), expected);
    assert_eq!(run_with_sudo("guarded", Some("correct horse")).unwrap(), expected);
    let refused = run_with_sudo("guarded", None).unwrap_err();
    assert!(matches!(refused, TransportError::SudoPassword { .. }), "{refused}");
    let wrong = run_with_sudo("guarded", Some("wrong")).unwrap_err();
    assert!(matches!(wrong, TransportError::SudoWrongPassword { .. }), "{wrong}");
    su_and_doas_work(host, &expected, &run_as_root_by);
    host.run("usermod -p '*' admin; sed -i /admin/d /etc/sudoers.d/rig").expect_success();
    let error = run_with_sudo("admin", Some("x")).unwrap_err();
    assert!(matches!(error, TransportError::SudoWrongPassword { .. }), "{error}");
    host.run("mv /usr/bin/sudo /usr/bin/not-sudo").expect_success();
    let missing = run_with_sudo("guarded", None).unwrap_err();
    assert!(matches!(missing, TransportError::SudoMissing { .. }), "{missing}");
}

/// Whether a command succeeded as root, and its output.
type RootCommandResult = Result<(bool, String), TransportError>;

fn su_and_doas_work(
    host: &Host,
    expected: &(bool, String),
    run_as_root_by: &dyn Fn(BecomeMethod, &str, Option<&str>) -> RootCommandResult,
) {
    use BecomeMethod::{Doas, Su, Sudo};
    // The login shell is tcsh, whose quoting rules differ from those of all other shells.
    host.run(
        "echo 'root:battery staple' | chpasswd; usermod -s /bin/tcsh guarded
        echo 'permit nopass admin' >/etc/doas.conf; chmod 400 /etc/doas.conf",
    )
    .expect_success();
    assert_eq!(&run_as_root_by(Sudo, "guarded", Some("correct horse")).unwrap(), expected);
    assert_eq!(&run_as_root_by(Su, "guarded", Some("battery staple")).unwrap(), expected);
    assert_eq!(&run_as_root_by(Doas, "admin", None).unwrap(), expected);
    let refused = |method, user: &str, password, words: &str| {
        let error = run_as_root_by(method, user, password).unwrap_err().to_string();
        assert!(error.contains(words), "{error}");
        // The program's error message is recognised without waiting for the timeout.
        assert!(!error.contains("no result within"), "{error}");
    };
    refused(Su, "guarded", Some("wrong"), "su: Authentication failure");
    refused(Doas, "guarded", None, "permit nopass");
    host.run("echo 'Defaults:guarded requiretty' >/etc/sudoers.d/tty").expect_success();
    assert_eq!(&run_as_root_by(Sudo, "guarded", Some("correct horse")).unwrap(), expected);
    host.run("rm /usr/bin/script").expect_success();
    refused(Sudo, "guarded", Some("correct horse"), "Defaults:guarded !requiretty");
    host.run("rm /etc/sudoers.d/tty; chage -d 0 root").expect_success();
    refused(Su, "guarded", Some("battery staple"), "run `su`, and change the password of root");
    host.run("chage -d 2024-01-01 root; chage -d 0 guarded").expect_success();
    refused(Sudo, "guarded", Some("correct horse"), "log in as guarded with `ssh -t`");
    host.run("chage -d 2024-01-01 guarded; chage -E 1 guarded").expect_success();
    refused(Sudo, "guarded", Some("correct horse"), "chage -E -1 guarded");
    host.run("chage -E -1 guarded; usermod -s /bin/bash guarded").expect_success();
}

#[test]
fn password_authentication_works_long() {
    let Some(rig) = Rig::new("password_authentication_works") else { return };
    let host = rig.host("h1");
    for method in [
        "PasswordAuthentication yes",
        "PasswordAuthentication no\nKbdInteractiveAuthentication yes",
    ] {
        host.run(&format!(
            "printf '{method}\\n' >/etc/ssh/sshd_config.d/rig.conf; systemctl reload ssh"
        ))
        .expect_success();
        for (password, is_correct) in [("correct horse", true), ("wrong", false)] {
            let mut target = target(&rig, &host, "guarded");
            (target.keys, target.password) = (Vec::new(), Some(Secret::new(password)));
            let result = run_in_operator_network(&rig, move || async move {
                Connection::open(&target, &Auth::default()).await?.exec("id -un", b"").await
            });
            assert_eq!(result.is_ok(), is_correct, "{method}: {result:?}");
        }
        assert_eq!(count_jump_host_prompts(&rig, &host), 2, "{method}");
    }
}

/// Connects to the host three times. The host is also its own jump host, where the user logs in
/// without a key. Returns the number of password prompts. The first typed password is wrong.
fn count_jump_host_prompts(rig: &Rig, host: &Host) -> usize {
    let mut jump = target(rig, host, "guarded");
    (jump.keys, jump.may_ask_for_password) = (Vec::new(), true);
    let mut target = target(rig, host, "admin");
    target.jump_hosts = vec![jump];
    let questions = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&questions);
    run_in_operator_network(rig, move || async move {
        let prompt = Prompt::new(move |question| {
            assert!(question.contains("guarded@"), "{question}");
            let number = count.fetch_add(1, Ordering::Relaxed);
            Some(Secret::new(if number == 0 { "wrong" } else { "correct horse" }))
        });
        let auth = Auth { prompt: Some(prompt), ..Auth::default() };
        for _ in 0..3 {
            let connection = Connection::open(&target, &auth).await.unwrap();
            assert_eq!(connection.exec("id -un", b"").await.unwrap().text(), "admin");
            connection.close().await;
        }
    });
    questions.load(Ordering::Relaxed)
}

fn uploaded_binary_runs_as_root(rig: &Rig, host: &Host) {
    let file = large_binary(rig);
    for user in ["root", "guarded"] {
        host.run("rm -rf /opt/mesoform").expect_success();
        let mut target = target(rig, host, user);
        let password = Some(Secret::new("correct horse"));
        target.sudo = (user != "root").then(|| SudoOptions { password, ..SudoOptions::default() });
        let file = file.clone();
        let times = run_in_operator_network(rig, move || async move {
            let artifact = Artifact::load(&file).await?;
            let connection = Connection::open(&target, &Auth::default()).await?;
            let mut times = Vec::new();
            for mode in [UploadMode::IfMissing, UploadMode::IfMissing, UploadMode::Never] {
                let started = Instant::now();
                let mut channel = connection.session(&artifact, mode, &|_, _| {}).await?;
                times.push((mode, started.elapsed()));
                channel.write_all(b"ping").await.unwrap();
                channel.shutdown().await.unwrap();
                let mut answer = String::new();
                channel.read_to_string(&mut answer).await.unwrap();
                assert_eq!(answer, "called apply --session as 0\nping");
            }
            Ok::<_, TransportError>(times)
        });
        println!("{user}: {:?}", times.unwrap());
    }
    host.run("stat -c '%U %a' /opt/mesoform/versions/*/mesoform").expect_output("root 755");
}

#[test]
fn failed_host_is_detected_long() {
    let Some(rig) = Rig::new("failed_host_is_detected") else { return };
    let host = rig.host("h1");
    refused_connections_are_retried(&rig, &host);
    let target = target(&rig, &host, "root");
    let silent_host = host.clone();
    let lost = run_in_operator_network(&rig, move || async move {
        let connection = Connection::open(&target, &Auth::default()).await?;
        let mut channel = connection.stream("echo on; sleep 1000").await?;
        channel.read_u8().await.unwrap();
        silent_host.pause();
        let started = Instant::now();
        let ended = channel.end.wait().await;
        println!("a silent host was given up after {:?}", started.elapsed());
        ended
    });
    assert!(matches!(lost, Err(TransportError::Lost { .. })), "{lost:?}");
}

#[test]
fn failed_host_is_detected_during_an_upload_long() {
    let Some(rig) = Rig::new("failed_host_is_detected_during_an_upload") else { return };
    let host = rig.host("h1");
    // On a slow link, the TCP buffers fill before the SSH window does, so the write blocks.
    rig.slow_uplink("8mbit");
    let (target, silent_host) = (target(&rig, &host, "root"), host.clone());
    let lost = run_in_operator_network(&rig, move || async move {
        let connection = Connection::open(&target, &Auth::default()).await?;
        let mut channel = connection.stream("echo on; cat >/dev/null").await?;
        channel.read_u8().await.unwrap();
        silent_host.pause();
        let upload = async {
            tokio::io::copy(&mut tokio::io::repeat(0), &mut channel).await.unwrap_err();
            channel.end.wait().await
        };
        tokio::time::timeout(Duration::from_secs(90), upload).await.expect("the upload hangs")
    });
    assert!(matches!(lost, Err(TransportError::Lost { .. })), "{lost:?}");
}

/// Checks the retries that `ansible_ssh_retries` enables. sshd starts after the first attempt has
/// failed.
fn refused_connections_are_retried(rig: &Rig, host: &Host) {
    let refusals = |host: &Host| -> u32 {
        // Field 15 is `OutRsts`, the number of TCP resets sent.
        let resets = "awk '/^Tcp:/ { resets = $15 } END { print resets }' /proc/net/snmp";
        host.run(resets).text().parse().unwrap()
    };
    host.run("systemctl stop ssh").expect_success();
    let target = Target { retries: 5, ..target(rig, host, "root") };
    let (host, before) = (host.clone(), refusals(host));
    let result = run_in_operator_network(rig, move || async move {
        let start = tokio::task::spawn_blocking(move || {
            // Each attempt of `Connection::open` tries the TCP connection up to five times.
            eventually("the second attempt has begun", Duration::from_secs(60), || {
                refusals(&host) > before + 5
            });
            host.run("systemctl start ssh").expect_success();
        });
        let result = Connection::open(&target, &Auth::default()).await.map(drop);
        start.await.unwrap();
        result
    });
    assert!(result.is_ok(), "{result:?}");
}

/// Uses a host on which each call of sudo takes some time.
#[test]
fn slow_sudo_is_called_once_long() {
    let Some(rig) = Rig::with_binary("slow_sudo_is_called_once") else { return };
    let host = rig.host("h1");
    let slow = "#!/bin/sh\necho called >>/root/calls\n[ ! -e /root/slow ] || sleep 6\nexec /usr/bin/real \"$@\"\n";
    std::fs::write(host.root().join("root/wrapper"), slow).unwrap();
    host.run("chmod 711 /root; touch /root/calls /root/slow; chmod 666 /root/calls; mv /usr/bin/sudo /usr/bin/real; \
              install -m 755 /root/wrapper /usr/bin/sudo")
        .expect_success();
    let inventory = "[masters]\nh1\n\n[agents]\nh1\n\n[all:vars]\nansible_user=admin\n";
    let cluster = rig.cluster(inventory);
    let expected = "note: h1: still waiting for sudo after 5 s; the host may be unable to resolve its \
        own name; add it to /etc/hosts there";
    cluster.up().expect_success().expect_output(expected);
    host.run("rm /root/slow").expect_success();
    let quick = cluster.up().expect_success().expect_output("0 changes");
    // A busy machine may also need 5 s, and then the message appears.
    if quick.took < Duration::from_secs(5) {
        quick.expect_no_output(expected);
    }
    // These commands use only the version that is installed on the host, so they work without a
    // binary to upload.
    let binary = std::env::var("MESOFORM_BIN").unwrap();
    for args in [&["status"][..], &["restart", "agent"], &["down", "--yes"]] {
        let call = ["MESOFORM_DIST=/nowhere", &binary].into_iter().chain(args.iter().copied());
        let call: Vec<&str> = call.chain(["-i", "cluster.ini"]).collect();
        rig.run("env", &call).expect_success();
    }
    assert_eq!(host.run("wc -l </root/calls").text(), "5", "five commands, five connections");
}

fn target(rig: &Rig, host: &Host, user: &str) -> Target {
    let mut target = Target::ssh(host.name(), &host.address().to_string(), 22, user);
    target.keys = vec![rig.key()];
    target.known_hosts = vec![rig.known_hosts()];
    target
}

/// A shell script with 24 MiB of padding that compresses like a program.
fn large_binary(rig: &Rig) -> PathBuf {
    let mut content = b"#!/bin/sh\necho \"called $* as $(id -u)\"\nexec cat\n".to_vec();
    let mut state: u64 = 1;
    while content.len() < 24 << 20 {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        let word = state.to_be_bytes();
        content.extend_from_slice(&word[..3]);
        content.extend_from_slice(b"\x00\x48\x89\xe5\x00");
    }
    let path = rig.dir().join("binary");
    std::fs::write(&path, content).unwrap();
    path
}

/// Runs a future in the network namespace of the operator's machine.
fn run_in_operator_network<T: Send + 'static, F: Future<Output = T>>(
    rig: &Rig,
    work: impl FnOnce() -> F + Send + 'static,
) -> T {
    rig.inside(move || {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build().unwrap();
        let with_timeout = async { tokio::time::timeout(Duration::from_secs(240), work()).await };
        runtime.block_on(with_timeout).unwrap()
    })
}
