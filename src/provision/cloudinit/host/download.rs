use mesoform_download::{ClientSettings, Proxies, cause};
use std::time::Duration;

const READ_TIMEOUT: Duration = Duration::from_secs(15);
const TOTAL_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_BYTES: usize = 8 * 1024 * 1024;

/// Downloads a file into memory. Uses a thread of its own, since the caller may be inside a runtime.
pub fn get(url: &str, proxies: &Proxies) -> Result<Vec<u8>, String> {
    let download = || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.map_err(|error| error.to_string())?.block_on(request(url, proxies))
    };
    std::thread::scope(|scope| scope.spawn(download).join())
        .unwrap_or_else(|_| Err("the download was aborted".to_owned()))
}

async fn request(url: &str, proxies: &Proxies) -> Result<Vec<u8>, String> {
    let client = ClientSettings::new(proxies.clone(), READ_TIMEOUT)
        .build(|builder| builder.timeout(TOTAL_TIMEOUT))
        .map_err(|error| error.to_string())?;
    let response = client.get(url).send().await.and_then(|response| response.error_for_status());
    let mut response = response.map_err(|error| cause(&error))?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(|error| cause(&error))? {
        body.extend_from_slice(&chunk);
        if body.len() > MAX_BYTES {
            return Err("the response has more than 8 MiB".to_owned());
        }
    }
    Ok(body)
}
