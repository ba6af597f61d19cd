//! `/mesoform/exec` and `/mesoform/connect`: upgraded connections that are relayed into an instance.
//! They stay open if this scheduler loses the leadership.

use super::target::{Target, short_name, task_of};
use super::{Streams, bad_request, number, take_slot};
use crate::api::reply::{ErrorResponse, HandlerResult};
use crate::api::request::ApiRequest;
use crate::api::role::LeaderHandle;
use crate::core::State;
use crate::model::Instance;
use http::{HeaderValue, StatusCode};
use mesoform_errors::cause;
use mesoform_mesos::TaskState;
use mesoform_streams::agent::Exec;
use mesoform_streams::exec::{self, Command, SILENCE_TIMEOUT, Terminal, WindowSize};
use mesoform_streams::upgrade::{TCP_IDLE_TIMEOUT, TCP_PROTOCOL, Upgrade};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The header of the response that names the chosen task.
const TASK_HEADER: &str = "x-mesoform-task";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

pub async fn exec(streams: &Streams, handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    let upgrade = upgrade(request, exec::PROTOCOL)?;
    let view = handle.view();
    let (command, target) = (command(request)?, Target::of(request, &view.state)?);
    let instance = choose_instance(&target, &view.state)?;
    // Of a pod, the first container that runs.
    let task = target.live_tasks(&instance).into_iter().next();
    let task =
        task.ok_or_else(|| ErrorResponse::new(StatusCode::CONFLICT, "the container has ended"))?;
    let permit = take_slot(&streams.commands, "commands")?;
    let exec = Exec { task: task_of(task, &view.state), command };
    let agent = streams.agents.exec(&instance.agent_id, &exec).await.map_err(|cause| {
        let (name, host) = (short_name(&exec.task.task), &instance.host);
        let message = format!("the agent {host} cannot run the command in {name}: {cause}");
        ErrorResponse::new(StatusCode::BAD_GATEWAY, message)
    })?;
    let mut response = upgrade.relay_to(agent, SILENCE_TIMEOUT, permit);
    if let Ok(task) = HeaderValue::from_str(&exec.task.task) {
        response.headers_mut().insert(TASK_HEADER, task);
    }
    Ok(response)
}

/// Connects only to the host ports of an instance, so that clients cannot reach other services.
pub async fn connect(
    streams: &Streams,
    handle: &LeaderHandle,
    request: &ApiRequest,
) -> HandlerResult {
    let upgrade = upgrade(request, TCP_PROTOCOL)?;
    let view = handle.view();
    let instance = choose_instance(&Target::of(request, &view.state)?, &view.state)?;
    let port: u16 = number(request, "port")?.ok_or_else(|| bad_request("`port` is missing"))?;
    if !instance.ports.contains(&port) {
        return Err(ErrorResponse::not_found(format!("{} has no host port {port}", instance.id)));
    }
    let permit = take_slot(&streams.connections, "connections to instances")?;
    let address = instance.address.as_deref().unwrap_or(&instance.host);
    let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect((address, port))).await;
    let server = connected.map_err(io::Error::from).flatten().map_err(|error| {
        let message = format!("{}:{port} cannot be reached: {}", instance.host, cause(&error));
        ErrorResponse::new(StatusCode::BAD_GATEWAY, message)
    })?;
    let _ = server.set_nodelay(true);
    Ok(upgrade.relay_to(server, TCP_IDLE_TIMEOUT, permit))
}

fn upgrade(request: &ApiRequest, protocol: &'static str) -> Result<Upgrade, ErrorResponse> {
    Upgrade::of(protocol, &request.headers, request.upgrade.clone()).map_err(bad_request)
}

fn command(request: &ApiRequest) -> Result<Command, ErrorResponse> {
    let arguments: Vec<String> = request.params("command").map(str::to_owned).collect();
    if arguments.first().is_none_or(String::is_empty) {
        return Err(bad_request("`command` is missing; repeat it for each argument"));
    }
    let size = WindowSize {
        rows: number(request, "rows")?.unwrap_or_default(),
        columns: number(request, "columns")?.unwrap_or_default(),
    };
    let terminal = request.param("term").map(|name| Terminal { name: name.to_owned(), size });
    Ok(Command { arguments, terminal })
}

/// Of an app, the oldest instance that is not being stopped, so that several commands meet the same one.
fn choose_instance(target: &Target, state: &State) -> Result<Arc<Instance>, ErrorResponse> {
    let conflict = |message| ErrorResponse::new(StatusCode::CONFLICT, message);
    let mut instances = target.instances(state);
    match &instances[..] {
        [] if !target.is_existing_app(state) => {
            let advice = if target.is_app() { "" } else { " that runs" };
            return Err(ErrorResponse::not_found(target.not_found() + advice));
        }
        [_, _, ..] if !target.is_app() => {
            return Err(conflict("several instances have this short name; use a longer one"));
        }
        _ => {}
    }
    instances.retain(|instance| matches!(instance.state, TaskState::Running | TaskState::Killing));
    let best = instances.into_iter().min_by_key(|instance| !instance.is_running());
    best.ok_or_else(|| match target.is_app() {
        true => conflict("no instance of the app runs; `mesoform app show` says why"),
        false => conflict("the instance has not started yet, or its agent is unreachable"),
    })
}
