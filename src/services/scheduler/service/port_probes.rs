//! Connects to the ports of a start check, or asks the agents about them.

use crate::api::Agents;
use crate::core::{AgentTask, Endpoint, ListenerCheck, Mismatch, PortCheck};
use futures::future::join_all;
use mesoform_api::labels::MIN_RUN_SECONDS;
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Allows for one lost packet.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Docker's proxy accepts each connection, and closes it within this time if the container does not.
const CLOSE_TIME: Duration = Duration::from_millis(250);

/// The error names the first required port that accepts no connections.
pub async fn check(ports: &[PortCheck]) -> Result<(), String> {
    for PortCheck { index, endpoint, predecessors } in ports {
        if accepts(endpoint).await {
            continue;
        }
        let cause = format!("the port with the index {index} accepts no connections");
        let Some(predecessors) = predecessors else { return Err(cause) };
        if join_all(predecessors.iter().map(accepts)).await.contains(&true) {
            return Err(format!(
                "{cause}, unlike on the old instances; listen on 0.0.0.0 and on that port, or set the label {MIN_RUN_SECONDS} to 0"
            ));
        }
    }
    Ok(())
}

/// Without an answer there is no mismatch, since agents before version 0.6 lack the route. The start check itself fails while the
/// agent of the new task is away.
pub async fn compare_listeners(check: Option<&ListenerCheck>, agents: &Agents) -> Option<Mismatch> {
    let check = check?;
    let ask = async |task: &AgentTask| agents.listeners(&task.agent_id, &task.task_id).await.ok();
    let (new, old) = tokio::join!(ask(&check.task), join_all(check.predecessors.iter().map(ask)));
    let old = old.into_iter().flatten().find(|old| !check.expected(old).is_empty())?;
    check.compare(&new?, &old)
}

async fn accepts((host, port): &Endpoint) -> bool {
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect((host.as_str(), *port))).await;
    let Ok(Ok(mut stream)) = connected else { return false };
    !matches!(timeout(CLOSE_TIME, stream.read_u8()).await, Ok(Err(_)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::{TcpListener, TcpSocket};

    #[tokio::test]
    async fn a_port_must_accept_if_it_does_on_a_predecessor() {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let worker = TcpSocket::new_v4().unwrap();
        worker.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let [open, proxied, closed] =
            [server.local_addr(), proxy.local_addr(), worker.local_addr()]
                .map(|address| address.unwrap().port());
        tokio::spawn(async move { while proxy.accept().await.is_ok() {} });
        let local = |port: u16| ("127.0.0.1".to_owned(), port);
        for (new, old, passes) in [
            (open, Some(vec![open]), true),
            (closed, Some(vec![closed]), true),
            (closed, Some(vec![closed, open]), false),
            (proxied, Some(vec![open]), false),
            (closed, None, false),
        ] {
            let predecessors = old.map(|old| old.into_iter().map(local).collect());
            let ports = [PortCheck { index: 0, endpoint: local(new), predecessors }];
            assert_eq!(check(&ports).await.is_ok(), passes, "{ports:?}");
        }
    }
}
