//! Reads how to connect to a host: Ansible's connection variables, and
//! `mesoform_host_key_checking`.

use super::SpecErrors;
use mesoform_inventory::{BecomeVariables, Connection, ConnectionVars, Host, Inventory};
use mesoform_transport::{BecomeMethod, ConnectionKind, HostKeyChecking, TargetOptions};

pub(super) fn target_options(
    inventory: &Inventory,
    host: &Host,
    spec_errors: &mut SpecErrors,
) -> TargetOptions {
    let vars = match inventory.connection_of(host) {
        Ok(vars) => vars,
        Err(errors) => {
            spec_errors.extend(errors);
            return TargetOptions::default();
        }
    };
    let (sudo_method, sudo_exe) = become_method(host, &vars, spec_errors);
    TargetOptions {
        name: host.name().to_owned(),
        kind: Some(match vars.connection {
            Connection::Ssh => ConnectionKind::Ssh,
            Connection::Local => ConnectionKind::Local,
        }),
        ssh_arguments: ssh_arguments(host, &vars, spec_errors),
        host_key_checking: host_key_checking(host, &vars, spec_errors),
        host_keys: Vec::new(),
        address: Some(vars.address),
        port: vars.port,
        user: vars.user,
        password: vars.password,
        key: vars.private_key_file,
        timeout: vars.timeout,
        retries: vars.retries,
        sudo: vars.elevation.enabled,
        sudo_password: vars.elevation.password,
        sudo_password_from: vars.elevation.password_from,
        sudo_exe,
        sudo_flags: vars.elevation.flags,
        sudo_method,
        has_session_options: false,
    }
}

/// The method to become root, and the command for it.
fn become_method(
    host: &Host,
    vars: &ConnectionVars,
    spec_errors: &mut SpecErrors,
) -> (BecomeMethod, Option<String>) {
    let exe = vars.elevation.exe.clone();
    let method = vars.elevation.method.as_deref().unwrap_or("sudo");
    let (program, exe) = match method {
        "sudo" => (BecomeMethod::Sudo, exe),
        "su" => (BecomeMethod::Su, exe),
        "doas" => (BecomeMethod::Doas, exe),
        "sudosu" => (BecomeMethod::Su, Some(format!("{} su -l", exe.as_deref().unwrap_or("sudo")))),
        _ => {
            let cause = format!("ansible_become_method is {method}, which is not supported");
            report_at(
                host,
                &["ansible_become_method"],
                cause,
                "set it to sudo, su or doas",
                spec_errors,
            );
            (BecomeMethod::Sudo, exe)
        }
    };
    if let Some(user) = &vars.elevation.user
        && user != "root"
    {
        let [common, of_method] = BecomeVariables::of(method).user;
        let name = if host.var(of_method).is_some() { of_method } else { common };
        let cause = format!("{name} is {user}, but mesoform needs root");
        report_at(host, &[name], cause, "set it to root, or remove it", spec_errors);
    }
    (program, exe)
}

/// The arguments for `ssh`.
fn ssh_arguments(host: &Host, vars: &ConnectionVars, spec_errors: &mut SpecErrors) -> Vec<String> {
    let all = [
        ("ansible_ssh_args", &vars.ssh_args),
        ("ansible_ssh_common_args", &vars.ssh_common_args),
        ("ansible_ssh_extra_args", &vars.ssh_extra_args),
    ];
    let mut args = vars.pkcs11_provider.as_deref().map(smart_card_options).unwrap_or_default();
    for (name, text) in all {
        let Some(text) = text else { continue };
        match shlex::split(text) {
            Some(split) => args.extend(split),
            None => {
                let cause = format!("{name} contains an unclosed quote");
                report_at(host, &[name], cause, "close the quote", spec_errors);
            }
        }
    }
    args
}

/// Options of `ssh` for the keys on a smart card. As in Ansible, the password is then the PIN of the
/// card, which must not be sent to a host.
fn smart_card_options(provider: &str) -> Vec<String> {
    let options = [
        format!("PKCS11Provider=\"{provider}\""),
        "PreferredAuthentications=publickey".to_owned(),
        "PasswordAuthentication=no".to_owned(),
        "KbdInteractiveAuthentication=no".to_owned(),
    ];
    options.into_iter().flat_map(|option| ["-o".to_owned(), option]).collect()
}

/// `mesoform_host_key_checking` has priority over Ansible's variables for host key checking. If
/// none is set, the environment and the OpenSSH configuration decide.
fn host_key_checking(
    host: &Host,
    vars: &ConnectionVars,
    spec_errors: &mut SpecErrors,
) -> Option<HostKeyChecking> {
    let name = "mesoform_host_key_checking";
    let Some(var) = host.var(name) else {
        let from_flag = |check| if check { HostKeyChecking::Strict } else { HostKeyChecking::Off };
        return vars.host_key_checking.map(from_flag);
    };
    match var.as_text().unwrap_or_default().to_lowercase().as_str() {
        "accept-new" => return Some(HostKeyChecking::AcceptNew),
        "strict" => return Some(HostKeyChecking::Strict),
        _ if var.as_bool() == Some(true) => return Some(HostKeyChecking::Strict),
        _ => {}
    }
    let cause = format!("{name} is {}", var.value);
    report_at(host, &[name], cause, "set it to strict or accept-new", spec_errors);
    None
}

