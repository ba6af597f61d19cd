//! The first login to a new machine. It replaces the host key from the machine's user-data. If the
//! user-data installs mesoform, it also waits until the machine has downloaded the binary.

use crate::{Device, Event, FleetError, HostKey, Provider};
use mesoform_cluster::{RunEvent, RunObserver};
use mesoform_plan::paths::{BINARY_LINK, FETCH_UNIT};
use mesoform_plan::unit_file;
use mesoform_transport::{Auth, Connection, TargetOptions, TransportError};
use std::time::{Duration, Instant};

/// Time limit from the start of the machine until cloud-init has applied its user-data.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(15 * 60);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// How often to check for a failure of the user-data while the login is impossible.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// A script that waits up to 40 s until cloud-init has applied the user-data, then generates the
/// new host key and prints its public key. After an interruption, it prints the same key again.
const PREPARE: &str = r#"
tries=0
while [ -d /run/cloud-init ] && [ ! -e /run/cloud-init/disabled ] && [ ! -e /run/cloud-init/result.json ]; do
    tries=$((tries + 1))
    [ $tries -lt 200 ] || { echo booting; exit 0; }
    sleep 0.2
done
cd /etc/ssh || exit 1
umask 077
next=ssh_host_ed25519_key.next
if [ ! -s $next ] || [ ! -s $next.pub ]; then
    rm -f $next $next.pub
    ssh-keygen -q -t ed25519 -N '' -C '' -f $next || exit 1
fi
echo "next $(cat $next.pub)"
"#;

/// Installs the new key. Existing connections stay open.
const REPLACE: &str = r#"
cd /etc/ssh || exit 1
mv -f ssh_host_ed25519_key.next.pub ssh_host_ed25519_key.pub &&
    mv -f ssh_host_ed25519_key.next ssh_host_ed25519_key || exit 1
chmod 644 ssh_host_ed25519_key.pub
systemctl reload ssh.service 2>/dev/null || systemctl reload sshd.service 2>/dev/null || true
"#;

/// Waits up to 5 s until the host has downloaded the binary. If the download's systemd unit is
/// missing, the user-data had no effect, and `mesoform up` uploads the binary.
fn download_script() -> String {
    let unit_file = unit_file(FETCH_UNIT);
    format!(
        r#"
tries=0
while [ -e {} ] && [ ! -x {BINARY_LINK} ]; do
    tries=$((tries + 1))
    [ $tries -lt 25 ] || {{ echo "waiting: $(journalctl -u {FETCH_UNIT} -o cat -n 1 --no-pager)"; exit 0; }}
    sleep 0.2
done
"#,
        unit_file.display()
    )
}

/// Replaces the host key from the user-data, or gets the one that the machine has reported, and stores the public key
/// in its labels. With `sets_itself_up`, the user-data installs mesoform, and this function also
/// waits until the host has downloaded the binary.
///
/// # Errors
/// The login fails until the time limit, or the host cannot download the binary.
pub(crate) async fn first_login(
    provider: &dyn Provider,
    device: &Device,
    options: &TargetOptions,
    sets_itself_up: bool,
    observer: &dyn RunObserver,
) -> Result<(), FleetError> {
    let login = Login { provider, device, options, observer, begin: Instant::now() };
    let host_key = match device.labels.keys.one_time {
        Some(_) => login.replace_key().await?,
        None => login.reported_key().await?,
    };
    if sets_itself_up {
        login.wait_for_binary(host_key).await?;
    }
    let mut labels = device.labels.clone();
    (labels.keys.permanent, labels.keys.next) = (Some(host_key), None);
    Ok(provider.label(device, &labels).await?)
}

struct Login<'a> {
    provider: &'a dyn Provider,
    device: &'a Device,
    options: &'a TargetOptions,
    observer: &'a dyn RunObserver,
    /// The start of the first login.
    begin: Instant,
}

