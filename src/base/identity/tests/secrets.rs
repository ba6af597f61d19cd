use super::*;

#[test]
fn debug_output_contains_no_private_key() {
    let request = KeyRequest::generate().unwrap();
    let authority = Authority::create("demo").unwrap();
    assert!(!format!("{request:?}").contains("PRIVATE"));
    let shown = format!("{authority:?}");
    assert!(!shown.contains("PRIVATE"), "{shown}");
}

#[test]
fn error_for_key_that_others_can_read_suggests_chmod() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::create("demo").unwrap();
    let paths = install(&authority, dir.path(), Role::Agent);
    for mode in [0o640, 0o604, 0o660] {
        std::fs::set_permissions(&paths.key, PermissionsExt::from_mode(mode)).unwrap();
        let error = Identity::load(&paths).unwrap_err().to_string();
        let fix = format!("chmod 600 {}", paths.key.display());
        assert!(error.contains(&fix) && error.contains(&format!("{mode:04o}")), "{error}");
    }
}

#[test]
fn mismatched_files_are_refused() {
    let (one, two) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let authority = Authority::create("demo").unwrap();
    let paths = install(&authority, one.path(), Role::Agent);
    let other = install(&authority, two.path(), Role::Agent);
    let mixed = PkiPaths { key: other.key, ..paths.clone() };
    assert!(matches!(Identity::load(&mixed), Err(IdentityError::Pair { .. })));
    let foreign = Authority::create("demo").unwrap();
    write_public(&paths.ca, foreign.certificate_pem().as_bytes()).unwrap();
    assert!(matches!(Identity::load(&paths), Err(IdentityError::Untrusted { .. })));
}

#[test]
fn expired_certificate_error_names_the_fix() {
    let dir = tempfile::tempdir().unwrap();
    let authority = Authority::create("demo").unwrap();
    let expired = CertificateSpec { lifetime: Duration::ZERO, ..grant(Role::Agent) };
    let error = Identity::load(&authority.issue(dir.path(), &expired).unwrap()).unwrap_err();
    assert!(matches!(error, IdentityError::Expired { .. }), "{error}");
    assert!(error.to_string().contains("mesoform up"), "{error}");
}

/// With another result, the secrets in a backup of that release could not be decrypted. The CA was
/// made only for this test. Never change the fixtures.
#[test]
fn key_for_secrets_is_derived_as_in_release_b3d44e54() {
    let dir = tempfile::tempdir().unwrap();
    let key = dir.path().join("ca.key");
    std::fs::write(dir.path().join("ca.crt"), include_str!("fixtures/b3d44e54/ca.crt")).unwrap();
    std::fs::write(&key, include_str!("fixtures/b3d44e54/ca.key")).unwrap();
    std::fs::set_permissions(&key, PermissionsExt::from_mode(0o600)).unwrap();
    let derived = Authority::load(dir.path()).unwrap().secrets_key().unwrap();
    assert_eq!(derived.expose(), include_str!("fixtures/b3d44e54/scheduler-secrets.key"));
}
