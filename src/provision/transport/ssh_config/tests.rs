use proptest::prelude::*;

use super::*;

#[test]
fn ssh_config_output_is_parsed() {
    let text = "host web\nuser ann\nhostname 10.0.0.7\nport 2222\nidentitiesonly yes\nhashknownhosts yes\n\
                stricthostkeychecking accept-new\nidentityfile ~/.ssh/one\nidentityfile /two\n\
                globalknownhostsfile /etc/ssh/ssh_known_hosts /g2\nuserknownhostsfile /u1 ~/.ssh/u2\n\
                proxyjump bob@jump:2200,second\nproxycommand none\nconnecttimeout 7\n";
    let config = SshConfig::parse(text);
    assert_eq!(config.host_name.as_deref(), Some("10.0.0.7"));
    assert_eq!((config.user.as_deref(), config.port), (Some("ann"), Some(2222)));
    assert_eq!(config.identity_files, ["~/.ssh/one", "/two"]);
    assert_eq!(config.user_known_hosts, ["/u1", "~/.ssh/u2"]);
    assert_eq!(config.global_known_hosts, ["/etc/ssh/ssh_known_hosts", "/g2"]);
    assert_eq!(config.proxy_jump.as_deref(), Some("bob@jump:2200,second"));
    assert_eq!(config.proxy_command, None);
    assert!(config.identities_only && config.hash_known_hosts);
    assert_eq!(config.connect_timeout, Some(Duration::from_secs(7)));
    assert_eq!(SshConfig::parse("connecttimeout 0\n").connect_timeout, None);
}

/// Common settings, so that defaults do not differ between versions of OpenSSH.
const COMMON: &str = "\nHost *\n User last\n ServerAliveInterval 0\n IdentityFile /last\n UserKnownHostsFile /k1 /k2\n GlobalKnownHostsFile /g\n";

/// Compares the results of `ssh -G` and of this module for each configuration.
#[tokio::test]
#[ignore = "needs ssh"]
async fn files_are_evaluated_like_openssh() {
    if !mesoform_skip::has_program("ssh") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    for (name, text) in [
        ("part1", "Port 1001\nHost db\n User included\n"),
        ("part2", "Port 1002\nIdentityFile /part2\n"),
        ("again", "Host web\n HostName again.example.org\n"),
    ] {
        std::fs::write(path(name), text).unwrap();
    }
    let dir = dir.path().display().to_string();
    for text in [
        "",
        "Host web\n HostName 10.0.0.7\n Port 2222\nHost *\n Port 2200",
        "Host w?b !web\n Port 1\nHost !db *\n Port 2",
        "host=web\n\tport = 2222\n\n# Port 3\nUSER \"ann lee\" # comment",
        "Host other\n Port 1\nInclude DIR/part1\nHost web\n User ann",
        "Include DIR/part*\nInclude DIR/missing",
        "Include \"DIR/again\" DIR/part2",
        "HostName %h.example.org\nMatch host *.example.org\n Port 7\nMatch host web\n Port 8",
        "Match originalhost web,db user ann\n Port 7\nMatch user !ann,*\n Port 8",
        "User ann\nMatch originalhost web user ann\n Port 7",
        "Match !user ann\n Port 7\nMatch all\n Port 8",
        "Host WEB\n Port 6\nMatch host WEB\n Port 7\nMatch originalhost wEb\n User ann",
        "HostName Db.Example.ORG\nMatch host db.example.org\n Port 7\nMatch user ROOT\n User ann",
        "Match exec \"test %n = web\"\n Port 7\nMatch !exec false\n User exec",
        "Match final\n Port 7\nMatch all\n User ann",
        "HostName 10.0.0.7\nMatch final host 10.*\n Port 7",
        "ProxyCommand nc -x 'a b' %h %p\nProxyJump jump",
        "ProxyJump jump,second\nProxyCommand nc %h %p",
        "IdentityFile ~/.ssh/%r\nIdentityFile \"/a key\"\nIdentityFile ~/.ssh/%r\nIdentitiesOnly yes",
        "CertificateFile /c\nIdentityAgent /agent.sock\nHostKeyAlias alias\nHashKnownHosts yes",
        "StrictHostKeyChecking no\nConnectTimeout 7\nServerAliveInterval 60\nServerAliveCountMax 9\nPubkeyAuthentication no",
        "StrictHostKeyChecking yes\nUserKnownHostsFile /dev/null",
        "StrictHostKeyChecking accept-new\r\nPort 5\r\n",
        "PreferredAuthentications publickey,password\nPasswordAuthentication no\nBatchMode yes",
        "KbdInteractiveAuthentication no\nAddressFamily inet6\nBindAddress 127.0.0.1",
        "KnownHostsCommand /bin/echo \"%H a\" b\nRevokedHostKeys /revoked\nNoHostAuthenticationForLocalhost yes",
    ] {
        let file = path("config");
        std::fs::write(&file, text.replace("DIR", &dir) + COMMON).unwrap();
        for more in [
            &[][..],
            &["-p", "99", "-oUser=bob"],
            &["-J", "x@y:1", "-l", "ann", "-i", "/missing"],
            &["-4", "-b", "127.0.0.2"],
        ] {
            let words = [&["-F", file.as_str()][..], more].concat();
            let arguments: Vec<String> = words.into_iter().map(str::to_owned).collect();
            let from_openssh = SshConfig::query("web", &arguments).await.unwrap().unwrap();
            let from_mesoform = file::read("web", &arguments).unwrap();
            assert_eq!(from_mesoform, from_openssh, "{more:?}\n{text}");
        }
    }
}

/// OpenSSH knows `localnetwork` since version 9.4, but mesoform does not support it.
#[test]
fn unsupported_criteria_are_not_met() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("config").display().to_string();
    for line in ["localnetwork 10.0.0.0/8", "!localnetwork 10.0.0.0/8", "host web !other 1 all"] {
        std::fs::write(&file, format!("Match {line}\n Port 7\nMatch host web\n Port 8")).unwrap();
        let config = file::read("web", &["-F".to_owned(), file.clone()]).unwrap();
        assert_eq!(config.port, Some(8), "{line}");
    }
}

#[test]
fn errors_in_files_are_reported() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("config").display().to_string();
    let arguments = ["-F".to_owned(), file.clone()];
    let missing = file::read("web", &arguments).unwrap_err();
    assert!(missing.starts_with(&file), "{missing}");
    std::fs::write(&file, format!("Include {file}")).unwrap();
    let endless = file::read("web", &arguments).unwrap_err();
    assert!(endless.contains("nested"), "{endless}");
}

proptest! {
    /// The generated lines leave out `Match exec`, since it runs commands.
    #[test]
    fn arbitrary_config_does_not_panic(
        lines in prop::collection::vec("(Host|Match|Port|User|HostName|ProxyJump|IdentityFile|=| )[ =\"'\\\\#!*?,%a-dü\r\t]{0,20}", 0..12),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("config");
        std::fs::write(&file, lines.join("\n")).unwrap();
        let arguments = ["-F".to_owned(), file.display().to_string()];
        prop_assert!(file::read("web", &arguments).is_ok());
    }
}
