//! The `#cloud-config` of a new machine: the SSH keys of its users, and its first host key.

use crate::OneTimeKey;
use mesoform_cloudconfig::{merge, remove_duplicate_default};
use serde_json::{Value, json};

/// The content of the document.
pub struct UserData<'a> {
    /// The host name without a domain, since a domain would change how service names are resolved.
    pub hostname: Option<String>,
    /// The user that mesoform logs in as.
    pub user: &'a str,
    /// The only public keys that can log in.
    pub keys: &'a [String],
    pub host_key: Option<&'a OneTimeKey>,
    /// URL of the metadata service of Equinix Metal, to which the machine reports its host key.
    pub metadata: Option<&'a str>,
    /// The operator's additions from `mesoform_extra_cloud_config`.
    pub extra: Option<&'a Value>,
}

impl UserData<'_> {
    /// The first login needs the one-time key, or an Ed25519 key that the machine reports. With `ssh_keys`, cloud-init
    /// generates none.
    ///
    /// # Errors
    /// The remedy, if the operator's `ssh_keys` prevent this.
    pub fn check_host_keys(&self) -> Result<(), &'static str> {
        let Some(keys) = self.extra.and_then(|extra| extra.get("ssh_keys")) else { return Ok(()) };
        match (self.host_key, keys.get("ed25519_private")) {
            (Some(_), Some(_)) => Err("remove the Ed25519 key"),
            (None, None) => Err("add ed25519_private, or remove ssh_keys"),
            _ => Ok(()),
        }
    }

    /// Writes JSON, which is valid YAML.
    pub fn document(&self) -> String {
        format!("#cloud-config\n{}\n", pretty(&self.config()))
    }

    /// The content of the document.
    pub fn config(&self) -> Value {
        let mut config = json!({
            "disable_root": self.user != "root",
            "ssh_pwauth": false,
            "ssh_deletekeys": true,
            // Only Ed25519 public keys are short enough for the machine's labels.
            "ssh_genkeytypes": ["ed25519"],
            "ssh_authorized_keys": self.keys,
        });
        if let Some(hostname) = &self.hostname {
            config["hostname"] = json!(hostname);
            config["prefer_fqdn_over_hostname"] = json!(false);
            config["preserve_hostname"] = json!(false);
        }
        if self.user != "root" {
            config["users"] = json!(["default", {
                "name": self.user,
                "shell": "/bin/bash",
                "sudo": "ALL=(ALL) NOPASSWD:ALL",
                "lock_passwd": true,
                "ssh_authorized_keys": self.keys,
            }]);
        }
        if let Some(key) = self.host_key {
            config["ssh_keys"] = json!({
                "ed25519_private": key.private.expose(),
                "ed25519_public": key.public.to_openssh(),
            });
        }
        if let Some(metadata) = self.metadata {
            config["runcmd"] = json!([["sh", "-c", REPORT_HOST_KEY, "sh", metadata]]);
        }
        if let Some(extra) = self.extra {
            merge(&mut config, extra.clone());
            remove_duplicate_default(&mut config);
        }
        config
    }
}

/// Sends the host key to the metadata service, which adds it to the machine's events. Images with cloud-init contain curl
/// or wget. The service may escape the slashes of the URL, as JSON allows.
const REPORT_HOST_KEY: &str = r#"
get() { curl -sf --max-time 10 "$1" || wget -qO- -T 10 "$1"; }
post() {
    curl -sf --max-time 10 -H 'Content-Type: application/json' -d "$2" "$1" ||
        wget -qO- -T 10 --header 'Content-Type: application/json' --post-data "$2" "$1"
}
key=$(cut -d ' ' -f 1,2 /etc/ssh/ssh_host_ed25519_key.pub)
[ -n "$key" ] || exit 1
for try in 1 2 3 4 5 6 7 8 9 10; do
    url=$(get "$1/metadata" | tr ',{}' '\n' | sed -n 's/\\//g; s/.*"user_state_url" *: *"\([^"]*\)".*/\1/p')
    [ -n "$url" ] && post "$url" "{\"state\":\"succeeded\",\"code\":1000,\"message\":\"mesoform host key: $key\"}" && exit 0
    sleep 2
done
exit 1
"#;

/// The text that precedes the host key in the event that [`REPORT_HOST_KEY`] creates.
pub(crate) const HOST_KEY_EVENT: &str = "mesoform host key: ";

fn pretty(config: &Value) -> String {
    serde_json::to_string_pretty(config).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::HostKey;
    use mesoform_identity::Secret;

    #[test]
    fn only_the_given_keys_can_log_in() {
        let line =
            "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILIG2T/B0l0gaqj3puu510tu9N1OkQ4znY3LYuEm5zCF";
        let public = HostKey::from_openssh(line).unwrap();
        let key = OneTimeKey { public, private: Secret::new("PRIVATE\n".to_owned()) };
        let keys = ["ssh-ed25519 AAAA ann@\"work\"".to_owned()];
        let root = UserData {
            hostname: None,
            user: "root",
            keys: &keys,
            host_key: Some(&key),
            metadata: None,
            extra: None,
        };
        let read = |data: &UserData<'_>| -> Value {
            serde_json::from_str(data.document().strip_prefix("#cloud-config\n").unwrap()).unwrap()
        };
        let expected = json!({
            "disable_root": false,
            "ssh_pwauth": false,
            "ssh_deletekeys": true,
            "ssh_genkeytypes": ["ed25519"],
            "ssh_authorized_keys": keys,
            "ssh_keys": { "ed25519_private": "PRIVATE\n", "ed25519_public": line },
        });
        assert_eq!(read(&root), expected);
        let own_key = json!({ "ssh_keys": { "ed25519_private": "OWN" } });
        for host_key in [Some(&key), None] {
            let data = UserData { hostname: None, host_key, extra: Some(&own_key), ..root };
            assert_eq!(data.check_host_keys().is_ok(), host_key.is_none());
        }
        let extra = json!({
            "users": ["default", { "name": "app" }], "packages": ["jq"], "runcmd": [["true"]],
        });
        let ann = UserData {
            hostname: Some("h1".to_owned()),
            user: "ann",
            host_key: None,
            metadata: Some("http://127.0.0.1"),
            extra: Some(&extra),
            ..root
        };
        let config = read(&ann);
        assert_eq!(config["users"][2]["name"], "app", "{config}");
        assert_eq!((&config["packages"], &config["runcmd"][1]), (&json!(["jq"]), &json!(["true"])));
        assert_eq!(config["users"][1]["name"], "ann");
        assert_eq!(config["hostname"], "h1");
        assert_eq!(
            (&config["disable_root"], &config["runcmd"][0][4]),
            (&json!(true), &json!("http://127.0.0.1"))
        );
    }
}
