//! `/mesoform/exec`, `/mesoform/forward` and `/mesoform/connect`: upgraded connections that are relayed into an
//! instance. They stay open if this scheduler loses the leadership.

use super::target::{Target, short_name, task_of};
use super::{Streams, bad_request, number, take_slot};
use crate::api::reply::{ErrorResponse, HandlerResult};
use crate::api::request::ApiRequest;
use crate::api::role::LeaderHandle;
use crate::core::State;
use crate::model::Instance;
use axum::response::Response;
use http::{HeaderValue, StatusCode};
use mesoform_api::tasks::CommandVariables;
use mesoform_errors::cause;
use mesoform_mesos::TaskState;
use mesoform_streams::agent::{Exec, Forward};
use mesoform_streams::exec::{self, Command, Overrides, SILENCE_TIMEOUT, Terminal, WindowSize};
use mesoform_streams::forward;
use mesoform_streams::upgrade::{TCP_IDLE_TIMEOUT, TCP_PROTOCOL, Upgrade};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The header of the response that names the chosen task.
const TASK_HEADER: &str = "x-mesoform-task";
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The variables and the command line must fit into one frame.
const MAX_VARIABLES_KIB: usize = 32;

pub async fn exec_custom(
    streams: &Streams,
    handle: &LeaderHandle,
    request: &ApiRequest,
) -> HandlerResult {
    exec(streams, handle, request, overrides(request)?).await
}

pub async fn exec(
    streams: &Streams,
    handle: &LeaderHandle,
    request: &ApiRequest,
    overrides: Overrides,
) -> HandlerResult {
    let upgrade = upgrade(request, exec::PROTOCOL)?;
    let view = handle.view();
    let (command, target) = (command(request, overrides)?, Target::of(request, &view.state)?);
    let instance = choose_instance(&target, &view.state)?;
    // Of a pod, the first container that runs.
    let task = target.live_tasks(&instance).into_iter().next().ok_or_else(container_has_ended)?;
    let permit = take_slot(&streams.commands, "commands")?;
    let exec = Exec { task: task_of(task, &view.state), command };
    let agent = streams.agents.exec(&instance.agent_id, &exec).await.map_err(|cause| {
        let (name, host) = (short_name(&exec.task.task), &instance.host);
        let message = format!("the agent {host} cannot run the command in {name}: {cause}");
        ErrorResponse::new(StatusCode::BAD_GATEWAY, message)
    })?;
    Ok(with_task(upgrade.relay_to(agent, SILENCE_TIMEOUT, permit), &exec.task.task))
}

/// The agent connects from inside the instance's network, so the port need not be published.
pub async fn forward(
    streams: &Streams,
    handle: &LeaderHandle,
    request: &ApiRequest,
) -> HandlerResult {
    let upgrade = upgrade(request, forward::PROTOCOL)?;
    let (port, view) = (port(request)?, handle.view());
    let target = Target::of(request, &view.state)?;
    let instance = choose_instance(&target, &view.state)?;
    let ids = target.live_tasks(&instance);
    let first = ids.first().ok_or_else(container_has_ended)?;
    let permit = take_slot(&streams.forwarded_connections, "forwarded connections")?;
    let tasks = ids.iter().map(|id| task_of(id.clone(), &view.state)).collect();
    let forward = Forward { tasks, port, is_dry_run: request.flag_or("dryRun", false) };
    let agent = streams.agents.forward(&instance.agent_id, &forward).await.map_err(|cause| {
        let (name, host) = (short_name(first), &instance.host);
        let message = format!("the agent {host} cannot connect to port {port} of {name}: {cause}");
        ErrorResponse::new(StatusCode::BAD_GATEWAY, message)
    })?;
    Ok(with_task(upgrade.relay_to(agent, SILENCE_TIMEOUT, permit), first))
}

fn with_task(mut response: Response, task: &str) -> Response {
    if let Ok(task) = HeaderValue::from_str(task) {
        response.headers_mut().insert(TASK_HEADER, task);
    }
    response
}

fn container_has_ended() -> ErrorResponse {
    ErrorResponse::new(StatusCode::CONFLICT, "the container has ended")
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
    let port = port(request)?;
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

fn port(request: &ApiRequest) -> Result<u16, ErrorResponse> {
    number(request, "port")?.ok_or_else(|| bad_request("`port` is missing"))
}

fn overrides(request: &ApiRequest) -> Result<Overrides, ErrorResponse> {
    if request.body.len() > MAX_VARIABLES_KIB << 10 {
        return Err(bad_request(format!("the variables are larger than {MAX_VARIABLES_KIB} KiB")));
    }
    let CommandVariables { variables } = if request.body.is_empty() {
        CommandVariables::default()
    } else {
        serde_json::from_slice(&request.body).map_err(|error| ErrorResponse::bad_json(&error))?
    };
    for (name, value) in &variables {
        // The message omits the name, since a mistyped one may contain the value.
        if name.is_empty() || name.contains(['=', '\0']) || value.contains('\0') {
            return Err(bad_request(
                "a variable needs a name without `=`, and must not contain a null byte",
            ));
        }
    }
    // As with Docker, an empty value selects the default.
    let text = |name| request.param(name).filter(|text| !text.is_empty()).map(str::to_owned);
    Ok(Overrides { user: text("user"), variables, workdir: text("workdir") })
}

fn command(request: &ApiRequest, overrides: Overrides) -> Result<Command, ErrorResponse> {
    let arguments: Vec<String> = request.params("command").map(str::to_owned).collect();
    if arguments.first().is_none_or(String::is_empty) {
        return Err(bad_request("`command` is missing; repeat it for each argument"));
    }
    let size = WindowSize {
        rows: number(request, "rows")?.unwrap_or_default(),
        columns: number(request, "columns")?.unwrap_or_default(),
    };
    let terminal = request.param("term").map(|name| Terminal { name: name.to_owned(), size });
    Ok(Command { arguments, terminal, overrides })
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
