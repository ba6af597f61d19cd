//! Lets machines keep joining across a restore.
//!
//! The lasting token of a backup is never valid, since it may have been revoked. Only the running cluster knows which token
//! is wanted, so the restore asks it.

use crate::cli::ApiOptions;
use crate::commands::api::ApiClient;
use crate::commands::joined_agents::{fingerprint, remembered};
use mesoform_api::Route as _;
use mesoform_api::agents::JoinedAgentList;
use mesoform_api::routes::{
    AddJoinedAgents, EnsureJoinToken, ForgetHost, ForgetJoinedAgent, ListJoinedAgents, ListTokens,
};
use mesoform_api::tokens::{JOIN_TOKEN, JoinTokenRequest};
use std::path::Path;
use std::time::Duration;

/// The cluster is often down before a restore.
const READ_TIMEOUT: Duration = Duration::from_secs(10);

/// For a new quorum that has no lasting token.
pub fn cure(options: &str) -> String {
    format!(
        "no machine can join with its lasting user data, since the token may have been revoked; \
         run `mesoform render --cloud-config --lasting{options}`, and give new machines that document"
    )
}

/// The request that stores the cluster's lasting token again. `None` if there is no token, or no answer.
pub async fn read_token(api: &ApiOptions, folder: &Path) -> Option<JoinTokenRequest> {
    let read = async {
        let client = ApiClient::new(api).await.ok()?;
        let tokens = client.ask(ListTokens.call()).await.ok()?.tokens;
        tokens.iter().find(|token| token.name == JOIN_TOKEN)?;
        let request = JoinTokenRequest { ca: fingerprint(folder)?, token: None };
        let token = client.ask(EnsureJoinToken.call().body(&request)).await.ok()?.token;
        Some(JoinTokenRequest { token: Some(token), ..request })
    };
    tokio::time::timeout(READ_TIMEOUT, read).await.ok()?
}

pub async fn store_token(api: &ApiOptions, request: &JoinTokenRequest) -> anyhow::Result<()> {
    ApiClient::new(api).await?.ask(EnsureJoinToken.call().body(request)).await.map(drop)
}

/// Tells the masters about the agents that have joined since the backup.
/// A backup that `precedes_rotation` may list agents that `rotate` has expelled, and `up` would admit them again.
pub async fn update_agents(
    api: &ApiOptions,
    folder: &Path,
    precedes_rotation: bool,
) -> anyhow::Result<()> {
    let (client, known) =
        (ApiClient::new(api).await?, JoinedAgentList { agents: remembered(folder) });
    if precedes_rotation {
        for agent in client.ask(ListJoinedAgents.call()).await?.agents {
            if known.agents.iter().all(|other| other.host != agent.host) {
                client.ask(ForgetJoinedAgent.at(&[&agent.host])).await?;
                // Its loss needs no alert. This fails if the backup lacks the agent.
                let _ = client.ask(ForgetHost.at(&[&agent.host])).await;
            }
        }
    }
    client.ask(AddJoinedAgents.call().body(&known)).await.map(drop)
}
