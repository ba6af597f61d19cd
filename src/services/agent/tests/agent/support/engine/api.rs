//! The simulated engine's responses to requests.

use super::output::{logs, write_output};
use super::{Container, Shared, find};
use axum::Json;
use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::response::{IntoResponse as _, Response};
use http::{Method, StatusCode};
use serde_json::{Value, json};

pub(super) async fn handle_request(State(shared): State<Shared>, mut request: Request) -> Response {
    let _ = shared.hangs.subscribe().wait_for(|hangs| !hangs).await;
    if let Some(response) = shared.engine.lock().unwrap().fixed_response {
        return response.into_response();
    }
    let path = request.uri().path().to_owned();
    let parts: Vec<&str> = path.split('/').skip(1).collect();
    if parts[0].starts_with("v1.") {
        let message = "client version is too new. Maximum supported API version is 1.41";
        return (StatusCode::BAD_REQUEST, Json(json!({"message": message}))).into_response();
    }
    let query = request.uri().query().unwrap_or_default().to_owned();
    match (request.method(), &parts[..]) {
        (_, ["_ping"]) => "OK".into_response(),
        (_, ["version"]) => Json(json!({"Version": "20.10", "ApiVersion": "1.41"})).into_response(),
        (_, ["info"]) => Json(json!({"DockerRootDir": "/nowhere"})).into_response(),
        (_, ["events"]) => std::future::pending().await,
        (_, ["networks"]) => Json(json!([{"Name": "bridge"}, {"Name": "backend"}])).into_response(),
        (&Method::POST, ["images", "create"]) => pull(&shared, &request, &query),
        (&Method::DELETE, ["images", name @ ..]) => remove_image(&shared, &name.join("/")),
        (_, ["images", name @ .., "json"]) if !name.is_empty() => image(&shared, &name.join("/")),
        (_, ["containers", "json"]) => list(&shared),
        (_, ["containers", "create"]) => {
            let name =
                query.split('&').find_map(|part| part.strip_prefix("name=")).unwrap().to_owned();
            let body = axum::body::to_bytes(request.into_body(), 1 << 20).await.unwrap();
            create(shared, name, &body).await
        }
        (&Method::DELETE, ["containers", name]) => remove(&shared, name),
        (_, ["containers", name, "attach"]) => {
            let upgrade = hyper::upgrade::on(&mut request);
            add_step(&shared, name, "attach");
            // Read the length of the log before responding, since the container may start right after it.
            let log_offset = find(&shared, name).map_or(0, |container| container.log.len());
            tokio::spawn(write_output(shared.clone(), (*name).to_owned(), log_offset, upgrade));
            let upgraded = Response::builder().status(StatusCode::SWITCHING_PROTOCOLS);
            upgraded
                .header("connection", "Upgrade")
                .header("upgrade", "tcp")
                .body(Body::empty())
                .unwrap()
        }
        (_, ["containers", name, "logs"]) => {
            logs(shared, (*name).to_owned(), query.contains("follow=true"))
        }
        (_, ["containers", name, "start"]) => start(&shared, name),
        (_, ["containers", name, "kill"]) => kill(&shared, name, &query),
        (_, ["containers", name, "json"]) => match find(&shared, name) {
            Some(container) => inspect(&container),
            None => not_found(),
        },
        (_, ["containers", name, "wait"]) => match wait_for_exit(&shared, name).await {
            Some(container) => Json(json!({"StatusCode": container.code})).into_response(),
            None => not_found(),
        },
        other => (StatusCode::NOT_IMPLEMENTED, format!("{other:?}")).into_response(),
    }
}

fn not_found() -> Response {
    (StatusCode::NOT_FOUND, Json(json!({"message": "No such thing"}))).into_response()
}

async fn wait_for_exit(shared: &Shared, name: &str) -> Option<Container> {
    let mut changes = shared.changes.subscribe();
    loop {
        let container = find(shared, name)?;
        if !container.running {
            return Some(container);
        }
        changes.changed().await.unwrap();
    }
}

fn image(shared: &Shared, name: &str) -> Response {
    let found = shared.engine.lock().unwrap().find_image(name);
    let Some((id, names)) = found else { return not_found() };
    let config = json!({"ExposedPorts": {"8080/tcp": {}}});
    Json(json!({"Id": id, "RepoTags": names, "Config": config})).into_response()
}

/// Removes a tag, and the image if this was its only tag. As in Docker, an image with one tag can also be removed by
/// its id.
fn remove_image(shared: &Shared, name_or_id: &str) -> Response {
    let mut engine = shared.engine.lock().unwrap();
    let Some((id, mut names)) = engine.find_image(name_or_id) else { return not_found() };
    let is_name = names.remove(name_or_id);
    if !is_name && names.len() > 1 {
        let message = "the image has several names";
        return (StatusCode::CONFLICT, Json(json!({"message": message}))).into_response();
    }
    if is_name && !names.is_empty() {
        engine.images.insert(id, names);
    } else {
        engine.images.remove(&id);
    }
    Json(json!([])).into_response()
}

