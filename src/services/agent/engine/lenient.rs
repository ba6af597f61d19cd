//! Reads responses with values that Docker's API does not define. bollard rejects such a response
//! as a whole, for example if Podman reports the health or the state `stopped`. These functions
//! keep only the fields that the agent needs.

use bollard::errors::Error;
use bollard::models::{ContainerInspectResponse, ContainerSummary};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

type Response<T> = Result<T, Error>;

pub fn container(
    response: Response<ContainerInspectResponse>,
) -> Response<ContainerInspectResponse> {
    read_again(response, |container| {
        let state = &container["State"];
        // Podman reports a container that still handles its stop signal as not running.
        let is_running = state["Running"].as_bool()? || state["Status"] == "stopping";
        Some(json!({
            "State": {
                "Status": (state["Status"] == "created").then_some("created"),
                "Running": is_running,
                "Pid": state["Pid"],
                "ExitCode": state["ExitCode"],
                "OOMKilled": state["OOMKilled"],
            },
            "Config": { "StopSignal": container["Config"]["StopSignal"].as_str() },
            "NetworkSettings": { "Networks": container["NetworkSettings"]["Networks"] },
        }))
    })
}

pub fn list(response: Response<Vec<ContainerSummary>>) -> Response<Vec<ContainerSummary>> {
    let reduce =
        |c: &Value| json!({ "Id": c["Id"], "ImageID": c["ImageID"], "Labels": c["Labels"] });
    read_again(response, |list| Some(list.as_array()?.iter().map(reduce).collect()))
}

fn read_again<T: DeserializeOwned>(
    response: Response<T>,
    reduce: impl FnOnce(&Value) -> Option<Value>,
) -> Response<T> {
    let Err(Error::JsonDataError { contents, .. }) = &response else { return response };
    let reduced = serde_json::from_str::<Value>(contents).ok().and_then(|value| reduce(&value));
    reduced.and_then(|value| serde_json::from_value(value).ok()).map_or(response, Ok)
}
