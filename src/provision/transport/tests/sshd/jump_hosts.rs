use mesoform_transport::{Auth, Connection, Target, TransportError};

use crate::kit::find_program;
use crate::sshd_or_return;

#[tokio::test]
#[ignore = "needs sshd"]
async fn commands_run_behind_two_jump_hosts() {
    let first = sshd_or_return!();
    let second = sshd_or_return!();
    let third = sshd_or_return!();
    let mut target = third.target();
    target.jump_hosts = vec![first.target(), second.target()];
    let connection = third.open(&target).await.unwrap();
    let output =
        connection.exec("echo \"$SSH_CONNECTION\"; cat | wc -c", &vec![b'x'; 3_000_000]).await;
    let text = output.unwrap().text();
    assert!(text.contains("127.0.0.1") && text.contains("3000000"), "{text}");
    connection.close().await;
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn unknown_jump_host_is_refused() {
    let first = sshd_or_return!();
    let second = sshd_or_return!();
    let mut target = second.target();
    target.jump_hosts = vec![first.target()];
    let known = first.known_hosts();
    first.write_known_hosts("");
    for _ in 0..2 {
        let error = second.open(&target).await.unwrap_err();
        assert!(matches!(error, TransportError::HostKeyUnknown { .. }), "{error}");
        // Even after the key is known again, the next connection gets the cached error, without
        // another login to the jump host.
        first.write_known_hosts(&known);
    }
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn proxy_command_replaces_the_tcp_connection() {
    let sshd = sshd_or_return!();
    let mut target = sshd.target();
    let binary = find_program("sshd").unwrap();
    let config = sshd.path("sshd_config");
    target.proxy_command = Some(format!("{} -i -f {}", binary.display(), config.display()));
    target.host_key_alias = Some("behind".to_owned());
    sshd.write_known_hosts(&format!("behind {}\n", sshd.host_key("ed25519")));
    let connection = sshd.open(&target).await.unwrap();
    assert_eq!(connection.exec("echo through", b"").await.unwrap().text(), "through");
}

/// A jump host may block a client after some refused logins.
#[tokio::test]
async fn refused_proxy_command_is_not_repeated() {
    let dir = tempfile::tempdir().unwrap();
    let calls = dir.path().join("calls");
    let refusal = "ann@jump: Permission denied (publickey).";
    let command = format!("echo called >>{}; echo '{refusal}' >&2", calls.display());
    let mut target = Target::ssh("h1", "127.0.0.1", 22, "ann");
    target.proxy_command = Some(command);
    let error = Connection::open(&target, &Auth::default()).await.unwrap_err().to_string();
    assert!(error.contains(refusal), "{error}");
    assert_eq!(std::fs::read_to_string(calls).unwrap(), "called\n");
}
