use super::jump::parse_jump_host;
use super::*;

fn host_options() -> TargetOptions {
    TargetOptions { name: "h1".to_owned(), ..TargetOptions::default() }
}

#[test]
fn inventory_overrides_ssh_config() {
    let text = "hostname 10.0.0.7\nuser ann\nport 2222\nstricthostkeychecking accept-new\nidentityfile /a\n";
    let config = SshConfig::parse(text);
    let target = merge(&host_options(), "web", &config);
    assert_eq!(
        (target.address.as_str(), target.port, target.user.as_str()),
        ("10.0.0.7", 2222, "ann")
    );
    assert_eq!(target.host_key_checking, HostKeyChecking::AcceptNew);
    assert_eq!(target.lookup_name(), "[10.0.0.7]:2222");
    assert!(target.sudo.is_some() && target.keys.is_empty());

    let options = TargetOptions {
        port: Some(22),
        user: Some("root".to_owned()),
        key: Some("/mine".into()),
        host_key_checking: Some(HostKeyChecking::Strict),
        ..host_options()
    };
    let target = merge(&options, "web", &config);
    assert_eq!((target.port, target.user.as_str()), (22, "root"));
    assert_eq!(target.keys, [PathBuf::from("/mine")]);
    assert_eq!(target.host_key_checking, HostKeyChecking::Strict);
    assert_eq!(target.lookup_name(), "10.0.0.7");
    assert!(target.sudo.is_none());
}

#[test]
fn ssh_config_cannot_disable_host_key_checking() {
    let config = SshConfig::parse("stricthostkeychecking false\n");
    assert_eq!(merge(&host_options(), "h1", &config).host_key_checking, HostKeyChecking::AcceptNew);
    let args = vec!["-o".to_owned(), "StrictHostKeyChecking=no".to_owned()];
    let options = TargetOptions { ssh_arguments: args, ..host_options() };
    assert_eq!(merge(&options, "h1", &config).host_key_checking, HostKeyChecking::Off);
    let strict = merge(&host_options(), "h1", &SshConfig::default());
    assert_eq!(strict.host_key_checking, HostKeyChecking::Strict);
}

#[test]
fn proxy_use_fdpass_is_an_error() {
    let text = "proxyusefdpass yes\n";
    assert!(check_supported("h1", "h1", &SshConfig::parse(text)).is_ok(), "without a ProxyCommand");
    let config = SshConfig::parse(&format!("{text}proxycommand nc -F %h %p\n"));
    let error = check_supported("h1", "h1", &config).unwrap_err().to_string();
    assert!(error.contains("ProxyUseFdpass is not supported"), "{error}");
}

#[test]
fn pkcs11_provider_is_read_from_ssh_config() {
    let target = |text: &str| merge(&host_options(), "h1", &SshConfig::parse(text));
    let library = target("pkcs11provider /lib/card.so\n").pkcs11_provider;
    assert_eq!(library.as_deref(), Some("/lib/card.so"));
    assert_eq!(target("pkcs11provider none\n").pkcs11_provider, None);
}

#[test]
fn ansible_environment_variable_is_respected() {
    assert_eq!(from_ansible("False"), HostKeyChecking::Off);
    assert_eq!(from_ansible("0"), HostKeyChecking::Off);
    assert_eq!(from_ansible("True"), HostKeyChecking::Strict);
}

#[test]
fn key_path_may_start_with_tilde() {
    let options = TargetOptions { key: Some("~/.ssh/one".into()), ..host_options() };
    let keys = merge(&options, "h1", &SshConfig::default()).keys;
    assert_eq!(keys, [std::env::home_dir().unwrap().join(".ssh/one")]);
}

