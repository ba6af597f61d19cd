use super::{ConnectionError, Outgoing, RESPONSE_TIMEOUT};
use mesoform_errors::cause;
use mesoform_mesos::agent_protocol::{PONG_PATH, REPORT_PATH};
use reqwest::{Client, StatusCode, Url};
use serde::Serialize;
use tokio::sync::mpsc;

/// Sends the agent's messages in order. Returns the reason why the connection has ended.
pub async fn send_messages(
    client: &Client,
    url: &Url,
    outgoing: &mut mpsc::Receiver<Outgoing>,
) -> ConnectionError {
    loop {
        let posted = match outgoing.recv().await {
            Some(Outgoing::Report(report)) => post(client, url, REPORT_PATH, &report).await,
            Some(Outgoing::Pong(pong)) => post(client, url, PONG_PATH, &pong).await,
            // The agent has rejected a message of this master.
            Some(Outgoing::Disconnect) => return ConnectionError::Deposed,
            Some(Outgoing::RegisterAgain) => return ConnectionError::OperationsFailed,
            None => return ConnectionError::AgentStopping,
        };
        if let Err(error) = posted {
            return error;
        }
    }
}

async fn post<T: Serialize + Sync>(
    client: &Client,
    url: &Url,
    path: &str,
    body: &T,
) -> Result<(), ConnectionError> {
    let failed = |cause: String| ConnectionError::Report { cause };
    let url = url.join(path).map_err(|e| failed(e.to_string()))?;
    let sent = client.post(url).json(body).timeout(RESPONSE_TIMEOUT).send().await;
    let response = sent.map_err(|e| failed(cause(&e)))?;
    match response.status() {
        status if status.is_success() => Ok(()),
        // The agent is not registered at this master.
        StatusCode::FORBIDDEN => Err(ConnectionError::RegisterAgain),
        status => Err(failed(status.to_string())),
    }
}
