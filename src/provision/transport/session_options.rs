//! The options of OpenSSH that affect the commands on a host, and those that mesoform does not apply.

use crate::known_hosts::matches_wildcards;
use crate::ssh_arguments::SshArguments;
use crate::ssh_config::SshConfig;
use crate::target::SessionOptions;
use crate::target_options::TargetOptions;
use crate::tokens::Tokens;

/// Options that mesoform applies.
const SUPPORTED: &str = "addressfamily batchmode bindaddress canonicaldomains canonicalizefallbacklocal \
    canonicalizehostname canonicalizemaxdots certificatefile challengeresponseauthentication connecttimeout \
    controlpath forwardagent globalknownhostsfile hashknownhosts hostkeyalias hostname identitiesonly identityagent \
    identityfile kbdinteractiveauthentication knownhostscommand nohostauthenticationforlocalhost \
    passwordauthentication pkcs11provider port preferredauthentications proxycommand proxyjump proxyusefdpass \
    pubkeyauthentication revokedhostkeys sendenv serveralivecountmax serveraliveinterval setenv \
    stricthostkeychecking user userknownhostsfile";

/// Options that change only the speed or the messages of `ssh`.
const HARMLESS: &str = "compression controlmaster controlpersist ipqos loglevel tcpkeepalive";

/// The letters of the options of both kinds, and of those that turn off what mesoform does not do.
const KNOWN_LETTERS: &str = "FIJSbilp46ACTaknqvx";

impl SessionOptions {
    pub(crate) fn new(options: &TargetOptions, config: &SshConfig, tokens: &Tokens) -> Self {
        let is_sent = |name: &str| {
            config
                .sent_variables
                .iter()
                .any(|pattern| matches_wildcards(pattern.as_bytes(), name.as_bytes()))
        };
        let own = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        let set = config.set_variables.iter().filter_map(|pair| pair.split_once('='));
        let set = set.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let forward_agent = config.forward_agent.as_deref().map(|agent| match agent {
            "yes" => agent.to_owned(),
            variable if variable.starts_with('$') && !variable.starts_with("${") => {
                agent.to_owned()
            }
            path => tokens.path(path).display().to_string(),
        });
        let mut warnings = ignored_ssh_arguments(&options.ssh_arguments);
        warnings.extend(config.ignored.iter().map(|keyword| warning(keyword)));
        let environment = own.filter(|(name, _)| is_sent(name)).chain(set).collect();
        let SshConfig { keepalive_interval, keepalive_count, .. } = *config;
        Self { forward_agent, environment, keepalive_interval, keepalive_count, warnings }
    }
}

/// A warning for each of these arguments of `ssh` that has no effect.
pub fn ignored_ssh_arguments(arguments: &[String]) -> Vec<String> {
    let SshArguments { options, flags, .. } =
        SshArguments::parse(arguments.iter().cloned()).unwrap_or_default();
    let by_letter = |letter: char| match letter {
        // As in the output of `ssh -G`, so that each is named once.
        'D' => Some("dynamicforward".to_owned()),
        'L' => Some("localforward".to_owned()),
        'R' => Some("remoteforward".to_owned()),
        _ => (!KNOWN_LETTERS.contains(letter)).then(|| format!("-{letter}")),
    };
    let by_keyword = |option: &str| {
        let (keyword, value) = option.trim().split_once(['=', ' ']).unwrap_or((option, ""));
        let is_known = SUPPORTED
            .split(' ')
            .chain(HARMLESS.split(' '))
            .any(|known| keyword.eq_ignore_ascii_case(known));
        // mesoform has none of the other features, so there is nothing to turn off.
        let is_off = ["no", "none", "false"].contains(&value.trim().to_lowercase().as_str());
        (!is_known && !is_off).then(|| keyword.to_lowercase())
    };
    let ignored = options.iter().filter_map(|(letter, value)| match letter {
        'o' => by_keyword(value),
        letter => by_letter(*letter),
    });
    ignored.chain(flags.into_iter().filter_map(by_letter)).map(|option| warning(&option)).collect()
}

fn warning(option: &str) -> String {
    format!("the SSH option {option} has no effect: mesoform has its own SSH client")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_without_an_effect_are_named() {
        let line = "-C -A -o ControlPersist=60s -o ForwardAgent=yes -oGSSAPIAuthentication=no -J jump \
                    -o 'RemoteForward 80 localhost:80' -L 1:a:1 -o Ciphers=aes128-ctr -X";
        let warnings = ignored_ssh_arguments(&shlex::split(line).unwrap());
        assert_eq!(warnings, ["remoteforward", "localforward", "ciphers", "-X"].map(warning));
    }
}
