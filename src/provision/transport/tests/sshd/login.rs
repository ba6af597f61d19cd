use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use mesoform_transport::{Auth, Connection, Prompt, Secret, TransportError};
use tokio::net::{TcpListener, TcpStream};

use crate::kit::{Agent, authorize, generate_key, run};
use crate::sshd_or_return;

#[tokio::test]
#[ignore = "needs sshd"]
async fn all_key_types_authenticate() {
    let sshd = sshd_or_return!();
    for kind in ["ed25519", "ecdsa", "rsa"] {
        let key = generate_key(sshd.dir.path(), &format!("my_{kind}"), kind, "");
        authorize(sshd.dir.path(), &key);
        let mut target = sshd.target();
        target.keys = vec![key];
        let connection = sshd.open(&target).await.unwrap_or_else(|error| panic!("{kind}: {error}"));
        assert_eq!(connection.exec("echo hello", b"").await.unwrap().text(), "hello");
    }
}

/// One in 512 keys has a private scalar that OpenSSH stores in fewer than 32 bytes.
#[tokio::test]
#[ignore = "needs sshd"]
async fn ecdsa_key_with_a_leading_zero_authenticates() {
    let sshd = sshd_or_return!();
    let key = sshd.dir.path().join("short");
    // RFC 5915: the version, the private scalar, and the curve P-256.
    let der = format!("3031020101042000{}a00a06082a8648ce3d030107", "11".repeat(31));
    let body = BASE64_STANDARD.encode(hex::decode(der).unwrap());
    let pem = format!("-----BEGIN EC PRIVATE KEY-----\n{body}\n-----END EC PRIVATE KEY-----\n");
    fs::write(&key, pem).unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    // A change of the passphrase converts the file to OpenSSH's format.
    run(Command::new("ssh-keygen").args(["-p", "-N", "", "-f"]).arg(&key));
    let public = run(Command::new("ssh-keygen").arg("-yf").arg(&key));
    fs::write(key.with_extension("pub"), public).unwrap();
    authorize(sshd.dir.path(), &key);
    let mut target = sshd.target();
    target.keys = vec![key];
    sshd.open(&target).await.unwrap();
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn smallest_rsa_key_of_openssh_authenticates() {
    let sshd = sshd_or_return!();
    let key = sshd.dir.path().join("small");
    run(Command::new("ssh-keygen").args(["-N", "", "-t", "rsa", "-b", "1024", "-f"]).arg(&key));
    authorize(sshd.dir.path(), &key);
    let mut target = sshd.target();
    target.keys = vec![key];
    sshd.open(&target).await.unwrap();
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn passphrase_is_asked_for_at_the_first_connection_only() {
    let sshd = sshd_or_return!();
    let key = generate_key(sshd.dir.path(), "locked", "ed25519", "open sesame");
    let mut target = sshd.target();
    target.keys = vec![key.clone()];
    let questions = Arc::new(Mutex::new(Vec::new()));
    let auth = |answers: &[&str]| {
        let asked = Arc::clone(&questions);
        asked.lock().unwrap().clear();
        let answers: Vec<String> = answers.iter().map(|&answer| answer.to_owned()).collect();
        let prompt = Prompt::new(move |question| {
            let mut asked = asked.lock().unwrap();
            asked.push(question.to_owned());
            answers.get(asked.len() - 1).map(Secret::new)
        });
        Auth { prompt: Some(prompt), ..Auth::default() }
    };
    // The host does not accept the key, so its passphrase is not needed.
    let refused = Connection::open(&target, &auth(&["open sesame"])).await.unwrap_err();
    assert!(matches!(refused, TransportError::Authentication { .. }), "{refused}");
    assert_eq!(questions.lock().unwrap().len(), 0);

    authorize(sshd.dir.path(), &key);
    let error = sshd.open(&target).await.unwrap_err();
    assert!(matches!(error, TransportError::KeyEncrypted { .. }), "{error}");
    assert!(error.to_string().contains("ssh-add"), "{error}");
    let right_at_second_attempt = auth(&["wrong", "open sesame"]);
    for _ in 0..2 {
        let result = Connection::open(&target, &right_at_second_attempt).await;
        assert!(result.is_ok(), "{result:?}");
    }
    let question = format!("Enter passphrase for key '{}': ", key.display());
    assert_eq!(*questions.lock().unwrap(), [question.clone(), question]);
    // The first connection gives up after three wrong answers.
    let always_wrong = auth(&["wrong"; 4]);
    for _ in 0..2 {
        let error = Connection::open(&target, &always_wrong).await.unwrap_err();
        assert!(matches!(error, TransportError::KeyEncrypted { .. }), "{error}");
    }
    assert_eq!(questions.lock().unwrap().len(), 3);
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn ssh_agent_authenticates() {
    let sshd = sshd_or_return!();
    let agent = Agent::start(sshd.dir.path(), &[&sshd.path("user")]);
    let mut target = sshd.target();
    target.keys.clear();
    let auth = Auth { agent: Some(agent.socket.clone()), ..Auth::default() };
    let result = Connection::open(&target, &auth).await;
    assert!(result.is_ok(), "{result:?}");
    target.identities_only = true;
    let restricted = Connection::open(&target, &auth).await;
    assert!(matches!(restricted, Err(TransportError::Authentication { .. })), "{restricted:?}");
}

/// The test simulates a hardware key, of which this machine has only the public half.
#[tokio::test]
#[ignore = "needs sshd"]
async fn key_without_its_private_half_needs_the_agent() {
    let sshd = sshd_or_return!();
    let key = generate_key(sshd.dir.path(), "card", "ed25519", "");
    authorize(sshd.dir.path(), &key);
    let agent = Agent::start(sshd.dir.path(), &[&key]);
    fs::remove_file(&key).unwrap();
    let mut target = sshd.target();
    target.keys = vec![key];
    let error = sshd.open(&target).await.unwrap_err().to_string();
    assert!(error.contains("card (its private key must be in an ssh-agent)"), "{error}");
    let auth = Auth { agent: Some(agent.socket.clone()), ..Auth::default() };
    let result = Connection::open(&target, &auth).await;
    assert!(result.is_ok(), "{result:?}");
}

/// Tests each key format of OpenSSL with and without a passphrase, and with and without a `.pub`
/// file.
#[tokio::test]
#[ignore = "needs sshd"]
async fn key_formats_of_openssl_are_read() {
    let sshd = sshd_or_return!();
    let auth =
        Auth { prompt: Some(Prompt::new(|_| Some(Secret::new("sesame")))), ..Auth::default() };
    for kind in ["rsa", "ecdsa"] {
        for format in ["PEM", "PKCS8"] {
            for passphrase in ["", "sesame"] {
                let name = format!("{kind}_{format}_{passphrase}");
                let key = sshd.path(&name);
                run(Command::new("ssh-keygen")
                    .args(["-q", "-t", kind, "-m", format, "-N", passphrase, "-f"])
                    .arg(&key));
                authorize(sshd.dir.path(), &key);
                let mut target = sshd.target();
                target.keys = vec![key.clone()];
                for _ in 0..2 {
                    let result = Connection::open(&target, &auth).await;
                    assert!(result.is_ok(), "{name}: {result:?}");
                    let _ = fs::remove_file(key.with_extension("pub"));
                }
            }
        }
    }
}

/// The messages are the `Banner` of sshd_config, and the reason for which sshd ends the connection.
#[tokio::test]
#[ignore = "needs sshd"]
async fn messages_of_the_host_are_shown() {
    let sshd = sshd_or_return!(&["ed25519"], "MaxAuthTries 2\nBanner /dev/null");
    let config = fs::read_to_string(sshd.path("sshd_config")).unwrap();
    let banner = sshd.path("banner");
    fs::write(&banner, "Use the key\n  of your card.\n").unwrap();
    let config = config.replace("Banner /dev/null", &format!("Banner {}", banner.display()));
    // Each connection starts an sshd, which reads this file.
    fs::write(sshd.path("sshd_config"), config).unwrap();
    let mut target = sshd.target();
    target.keys = (0..4)
        .map(|i| generate_key(sshd.dir.path(), &format!("stranger{i}"), "ed25519", ""))
        .collect();
    let message = sshd.open(&target).await.unwrap_err().to_string();
    for words in ["Use the key of your card.", "Too many authentication failures"] {
        assert!(message.contains(words), "{message}");
    }
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn user_certificate_authenticates() {
    let sshd = sshd_or_return!();
    let authority = generate_key(sshd.dir.path(), "authority", "ed25519", "");
    let public = fs::read_to_string(sshd.path("authority.pub")).unwrap();
    fs::write(sshd.path("authorized_keys"), format!("cert-authority {public}")).unwrap();
    let user = crate::kit::current_user();
    // sshd does not accept SHA-1 signatures of RSA keys.
    for kind in ["ed25519", "rsa"] {
        let key = generate_key(sshd.dir.path(), &format!("certified_{kind}"), kind, "");
        run(Command::new("ssh-keygen")
            .args(["-q", "-I", "me", "-n", &user, "-s"])
            .arg(&authority)
            .arg(&key));
        let mut target = sshd.target();
        target.keys = vec![key];
        let result = sshd.open(&target).await;
        assert!(result.is_ok(), "{kind}: {result:?}");
    }
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn key_errors_are_reported() {
    let sshd = sshd_or_return!();
    let mut target = sshd.target();
    target.keys = vec![sshd.path("not-there")];
    let missing = sshd.open(&target).await.unwrap_err();
    assert_eq!(missing.exit_code(), 1);
    assert!(
        missing.to_string().contains("not-there cannot be used: there is no such file"),
        "{missing}"
    );

    fs::write(sshd.path("garbage"), "no key at all").unwrap();
    target.keys = vec![sshd.path("garbage")];
    let garbage = sshd.open(&target).await.unwrap_err();
    assert!(matches!(garbage, TransportError::KeyUnusable { .. }), "{garbage}");

    target.keys = vec![generate_key(sshd.dir.path(), "stranger", "ed25519", "")];
    let error = sshd.open(&target).await.unwrap_err();
    assert_eq!(error.exit_code(), 4);
    let message = error.to_string();
    assert!(message.contains("stranger") && message.contains("publickey"), "{message}");
}

#[tokio::test]
#[ignore = "needs sshd"]
async fn silent_host_is_unreachable() {
    let sshd = sshd_or_return!();
    let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let mut target = sshd.target();
    target.port = free;
    let refused = sshd.open(&target).await.unwrap_err();
    assert!(refused.is_unreachable() && refused.exit_code() == 4, "{refused}");
    assert!(refused.to_string().contains("refused"), "{refused}");

    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    target.port = silent.local_addr().unwrap().port();
    target.timeout = std::time::Duration::from_secs(1);
    let silent = sshd.open(&target).await.unwrap_err();
    assert!(silent.is_unreachable(), "{silent}");

    target.address = "no-such-host.invalid".to_owned();
    let no_machine_error = sshd.open(&target).await.unwrap_err().to_string();
    assert!(
        no_machine_error.contains("mesoform up") && no_machine_error.contains("ansible_host"),
        "{no_machine_error}"
    );
}

/// The time-out is for the TCP connection. A slow host may take longer for the key exchange.
#[tokio::test]
#[ignore = "needs sshd"]
async fn host_that_is_slower_than_the_timeout_is_reached() {
    let sshd = sshd_or_return!();
    let mut target = sshd.target();
    target.timeout = Duration::from_secs(8);
    let delay = target.timeout + Duration::from_millis(200);
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (relay_port, sshd_port) = (relay.local_addr().unwrap().port(), target.port);
    sshd.write_known_hosts(
        &sshd.known_hosts().replace(&format!(":{sshd_port} "), &format!(":{relay_port} ")),
    );
    target.port = relay_port;
    tokio::spawn(async move {
        let (mut client, _) = relay.accept().await.unwrap();
        tokio::time::sleep(delay).await;
        let mut server = TcpStream::connect(("127.0.0.1", sshd_port)).await.unwrap();
        let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
    });
    let connection = sshd.open(&target).await.unwrap();
    assert_eq!(connection.exec("echo hello", b"").await.unwrap().text(), "hello");
}
