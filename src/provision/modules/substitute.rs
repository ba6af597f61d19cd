/// Ansible modules that mesoform does not have, and what playbooks can use instead. `*` matches any suffix.
const SUBSTITUTES: &[(&[&str], &str)] = &[
    (
        &["asa_*", "bigip_*", "eos_*", "ios_*", "junos_*", "netscaler*", "nxos_*"],
        "Ansible for network devices",
    ),
    (&["at"], "'cron'"),
    (
        &[
            "aws_*",
            "azure_*",
            "cloudformation*",
            "cs_*",
            "digital_ocean*",
            "ec2*",
            "ecs_*",
            "elb_*",
            "gce*",
            "gcp_*",
            "hcloud_*",
            "iam_*",
            "lambda*",
            "linode*",
            "os_*",
            "ovirt*",
            "proxmox*",
            "rax*",
            "rds*",
            "route53*",
            "s3*",
            "scaleway*",
            "vmware_*",
            "vultr*",
        ],
        "'command' with the provider's program",
    ),
    (&["bower", "bundler", "composer", "cpanm", "make", "yarn"], "'command' with the same program"),
    (
        &[
            "consul*",
            "datadog_*",
            "github_*",
            "gitlab_*",
            "grafana_*",
            "jenkins_*",
            "jira",
            "keycloak_*",
            "pagerduty*",
            "zabbix_*",
        ],
        "'uri' with the service's API",
    ),
    (&["docker_facts"], "'docker_container'"),
    (&["docker_compose_v2_*"], "'command: docker compose'"),
    (
        &["docker_image_build", "docker_image_load", "docker_image_pu*", "docker_image_remove"],
        "'docker_image'",
    ),
    (&["docker_stack", "docker_swarm*"], "'command: docker'"),
    (&["easy_install"], "'pip'"),
    (
        &[
            "flatpak",
            "gluster_*",
            "homebrew*",
            "layman",
            "lxc_*",
            "lxd_*",
            "macports",
            "openbsd_pkg",
            "opkg",
            "pkg5",
            "pkgin",
            "pkgng",
            "podman*",
            "portage",
            "portinstall",
            "slackpkg",
            "snap",
            "sysrc",
            "terraform",
            "urpmi",
            "xbps",
        ],
        "'command' with the same program",
    ),
    (&["git_config"], "'command: git config'"),
    (&["helm*", "k8s*", "kubectl"], "'command' with 'kubectl' or 'helm'"),
    (&["haproxy"], "'shell' with 'socat' and the socket of HAProxy"),
    (&["hg", "subversion"], "'command' with 'creates'"),
    (&["interfaces_file", "nmcli", "pamd", "ssh_config"], "'template' or 'blockinfile'"),
    (&["iptables_raw", "iptables_state"], "'iptables'"),
    (&["java_cert", "java_keystore"], "'command: keytool' with 'creates'"),
    (&["jboss"], "'copy'"),
    (&["launchd"], "'command: launchctl'"),
    (
        &["mail", "hipchat", "irc", "jabber", "mattermost", "slack", "telegram"],
        "'uri' or 'command'",
    ),
    (&["maven_artifact"], "'get_url'"),
    (&["mongodb_*"], "'command: mongosh'"),
    (&["monit"], "'command: monit'"),
    (
        &["mysql_info", "mysql_query", "mysql_replication", "mysql_role"],
        "'command: mysql --execute'",
    ),
    (&["nagios"], "'shell' with the command file of Nagios"),
    (&["openssh_cert"], "'command: ssh-keygen' with 'creates'"),
    (
        &[
            "openssl_csr_*",
            "openssl_pkcs12",
            "openssl_privatekey_*",
            "openssl_publickey_*",
            "openssl_signature*",
            "x509_certificate_convert",
            "x509_certificate_pipe",
            "x509_crl*",
        ],
        "'command: openssl' with 'creates'",
    ),
    (&["acme_*"], "'command' with 'certbot' or 'lego'"),
    (&["osx_defaults"], "'command: defaults'"),
    (&["patch"], "'command: patch' with 'creates'"),
    (&["postgresql_pg_hba"], "'template' or 'lineinfile'"),
    (
        &[
            "postgresql_alter_system",
            "postgresql_copy",
            "postgresql_i*",
            "postgresql_lang",
            "postgresql_membership",
            "postgresql_owner",
            "postgresql_pi*",
            "postgresql_pu*",
            "postgresql_query",
            "postgresql_s*",
            "postgresql_t*",
            "postgresql_user_obj_stat_info",
        ],
        "'command: psql --command'",
    ),
    (&["rabbitmq_*"], "'command: rabbitmqctl'"),
    (&["redhat_subscription", "rhsm_*"], "'command: subscription-manager'"),
    (&["redis"], "'command: redis-cli'"),
    (&["runit", "svc"], "'service'"),
    (&["selogin"], "'command: semanage'"),
    (&["win_*"], "Ansible for Windows hosts"),
    (&["xml"], "'template' or 'replace'"),
    (&["zfs*"], "'command: zfs'"),
    (&["znode"], "'command: zkCli.sh'"),
    (&["zypper_repository"], "'command: zypper addrepo' with 'creates'"),
];

/// What a playbook can use instead of an Ansible module that mesoform does not have. `None` for unknown names.
pub fn substitute(name: &str) -> Option<&'static str> {
    let short = name.rsplit('.').next().unwrap_or(name);
    let is_match = |pattern: &&str| match pattern.strip_suffix('*') {
        Some(begin) => short.starts_with(begin),
        None => *pattern == short,
    };
    SUBSTITUTES.iter().find(|(names, _)| names.iter().any(is_match)).map(|(_, text)| *text)
}

#[cfg(test)]
mod tests {
    use super::substitute;

    #[test]
    fn only_unsupported_modules_have_substitutes() {
        assert_eq!(substitute("community.mysql.mysql_query"), Some("'command: mysql --execute'"));
        assert!(substitute("nagios").is_some() && substitute("coppy").is_none());
        let mut supported = crate::names();
        assert_eq!(supported.find(|name| substitute(name).is_some()), None);
    }
}
