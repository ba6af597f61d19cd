//! Asks Docker's credential helpers on the operator's machine, such as the keychain of macOS, for the logins that a
//! `config.json` only names. The protocol: <https://github.com/docker/docker-credential-helpers>.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use std::io::{self, Seek as _, Write as _};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// A keychain may ask its user first.
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The user name of a login whose secret is an identity token.
const TOKEN_USER: &str = "<token>";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Login {
    username: String,
    secret: String,
}

/// A configuration with the logins of all registries that `config` leaves to a helper. `None` if it names none.
/// `run` gets the name of the helper and the registry.
pub(super) fn resolve(
    config: &Value,
    run: impl Fn(&str, &str) -> io::Result<Vec<u8>>,
) -> Result<Option<Value>, String> {
    let names = |field| config[field].as_object().into_iter().flat_map(Map::keys);
    let mut auths = Map::new();
    for registry in names("auths").chain(names("credHelpers")) {
        let helper = config["credHelpers"][registry].as_str().or(config["credsStore"].as_str());
        let Some(helper) = helper.filter(|_| !auths.contains_key(registry)) else { continue };
        let failed = |cause: &str| {
            format!("docker-credential-{helper} gives no login for {registry}: {cause}")
        };
        let answer = run(helper, registry).map_err(|error| failed(&error.to_string()))?;
        // The message of the parser is left out, since it may quote the secret.
        let Login { username, secret } =
            serde_json::from_slice(&answer).map_err(|_| failed("its answer is not valid"))?;
        let auth = if username == TOKEN_USER {
            json!({ "identitytoken": secret })
        } else {
            json!({ "auth": BASE64_STANDARD.encode(format!("{username}:{secret}")) })
        };
        auths.insert(registry.clone(), auth);
    }
    Ok((!auths.is_empty()).then(|| json!({ "auths": auths })))
}

pub(super) fn run_helper(helper: &str, registry: &str) -> io::Result<Vec<u8>> {
    if !helper.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it)) {
        return Err(io::Error::other("that is not the name of a program"));
    }
    let mut input = tempfile::tempfile()?;
    input.write_all(registry.as_bytes()).and_then(|()| input.rewind())?;
    let mut command = Command::new(format!("docker-credential-{helper}"));
    let mut child =
        command.arg("get").stdin(input).stdout(Stdio::piped()).stderr(Stdio::null()).spawn()?;
    // A login is much smaller than the buffer of a pipe.
    let deadline = Instant::now() + TIMEOUT;
    while child.try_wait()?.is_none() {
        if Instant::now() >= deadline {
            child.kill().and_then(|()| child.wait())?;
            return Err(io::Error::other(format!("no answer within {} s", TIMEOUT.as_secs())));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    let output = child.wait_with_output()?;
    if output.status.success() {
        Ok(output.stdout)
    } else {
        Err(io::Error::other(output.status.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_registry_gets_the_login_of_its_helper() {
        let config = json!({ "auths": { "a.test": {}, "b.test": {} }, "credsStore": "keychain", "credHelpers": { "b.test": "cloud" } });
        let run = |helper: &str, registry: &str| {
            let user = if helper == "cloud" { "<token>" } else { "ann" };
            Ok(json!({ "ServerURL": registry, "Username": user, "Secret": "sesame" })
                .to_string()
                .into())
        };
        let auths = json!({ "a.test": { "auth": "YW5uOnNlc2FtZQ==" }, "b.test": { "identitytoken": "sesame" } });
        assert_eq!(resolve(&config, run), Ok(Some(json!({ "auths": auths }))));
        assert_eq!(resolve(&json!({ "credsStore": "keychain" }), run), Ok(None));
        let error = resolve(&config, |_, _| Ok(b"sesame".into())).unwrap_err();
        assert!(
            error.contains("docker-credential-keychain") && !error.contains("sesame"),
            "{error}"
        );
    }
}
