//! A table of OpenSSH configurations: `ssh` and this crate can both log in, or neither can.

use std::path::Path;
use std::process::Command;

use mesoform_transport::{Auth, Connection, TargetOptions};

use crate::kit::{Agent, Sshd, authorize, current_user, generate_key, run};
use crate::sshd_or_return;

/// A configuration for the host `box`, and whether the login succeeds.
struct Case {
    name: &'static str,
    config: String,
    agent: AgentKeys,
    succeeds: bool,
}

/// Keys in the agent of a case.
#[derive(Clone, Copy, PartialEq, Eq)]
enum AgentKeys {
    None,
    /// More wrong keys than `MaxAuthTries` allows.
    Wrong,
    /// The wrong keys, followed by the right ones.
    WrongAndRight,
}

fn openssh_logs_in(config: &Path, agent: Option<&Agent>) -> bool {
    let mut ssh = Command::new("ssh");
    ssh.env_remove("SSH_AUTH_SOCK");
    if let Some(agent) = agent {
        ssh.env("SSH_AUTH_SOCK", &agent.socket);
    }
    ssh.args(["-o", "BatchMode=yes", "-o", "ConnectTimeout=60", "-F"]).arg(config);
    ssh.args(["box", "true"]).output().unwrap().status.success()
}

async fn mesoform_logs_in(config: &Path, agent: Option<&Agent>) -> Result<(), String> {
    let options = TargetOptions {
        name: "box".to_owned(),
        ssh_arguments: vec!["-F".to_owned(), config.display().to_string()],
        timeout: Some(std::time::Duration::from_secs(60)),
        ..TargetOptions::default()
    };
    let target = options.resolve().await.map_err(|error| error.to_string())?;
    let auth = Auth { agent: agent.map(|agent| agent.socket.clone()), ..Auth::default() };
    let connection = Connection::open(&target, &auth).await.map_err(|error| error.to_string())?;
    let output = connection.exec("true", b"").await.map_err(|error| error.to_string())?;
    assert!(output.exit.success());
    Ok(())
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn same_configurations_allow_the_login() {
    let sshd = sshd_or_return!();
    let bastion = sshd_or_return!();
    let dir = sshd.dir.path();
    prepare(&sshd);
    std::fs::copy(sshd.path("authorized_keys"), bastion.path("authorized_keys")).unwrap();
    std::fs::write(sshd.path("both_known"), sshd.known_hosts() + &bastion.known_hosts()).unwrap();
    let wrong_files: Vec<_> =
        (0..7).map(|i| generate_key(dir, &format!("wrong{i}"), "ed25519", "")).collect();
    let wrong_keys: Vec<&Path> = wrong_files.iter().map(AsRef::as_ref).collect();
    let wrong_agent = Agent::start(dir, &wrong_keys);
    let right_files = [sshd.path("locked_open"), sshd.path("user")];
    let right_keys: Vec<&Path> = right_files.iter().map(AsRef::as_ref).collect();
    let both_dir = tempfile::TempDir::new().unwrap();
    let both_agent = Agent::start(both_dir.path(), &[wrong_keys, right_keys].concat());
    for case in cases(&sshd, &bastion) {
        let config = sshd.path("ssh_config");
        std::fs::write(&config, &case.config).unwrap();
        let agent = match case.agent {
            AgentKeys::None => None,
            AgentKeys::Wrong => Some(&wrong_agent),
            AgentKeys::WrongAndRight => Some(&both_agent),
        };
        let theirs = openssh_logs_in(&config, agent);
        assert_eq!(theirs, case.succeeds, "ssh: {}\n{}", case.name, case.config);
        let ours = mesoform_logs_in(&config, agent).await;
        assert_eq!(ours.is_ok(), theirs, "{}: {ours:?}\n{}", case.name, case.config);
    }
}

/// Creates the files for the cases. The host accepts the encrypted key `locked`, of which
/// `locked_open` is a decrypted copy for the agent. The host also accepts the key `certified`,
/// whose certificate has a file name that OpenSSH does not find by itself.
fn prepare(sshd: &Sshd) {
    let dir = sshd.dir.path();
    let locked = generate_key(dir, "locked", "ed25519", "sesame");
    authorize(dir, &locked);
    std::fs::copy(&locked, sshd.path("locked_open")).unwrap();
    run(Command::new("ssh-keygen")
        .args(["-q", "-p", "-P", "sesame", "-N", "", "-f"])
        .arg(sshd.path("locked_open")));
    std::fs::copy(sshd.path("user"), sshd.path(&format!("{}@127.0.0.1", current_user()))).unwrap();
    let authority = generate_key(dir, "authority", "ed25519", "");
    let certified = generate_key(dir, "certified", "ed25519", "");
    let sign = ["-q", "-I", "me", "-n", &current_user(), "-s"];
    run(Command::new("ssh-keygen").args(sign).arg(authority).arg(&certified));
    std::fs::rename(sshd.path("certified-cert.pub"), sshd.path("elsewhere.pub")).unwrap();
    let public = std::fs::read_to_string(sshd.path("authority.pub")).unwrap();
    let keys = std::fs::read_to_string(sshd.path("authorized_keys")).unwrap();
    std::fs::write(sshd.path("authorized_keys"), format!("{keys}cert-authority {public}")).unwrap();
    run(Command::new("ssh-keygen")
        .args(["-q", "-k", "-f"])
        .arg(sshd.path("revoked"))
        .arg(sshd.path("host_ed25519.pub")));
    std::fs::write(sshd.path("included"), format!("IdentityFile {}/user\n", dir.display()))
        .unwrap();
}

fn cases(sshd: &Sshd, bastion: &Sshd) -> Vec<Case> {
    use AgentKeys::{None as No, Wrong, WrongAndRight};
    let dir = sshd.dir.path().display().to_string();
    let (user, port) = (current_user(), sshd.port);
    let host = format!("Host box\n HostName 127.0.0.1\n Port {port}\n User {user}\n");
    let known =
        format!("Host *\n UserKnownHostsFile {dir}/both_known\n GlobalKnownHostsFile none\n");
    let jump = format!(
        "Host jump\n HostName 127.0.0.1\n Port {}\n User {user}\n IdentityFile {dir}/user\n",
        bastion.port
    );
    let key = format!(" IdentityFile {dir}/user\n");
    // One `/..` for each component of the home folder's path, so that `${HOME}` followed by this
    // text is the root folder.
    let home_to_root =
        std::env::home_dir().unwrap().components().skip(1).map(|_| "/..").collect::<String>();
    // The case whose ProxyCommand uses brace expansion succeeds only if the user's shell is bash.
    let expands_braces = std::env::var("SHELL").is_ok_and(|shell| shell.ends_with("/bash"));
    // `lines` are added to the configuration of the host.
    let with = |name, lines: &str, agent, succeeds| {
        let config = format!("{host}{}\n{known}", lines.replace("DIR", &dir));
        Case { name, config, agent, succeeds }
    };
    // Like `with`, but with the key that the host accepts, and without an agent.
    let with_key = |name, lines: &str, succeeds| {
        let lines = lines.replace("DIR", &dir);
        Case { name, config: format!("{host}{key}{lines}\n{known}"), agent: No, succeeds }
    };
    vec![
        with("a key file", &key, No, true),
        with("a wrong key file", " IdentityFile DIR/wrong0", No, false),
        with("tokens", " IdentityFile DIR/%r@%h", No, true),
        with("other tokens", " IdentityFile DIR/%n", No, false),
        with("a variable", &format!(" IdentityFile ${{HOME}}{home_to_root}DIR/user"), No, true),
        with("Match user", &format!("Match user {user}\n{key}"), No, true),
        with("Match another user", &format!("Match user x{user}\n{key}"), No, false),
        with("Match originalhost", &format!("Match originalhost box\n{key}"), No, true),
        with("Match host", &format!("Match host 127.0.0.*\n{key}"), No, true),
        with("Match exec", &format!("Match exec \"test %p = {port}\"\n{key}"), No, true),
        with("Match exec fails", &format!("Match exec false\n{key}"), No, false),
        with("Include", " Include DIR/included", No, true),
        with("the agent has too many keys", &key, Wrong, false),
        with("the agent has the named key", &key, WrongAndRight, true),
        with("only the named key", &format!("{key} IdentitiesOnly yes"), Wrong, true),
        with(
            "a public key",
            " IdentityFile DIR/user.pub\n IdentitiesOnly yes",
            WrongAndRight,
            true,
        ),
        with("a public key without agent", " IdentityFile DIR/user.pub", No, false),
        with("an encrypted key", " IdentityFile DIR/locked", No, false),
        with("an encrypted key in the agent", " IdentityFile DIR/locked", WrongAndRight, true),
        with("no agent", &format!("{key} IdentityAgent none"), Wrong, true),
        with(
            "a certificate",
            " IdentityFile DIR/certified\n CertificateFile DIR/elsewhere.pub",
            No,
            true,
        ),
        with("a key without its certificate", " IdentityFile DIR/certified", No, false),
        with_key("no public keys", " PubkeyAuthentication no", false),
        with_key(
            "known hosts in the second file",
            " UserKnownHostsFile DIR/none DIR/known_hosts",
            true,
        ),
        with_key("unknown host", " UserKnownHostsFile /dev/null", false),
        with_key(
            "known hosts are discarded",
            " UserKnownHostsFile /dev/null\n StrictHostKeyChecking accept-new",
            true,
        ),
        with_key(
            "no file for new host keys",
            " UserKnownHostsFile none\n StrictHostKeyChecking accept-new",
            false,
        ),
        with_key(
            "known hosts cannot be written",
            " UserKnownHostsFile DIR/user/file\n StrictHostKeyChecking accept-new",
            true,
        ),
        with_key(
            "host keys of a command",
            " KnownHostsCommand /bin/cat DIR/both_known\n UserKnownHostsFile none",
            true,
        ),
        with_key(
            "no host keys of a command",
            " KnownHostsCommand /bin/echo %H\n UserKnownHostsFile none",
            false,
        ),
        with_key("a failing command for host keys", " KnownHostsCommand /bin/false", false),
        with_key("a revoked host key", " RevokedHostKeys DIR/host_ed25519.pub", false),
        with_key("a revocation list", " RevokedHostKeys DIR/revoked", false),
        with_key("another revoked host key", " RevokedHostKeys DIR/wrong0.pub", true),
        with_key("no list of revoked host keys", " RevokedHostKeys DIR/missing", false),
        with_key(
            "no check on localhost",
            " NoHostAuthenticationForLocalhost yes\n UserKnownHostsFile /dev/null",
            true,
        ),
        with_key("only IPv6", " AddressFamily inet6", false),
        with_key("only IPv4", " AddressFamily inet", true),
        with_key("another address of this machine", " BindAddress 127.0.0.2", true),
        with_key("an IPv6 address of this machine for an IPv4 host", " BindAddress ::1", false),
        with_key(
            "only passwords",
            " PreferredAuthentications password,keyboard-interactive",
            false,
        ),
        with_key("a wrong alias", " HostKeyAlias other", false),
        with_key("ProxyJump", &format!(" ProxyJump jump\n{jump}"), true),
        with_key(
            "ssh -W",
            &format!(" ProxyCommand ssh -F DIR/ssh_config -W %h:%p jump\n{jump}"),
            true,
        ),
        with_key(
            "a ProxyCommand for the shell of the user",
            &format!(" ProxyCommand ssh {{-F,DIR/ssh_config}} -W 127.0.0.1:%p jump\n{jump}"),
            expands_braces,
        ),
        with_key(
            "another ProxyCommand",
            &format!(" ProxyCommand ssh -F DIR/ssh_config -W 127.0.0.1:%p jump\n{jump}"),
            true,
        ),
        with_key("a failing ProxyCommand", " ProxyCommand echo no such bastion >&2; false", false),
    ]
}