fn pull(shared: &Shared, request: &Request, query: &str) -> Response {
    let mut engine = shared.engine.lock().unwrap();
    let value = |key: &str| query.split('&').find_map(|part| part.strip_prefix(key)).unwrap();
    let name = value("fromImage=").replace("%2F", "/").replace("%3A", ":");
    let header = request.headers().get("x-registry-auth");
    engine.credentials = header.map(|value| value.to_str().unwrap().to_owned());
    let lines: String = engine.pull.iter().map(|line| format!("{line}\n")).collect();
    if !lines.contains("errorDetail") {
        let name = format!("{name}:{}", value("tag="));
        engine.tag_image(&format!("id-of-{name}"), &name);
    }
    lines.into_response()
}

fn list(shared: &Shared) -> Response {
    let engine = shared.engine.lock().unwrap();
    let list = engine.containers.iter().map(|(name, container)| {
        let image = container.request["Image"].as_str().unwrap_or_default();
        json!({"Id": name, "Labels": container.request["Labels"], "ImageID": format!("id-of-{image}")})
    });
    Json(list.collect::<Vec<Value>>()).into_response()
}

/// Finishes creating the container even if the client disconnects.
async fn create(shared: Shared, name: String, body: &Bytes) -> Response {
    let request = serde_json::from_slice(body).unwrap();
    {
        let mut engine = shared.engine.lock().unwrap();
        engine.create_requests += 1;
        if engine.containers.contains_key(&name) || !engine.creating.insert(name.clone()) {
            return (StatusCode::CONFLICT, Json(json!({"message": "in use"}))).into_response();
        }
    }
    let complete = async move {
        let _ = shared.is_creation_blocked.subscribe().wait_for(|is_blocked| !is_blocked).await;
        let mut engine = shared.engine.lock().unwrap();
        engine.creating.remove(&name);
        let container = Container { request, steps: vec!["create"], ..Default::default() };
        engine.containers.insert(name.clone(), container);
        (StatusCode::CREATED, Json(json!({"Id": name, "Warnings": []}))).into_response()
    };
    tokio::spawn(complete).await.unwrap()
}

fn remove(shared: &Shared, name: &str) -> Response {
    let mut engine = shared.engine.lock().unwrap();
    let Some(Container { request, .. }) = engine.containers.remove(name) else {
        return not_found();
    };
    if std::mem::take(&mut engine.repeats_creation) {
        let container = Container { request, steps: vec!["create"], ..Default::default() };
        engine.containers.insert(name.to_owned(), container);
    }
    shared.changes.send_modify(|n| *n += 1);
    StatusCode::NO_CONTENT.into_response()
}

fn add_step(shared: &Shared, name: &str, step: &'static str) {
    if let Some(container) = shared.engine.lock().unwrap().containers.get_mut(name) {
        container.steps.push(step);
    }
}

fn start(shared: &Shared, name: &str) -> Response {
    let mut engine = shared.engine.lock().unwrap();
    let (init_missing, output) = (engine.init_missing, engine.output.clone());
    let Some(container) = engine.containers.get_mut(name) else { return not_found() };
    if init_missing && container.request["HostConfig"]["Init"] == true {
        let message = "exec: \"docker-init\": executable file not found in $PATH";
        return (StatusCode::INTERNAL_SERVER_ERROR, Json(json!({"message": message})))
            .into_response();
    }
    (container.running, container.started) = (true, true);
    container.steps.push("start");
    let entries =
        output.into_iter().map(|(kind, text)| (kind, jiff::Timestamp::now(), text.to_owned()));
    container.log.extend(entries);
    shared.changes.send_modify(|n| *n += 1);
    StatusCode::NO_CONTENT.into_response()
}

fn kill(shared: &Shared, name: &str, query: &str) -> Response {
    let mut engine = shared.engine.lock().unwrap();
    let ignores_signals = engine.ignores_signals;
    let Some(container) = engine.containers.get_mut(name) else { return not_found() };
    let signal = query.strip_prefix("signal=").unwrap().to_owned();
    if signal == "SIGKILL" || !ignores_signals {
        container.running = false;
        // The exit code is 128 + the signal number. All signals but SIGKILL count as SIGQUIT.
        container.code = if signal == "SIGKILL" { 137 } else { 131 };
    }
    container.signals.push(signal);
    shared.changes.send_modify(|n| *n += 1);
    StatusCode::NO_CONTENT.into_response()
}

fn inspect(container: &Container) -> Response {
    let status = match (container.running, container.started) {
        (true, _) => "running",
        (false, true) => "exited",
        (false, false) => "created",
    };
    Json(json!({
        "State": {
            "Status": status,
            "Running": container.running, "Pid": 4242, "ExitCode": container.code,
            "OOMKilled": container.out_of_memory,
        },
        "Config": {"StopSignal": "SIGQUIT"},
        "NetworkSettings": {"Networks": {"bridge": {"IPAddress": "172.17.0.9"}}},
    }))
    .into_response()
}
