//! Hosts on which a login does not simply run the command.

use std::os::unix::fs::PermissionsExt;

use mesoform_transport::{TransportError, UploadMode};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::kit::find_program;
use crate::sshd_or_return;
use crate::uploads::fake_binary;

/// The forced command is the one that cloud-init adds to the authorized keys of root
/// (`disable_root_opts`).
#[tokio::test]
#[ignore = "needs sshd"]
async fn refused_root_login_error_suggests_the_cloud_image_user() {
    let sshd = sshd_or_return!();
    let key = std::fs::read_to_string(sshd.path("user.pub")).unwrap();
    let forced_command = r#"command="echo 'Please login as the user \"debian\" rather than the user \"root\".';echo;sleep 10;exit 142""#;
    std::fs::write(sshd.path("authorized_keys"), format!("{forced_command} {key}")).unwrap();
    let error = sshd.connect().await.exec_as_root("sh -s", b"id -u").await.unwrap_err();
    assert!(matches!(error, TransportError::OtherUser { .. }), "{error}");
    let message = error.to_string();
    for words in ["Please login as the user \"debian\"", "set ansible_user=debian"] {
        assert!(message.contains(words), "{message}");
    }
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn message_of_a_refusing_shell_is_shown() {
    let sshd = sshd_or_return!(
        &["ed25519"],
        "ForceCommand echo 'This account is currently not available.'; exit 1"
    );
    let error = sshd.connect().await.exec_as_root("id -u", b"").await.unwrap_err().to_string();
    assert!(error.contains("This account is currently not available."), "{error}");
}

/// Login scripts print text and set a restrictive umask.
#[tokio::test]
#[ignore = "needs sshd"]
async fn noisy_login_scripts_and_umask_have_no_effect() {
    let sshd = sshd_or_return!(
        &["ed25519"],
        "ForceCommand umask 077; echo Welcome; echo to this host; eval \"$SSH_ORIGINAL_COMMAND\""
    );
    let connection = sshd.connect().await;
    let output = connection.exec_as_root("cat", b"the \0 input").await.unwrap();
    assert_eq!(output.stdout, b"the \0 input");
    let (artifact, versions) = (fake_binary(sshd.dir.path()).await, sshd.path("versions"));
    let folder = versions.to_str().unwrap();
    let session = connection.session_in(folder, "it", &artifact, UploadMode::IfMissing, &|_, _| ());
    let mut channel = session.await.unwrap();
    channel.shutdown().await.unwrap();
    let mut text = String::new();
    channel.read_to_string(&mut text).await.unwrap();
    assert_eq!(text, "called it\n");
    for path in [versions.clone(), versions.join(artifact.version()).join("mesoform")] {
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o755);
    }
}

/// Tests the login shells that are installed on this machine.
#[tokio::test]
#[ignore = "needs sshd"]
async fn commands_run_in_any_login_shell() {
    for shell in ["bash", "zsh", "fish", "tcsh", "bsd-csh"] {
        let Some(path) = find_program(shell) else { continue };
        let options = format!("ForceCommand exec {} -c \"$SSH_ORIGINAL_COMMAND\"", path.display());
        let sshd = sshd_or_return!(&["ed25519"], &options);
        let connection = sshd.connect().await;
        let command = "printf '%s ' \"it's\" 'a!b' '\\\\'\ncat";
        let as_root = connection.exec_as_root(command, b"input").await.unwrap();
        let as_user = connection.exec(command, b"input").await.unwrap();
        let expected = "it's a!b \\\\ input";
        assert_eq!(
            (as_root.text(), as_user.text()),
            (expected.to_owned(), expected.to_owned()),
            "{shell}"
        );
    }
}