/// Reports an error at the position of the first variable in `names` that is set, or of the host.
fn report_at(
    host: &Host,
    names: &[&str],
    cause: String,
    remedy: &str,
    spec_errors: &mut SpecErrors,
) {
    let var = names.iter().find_map(|name| host.var(name));
    spec_errors.add(var.map_or(host.origin(), |var| &var.origin), cause, remedy);
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_inventory::ExtraVars;
    use mesoform_transport::Secret;
    use std::path::Path;

    fn read(vars: &str) -> (TargetOptions, String) {
        let text = format!("h1 {vars}\n");
        let inventory =
            Inventory::parse(&text, Path::new("hosts.ini"), &ExtraVars::default()).unwrap();
        let mut spec_errors = SpecErrors::default();
        let options = target_options(&inventory, inventory.host("h1").unwrap(), &mut spec_errors);
        (options, spec_errors.to_string())
    }

    #[test]
    fn ansible_variables_are_supported() {
        let (options, spec_errors) = read(
            "ansible_ssh_host=10.0.0.7 ansible_port=2222 ansible_user=ann ansible_ssh_pass=geheim \
             ansible_ssh_private_key_file=/keys/one ansible_become=yes ansible_become_pass=sesame \
             ansible_ssh_common_args=\"-o ProxyCommand='ssh -W %h:%p jump' -J a,b\" ansible_timeout=30 \
             ansible_ssh_retries=3",
        );
        assert_eq!(spec_errors, "");
        assert_eq!(options.retries, Some(3));
        assert_eq!(options.address.as_deref(), Some("10.0.0.7"));
        assert_eq!((options.port, options.user.as_deref()), (Some(2222), Some("ann")));
        assert_eq!(options.key, Some("/keys/one".into()));
        assert_eq!(options.ssh_arguments, ["-o", "ProxyCommand=ssh -W %h:%p jump", "-J", "a,b"]);
        assert_eq!(options.timeout.map(|t| t.as_secs()), Some(30));
        assert_eq!(options.sudo, Some(true));
        assert_eq!(options.sudo_password, Some(Secret::new("sesame")));
        let shown = format!("{options:?}");
        assert!(!shown.contains("geheim") && !shown.contains("sesame"), "{shown}");
    }

    #[test]
    fn smart_card_disables_password_authentication() {
        let (options, spec_errors) =
            read("ansible_ssh_pkcs11_provider=/lib/card.so ansible_ssh_args=-C");
        assert_eq!(spec_errors, "");
        let arguments = options.ssh_arguments.join(" ");
        assert!(arguments.starts_with("-o PKCS11Provider=\"/lib/card.so\" -o "), "{arguments}");
        for option in ["PasswordAuthentication=no", "KbdInteractiveAuthentication=no"] {
            assert!(arguments.contains(option), "{arguments}");
        }
        assert!(arguments.ends_with(" -C"), "{arguments}");
    }

    /// The options record which variable supplied the password, so that errors of sudo and su can
    /// name that variable.
    #[test]
    fn variable_that_supplied_the_become_password_is_recorded() {
        let all =
            "ansible_su_pass=a ansible_sudo_pass=b ansible_become_pass=c ansible_become_password=d";
        for (vars, password, from) in [
            (format!("{all} ansible_become_method=su"), Some("a"), Some("ansible_su_pass")),
            (format!("{all} ansible_become_method=doas"), Some("c"), Some("ansible_become_pass")),
            (all.to_owned(), Some("b"), Some("ansible_sudo_pass")),
            ("ansible_su_pass=a".to_owned(), None, None),
        ] {
            let (options, spec_errors) = read(&vars);
            assert_eq!(spec_errors, "");
            assert_eq!(options.sudo_password, password.map(Secret::new), "{vars}");
            let found = options.sudo_password_from.as_deref().and_then(|it| it.split(' ').next());
            assert_eq!(found, from, "{vars}");
        }
    }

    #[test]
    fn host_key_checking_is_read_from_variables() {
        for (vars, expected) in [
            ("", None),
            ("mesoform_host_key_checking=accept-new", Some(HostKeyChecking::AcceptNew)),
            ("mesoform_host_key_checking=strict", Some(HostKeyChecking::Strict)),
            ("mesoform_host_key_checking=yes", Some(HostKeyChecking::Strict)),
            ("ansible_host_key_checking=False", Some(HostKeyChecking::Off)),
            ("ansible_ssh_host_key_checking=no", Some(HostKeyChecking::Off)),
            ("ansible_host_key_checking=true", Some(HostKeyChecking::Strict)),
            (
                "mesoform_host_key_checking=strict ansible_host_key_checking=no",
                Some(HostKeyChecking::Strict),
            ),
        ] {
            let (options, spec_errors) = read(vars);
            assert_eq!((options.host_key_checking, spec_errors.as_str()), (expected, ""), "{vars}");
        }
    }

    #[test]
    fn invalid_values_are_errors_with_position() {
        for vars in [
            "ansible_port=70000",
            "ansible_connection=winrm",
            "ansible_become=perhaps",
            "ansible_become_method=pbrun",
            "ansible_become_user=postgres",
            "ansible_su_user=postgres ansible_become_method=su",
            "ansible_ssh_common_args=\"-o 'unclosed\"",
            "ansible_timeout=soon",
            "mesoform_host_key_checking=off",
        ] {
            let (_, spec_errors) = read(vars);
            let name = vars.split('=').next().unwrap();
            assert!(spec_errors.starts_with("hosts.ini:1:4: "), "{spec_errors}");
            assert!(spec_errors.contains(name), "{spec_errors}");
        }
    }
}
