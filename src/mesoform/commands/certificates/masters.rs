use crate::commands::certificate_request;
use anyhow::{Context as _, bail};
use mesoform_identity::{Identity, RENEW_PATH, RenewRequest, RenewResponse, Role};
use mesoform_settings::PkiPaths;
use std::time::Duration;
use tokio::runtime::Handle;

/// Request timeout per master.
const TIMEOUT: Duration = Duration::from_secs(30);
/// In bytes. Two certificates have about 2 KiB.
const MAX_RESPONSE_SIZE: usize = 64 << 10;

/// The masters that can renew certificates.
pub struct Masters {
    /// `host:port`, in the order in which they are tried.
    addresses: Vec<String>,
    runtime: Handle,
}

impl Masters {
    pub fn new(mut addresses: Vec<String>, runtime: Handle) -> Self {
        // Process ids differ between hosts, so different hosts try different masters first.
        let first = usize::try_from(std::process::id()).unwrap_or(0) % addresses.len().max(1);
        addresses.rotate_left(first);
        Self { addresses, runtime }
    }

    /// Returns the signed certificate chain from the first master that answers. The files in
    /// `paths` authenticate this host. This function blocks.
    pub fn request_renewal(&self, csr_pem: &str, paths: &PkiPaths) -> anyhow::Result<String> {
        let tls = Identity::load(paths)?.client_config_to(&[Role::Master], &[b"http/1.1"])?;
        let client = certificate_request::client(&tls, TIMEOUT)?;
        let request = RenewRequest { csr_pem: csr_pem.to_owned() };
        let body = serde_json::to_string(&request)?;
        let mut causes = Vec::new();
        for address in &self.addresses {
            match self.runtime.block_on(request_from(&client, address, body.clone())) {
                Ok(chain) => return Ok(chain),
                Err(error) => causes.push(format!("{address}: {error:#}")),
            }
        }
        if causes.is_empty() {
            bail!("there is no master");
        }
        bail!("{}", causes.join("; "))
    }
}

async fn request_from(
    client: &reqwest::Client,
    address: &str,
    body: String,
) -> anyhow::Result<String> {
    let url = format!("https://{address}{RENEW_PATH}");
    let (status, bytes) = certificate_request::post(client, &url, body, MAX_RESPONSE_SIZE).await?;
    if !status.is_success() {
        let text = String::from_utf8_lossy(&bytes);
        bail!("{status}: {}", text.chars().take(300).collect::<String>());
    }
    let response: RenewResponse =
        serde_json::from_slice(&bytes).context("the response is invalid")?;
    Ok(response.chain_pem)
}