impl Login<'_> {
    /// The key that the machine reported through the metadata service.
    async fn reported_key(&self) -> Result<HostKey, FleetError> {
        let host = &self.device.labels.host;
        let cause = format!(
            "cloud-init has not reported the host key; if this service has no metadata service, run `mesoform hosts delete \
             {host}`, then `mesoform up` with mesoform_metal_metadata_url=none"
        );
        loop {
            let events = self.provider.events(self.device).await?;
            self.check_user_data(&events)?;
            if let Some(key) = self.device.labels.reported_key(&events) {
                self.report("cloud-init has reported the host key");
                return Ok(key);
            }
            // The provider lists each status report of the machine ("user state") as an event.
            let latest = events.last().map(|event| format!(": {}", event.text));
            self.report(&format!("waiting for cloud-init{}", latest.unwrap_or_default()));
            self.pause(&cause).await?;
        }
    }

    async fn replace_key(&self) -> Result<HostKey, FleetError> {
        let mut labels = self.device.labels.clone();
        let connection = self.connect(&labels.keys.accepted()).await?;
        let next = self.prepare(&connection).await?;
        // Store the new key in the labels before installing it, so that the host's key is still
        // known if the run is interrupted.
        labels.keys.next = Some(next);
        self.provider.label(self.device, &labels).await?;
        self.run(&connection, REPLACE).await?;
        connection.close().await;
        self.connect(&[next]).await?.close().await;
        Ok(next)
    }

    async fn prepare(&self, connection: &Connection) -> Result<HostKey, FleetError> {
        loop {
            self.report("waiting for cloud-init");
            let output = self.run(connection, PREPARE).await?;
            let next = output.lines().find_map(|line| line.strip_prefix("next "));
            if let Some(key) = next.and_then(HostKey::from_openssh) {
                return Ok(key);
            }
            self.pause("cloud-init has not finished").await?;
        }
    }

    async fn wait_for_binary(&self, key: HostKey) -> Result<(), FleetError> {
        let connection = self.connect(&[key]).await?;
        let script = download_script();
        loop {
            let output = self.run(&connection, &script).await?;
            let Some(message) = output.trim().strip_prefix("waiting: ") else { break };
            self.report(&format!("downloading the binary: {message}"));
            let cause = format!(
                "the host has not downloaded the binary ({message}); make it available at mesoform_artifact_url, or set \
                 mesoform_bootstrap=ssh to upload it"
            );
            self.pause(&cause).await?;
        }
        connection.close().await;
        Ok(())
    }

    /// Retries the login until the machine has one of these host keys. While the machine boots,
    /// sshd may not run, the user may not exist, or sshd may still use the image's host key.
    async fn connect(&self, keys: &[HostKey]) -> Result<Connection, FleetError> {
        let mut options = self.options.clone();
        options.host_keys = keys.iter().map(|key| key.to_openssh()).collect();
        // Send no password: new machines accept only keys, and each retry would try it again.
        options.password = None;
        let mut target = options.resolve().await.map_err(|error| self.failed(&error))?;
        // The labels contain the host keys, so they are not written to known_hosts.
        target.record_keys(false);
        let mut next_check = Instant::now();
        loop {
            self.report("logging in");
            match Connection::open(&target, &Auth::from_environment()).await {
                Ok(connection) => return Ok(connection),
                // Only exit code 4 is retried: the host does not answer, has another host key, or
                // refuses the login.
                Err(error) if error.exit_code() != 4 => return Err(self.failed(&error)),
                Err(error) => {
                    if self.provider.capabilities().has_user_states && next_check <= Instant::now()
                    {
                        next_check = Instant::now() + CHECK_INTERVAL;
                        // API-compatible providers may not list events.
                        let events = self.provider.events(self.device).await.unwrap_or_default();
                        self.check_user_data(&events)?;
                    }
                    self.pause(&error.to_string()).await?;
                }
            }
        }
    }

    /// Returns an error if the user-data has failed. Waiting would not help.
    fn check_user_data(&self, events: &[Event]) -> Result<(), FleetError> {
        match self.device.labels.reported_failure(events) {
            Some(cause) => Err(FleetError::UserDataFailed {
                host: self.device.labels.host.clone(),
                cause: cause.to_owned(),
            }),
            None => Ok(()),
        }
    }

    async fn run(&self, connection: &Connection, script: &str) -> Result<String, FleetError> {
        let output = connection.exec_as_root("sh -s", script.as_bytes()).await;
        let output = output.map_err(|error| self.failed(&error))?;
        if !output.exit.success() {
            let (host, stderr) = (&self.device.labels.host, output.stderr.trim());
            return Err(FleetError::Failed(format!("{host}: the first login failed: {stderr}")));
        }
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Waits before the next attempt. After the time limit, returns an error with `cause` instead.
    async fn pause(&self, cause: &str) -> Result<(), FleetError> {
        let (host, within) = (self.device.labels.host.clone(), LOGIN_TIMEOUT.as_secs());
        if self.begin.elapsed() > LOGIN_TIMEOUT {
            return Err(FleetError::NotReady { host, within, cause: cause.to_owned() });
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
        Ok(())
    }

    fn failed(&self, error: &TransportError) -> FleetError {
        FleetError::Failed(error.to_string())
    }

    fn report(&self, text: &str) {
        let host = self.device.labels.host.clone();
        self.observer.on_event(RunEvent::Host { host, text: text.to_owned() });
    }
}
