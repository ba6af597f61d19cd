use super::reply;
use super::role::Role;
use super::server::ApiServer;
use axum::response::Response;
use serde_json::json;

/// The version of Marathon that has this API. Some clients check it.
const API_VERSION: &str = "1.10.0";

/// `GET /v2/info`.
pub fn show(api: &ApiServer) -> Response {
    let role = api.role();
    let (elected, view) = match &role {
        Role::Leading(handle) => (true, Some(handle.view())),
        _ => (false, None),
    };
    let framework_id = view.as_ref().and_then(|v| v.state.framework_id.clone());
    let port =
        api.own_candidate.http.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    let secure = api.scheme() == "https";
    let master = api.masters.borrow().leader.clone();
    let master_url = master.map(|master| format!("{}://{}/", api.scheme(), master.address));
    reply::ok(json!({
        "name": "marathon",
        "version": API_VERSION,
        "buildref": concat!("mesoform-", env!("CARGO_PKG_VERSION")),
        "elected": elected,
        "leader": api.leader().map(|leader| leader.http),
        "frameworkId": framework_id,
        "marathon_config": {
            "framework_name": "marathon",
            "hostname": api.own_candidate.host,
            "ha": true,
            "checkpoint": true,
            "executor": "//cmd",
            "failover_timeout": api.failover_timeout,
            "features": [],
            "mesos_role": "*",
            "local_port_min": 10000,
            "local_port_max": 20000,
            "master": view.and_then(|v| v.master.clone()),
            "mesos_leader_ui_url": master_url,
        },
        "zookeeper_config": {},
        "http_config": {
            "http_port": port.filter(|_| !secure),
            "https_port": port.filter(|_| secure),
        },
    }))
}
