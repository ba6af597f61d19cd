//! Hosts whose sshd allows only one of the algorithms that `ssh` offers by default.

use crate::sshd_or_return;

#[tokio::test]
#[ignore = "needs sshd"]
async fn hosts_with_few_algorithms_are_reached() {
    let mut failures = Vec::new();
    for options in [
        "KexAlgorithms ecdh-sha2-nistp256",
        "KexAlgorithms ecdh-sha2-nistp384",
        "KexAlgorithms ecdh-sha2-nistp521",
        "KexAlgorithms diffie-hellman-group16-sha512",
        "Ciphers aes128-gcm@openssh.com",
        "Ciphers aes128-ctr\nMACs hmac-sha1-etm@openssh.com",
        "Ciphers aes128-ctr\nMACs hmac-sha1",
    ] {
        let sshd = sshd_or_return!(&["ed25519"], options);
        let error = sshd.open(&sshd.target()).await.err();
        failures.extend(error.map(|error| format!("{options}: {error}")));
    }
    assert!(failures.is_empty(), "{failures:#?}");
}
