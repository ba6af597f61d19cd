//! Lasting user data, with which an agent joins through the masters.
//!
//! Terraform replaces a machine when its user data changes. So no byte of these documents may ever change: they use no
//! template, and no value that a later version could write differently.

use crate::RenderError;
use mesoform_cloudconfig::{merge, to_yaml};
use mesoform_plan::Secret;
use serde_json::{Value, json};

const UNIT: &str = "mesoform-lasting-join.service";
const TOKEN_FILE: &str = "/etc/mesoform/join.json";
const CA_FOLDER: &str = "/etc/mesoform-join";

pub struct LastingDocument<'a> {
    pub ca_pem: &'a str,
    pub token: &'a Secret,
    /// `host:port` of the masters' enrolment servers.
    pub masters: Vec<String>,
}

impl LastingDocument<'_> {
    /// `extra` has the operator's additions.
    pub fn cloud_config(&self, extra: Option<&Value>) -> String {
        let mut document = json!({
            "write_files": [
                { "path": format!("{CA_FOLDER}/ca.crt"), "content": self.ca_pem },
                { "path": TOKEN_FILE, "permissions": "0600", "content": self.ticket() },
                { "path": format!("/etc/systemd/system/{UNIT}"), "content": self.unit() },
            ],
            "runcmd": [format!("systemctl enable --now --no-block {UNIT}")],
        });
        extra.into_iter().for_each(|extra| merge(&mut document, extra.clone()));
        format!("#cloud-config\n{}", to_yaml(&document))
    }

    /// # Errors
    /// None in practice: the values are all text.
    pub fn ignition(&self) -> Result<String, RenderError> {
        let file = |path: &str, mode: u32, content: &str| {
            let escaped = content.replace(' ', "%20").replace('\n', "%0A").replace('"', "%22");
            let source = format!("data:,{}", escaped.replace('{', "%7B").replace('}', "%7D"));
            json!({ "path": path, "mode": mode, "contents": { "source": source } })
        };
        let files = [
            file(&format!("{CA_FOLDER}/ca.crt"), 0o644, self.ca_pem),
            file(TOKEN_FILE, 0o600, &self.ticket()),
        ];
        let document = json!({
            "ignition": { "version": "3.3.0" },
            "storage": { "files": files },
            "systemd": { "units": [{ "name": UNIT, "enabled": true, "contents": self.unit() }] },
        });
        Ok(serde_json::to_string(&document)? + "\n")
    }

    fn ticket(&self) -> String {
        format!("{{\"token\":\"{}\"}}\n", self.token.expose())
    }

    /// Asks the masters in turn until the token is gone. Without `--capath`, curl would also trust the system's CAs.
    fn unit(&self) -> String {
        let mut masters = self.masters.clone();
        masters.sort();
        let masters = masters.join(" ");
        format!(
            r"[Unit]
Wants=network-online.target
After=network-online.target
[Service]
ExecStart=/bin/sh -fc 'p=/opt/mesoform-join d={CA_FOLDER} t={TOKEN_FILE}; \
while [ -e $$t ]; do for m in {masters}; do \
s=$$(curl -qgsS -m 900 --connect-timeout 3 --noproxy * --cacert $$d/ca.crt --capath $$d -d @$$t -o $$p -w %%{{http_code}} https://$$m/join/v2/binary?$$(uname -m)) && \
if [ $$s = 200 ]; then chmod 700 $$p; $$p join --master $$m && break 2; else head -c 999 $$p; echo; fi; \
done; sleep 10; done; rm -f $$p'
[Install]
WantedBy=multi-user.target
"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_plan::sha256_hex;

    /// Never change these hashes: Terraform would replace the agents of all users.
    #[test]
    fn the_bytes_never_change() {
        let (token, ca_pem) = (
            Secret::new("mfj_00"),
            "-----BEGIN CERTIFICATE-----\nA+/=\n-----END CERTIFICATE-----\n",
        );
        let masters = ["m2:5056", "10.0.0.1:5056", "[fd00::1]:5056"].map(str::to_owned).into();
        let document = LastingDocument { ca_pem, token: &token, masters };
        let extra = json!({ "packages": ["htop"], "runcmd": [["echo", "yes: no"]], "ntp": { "enabled": true } });
        let texts = [
            document.cloud_config(None),
            document.cloud_config(Some(&extra)),
            document.ignition().unwrap(),
        ];
        assert_eq!(
            texts.each_ref().map(|text| sha256_hex(text)[..16].to_owned()),
            ["d941a4c82dba5204", "3b475aa876f006b0", "5f5dbcffe0717485"],
            "{}",
            texts.concat()
        );
        let (_, warnings) = ignition_config::Config::parse_str(&texts[2]).unwrap();
        assert!(warnings.is_empty(), "{warnings:?}");
    }
}