#[test]
fn jump_hosts_are_parsed() {
    for (text, user, address, port) in [
        ("jump", None, "jump", None),
        ("bob@jump:2200", Some("bob"), "jump", Some(2200)),
        ("ssh://bob@[2001:db8::1]:22", Some("bob"), "2001:db8::1", Some(22)),
        ("2001:db8::1", None, "2001:db8::1", None),
    ] {
        let parsed = parse_jump_host(&host_options(), text).unwrap();
        let actual = (parsed.user.as_deref(), parsed.address.as_deref(), parsed.port);
        assert_eq!(actual, (user, Some(address), port), "{text}");
    }
    assert!(parse_jump_host(&host_options(), "jump:x").is_err());
}

#[test]
fn ssh_as_proxy_command_is_a_jump_host() {
    let tokens = Tokens { user: "ann".to_owned(), ..Tokens::default() };
    let read = |command: &str| jump::parse_proxy_command(&host_options(), command, &tokens);
    for (command, user, arguments) in [
        ("ssh -W %h:%p jump", None, vec![]),
        (
            "ssh -q4 -b 10.0.0.2 -W %h:%p jump",
            None,
            vec!["-o", "AddressFamily=inet", "-b", "10.0.0.2"],
        ),
        (
            "exec /usr/bin/ssh -qxAW '[%h]:%p' -p2200 -i \"a b\" %r@jump",
            Some("ann"),
            vec!["-p", "2200", "-i", "a b"],
        ),
        (
            "ssh bob@jump -o StrictHostKeyChecking=no -W %h:%p",
            Some("bob"),
            vec!["-o", "StrictHostKeyChecking=no"],
        ),
    ] {
        let jump_host = read(command).unwrap();
        assert_eq!(
            (jump_host.address.as_deref(), jump_host.user.as_deref()),
            (Some("jump"), user),
            "{command}"
        );
        assert_eq!(jump_host.ssh_arguments, arguments, "{command}");
    }
    for other in
        ["ssh jump nc %h %p", "ssh -W other:22 jump", "nc -x proxy %h %p", "ssh -W", "ssh 'x"]
    {
        assert!(read(other).is_none(), "{other}");
    }
}

/// Uses the installed `ssh` with a configuration file of the test.
#[tokio::test]
#[ignore = "needs ssh"]
async fn ssh_config_is_used() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("config");
    let text = "Host web\n HostName 10.0.0.7\n Port 2222\n User ann\n ProxyJump bob@jump:2200\n\
                Host jump\n HostName 10.0.0.1\nHost *\n UserKnownHostsFile /k1 /k2\n";
    std::fs::write(&file, text).unwrap();
    let args = vec!["-F".to_owned(), file.display().to_string()];
    let options =
        TargetOptions { name: "web".to_owned(), ssh_arguments: args, ..TargetOptions::default() };
    if !mesoform_skip::has_program("ssh") {
        return;
    }
    let target = options.resolve().await.unwrap();
    assert_eq!(
        (target.address.as_str(), target.port, target.user.as_str()),
        ("10.0.0.7", 2222, "ann")
    );
    assert_eq!(target.known_hosts, [PathBuf::from("/k1"), "/k2".into()]);
    let jump_host = target.jump_hosts.first().unwrap();
    assert_eq!(
        (jump_host.address.as_str(), jump_host.port, jump_host.user.as_str()),
        ("10.0.0.1", 2200, "bob")
    );
    assert!(jump_host.may_ask_for_password && !target.may_ask_for_password);
}

#[test]
fn unusable_key_is_reported_before_connecting() {
    let dir = tempfile::tempdir().unwrap();
    let garbage = dir.path().join("garbage");
    std::fs::write(&garbage, "no key").unwrap();
    for (key, words) in
        [(dir.path().join("missing"), "no such file"), (garbage, "not a readable private key")]
    {
        let options = TargetOptions { key: Some(key), ..host_options() };
        let error = options.key_error().unwrap();
        assert!(error.to_string().contains(words), "{error}");
        assert_eq!(error.exit_code(), 1);
    }
    assert!(host_options().key_error().is_none());
}
