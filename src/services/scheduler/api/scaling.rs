//! `/mesoform/scaling/APP`: the state and history of an app's autoscaling, and its pause.
//! `/mesoform/demand/APP`: pushed numbers.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::{Command, Measurement, View};
use crate::model::{AppDefinition, Metric, ScalingPolicy};
use http::StatusCode;
use mesoform_api::routes::{PutDemand, ShowScaling};
use mesoform_api::scaling::{Demand, DemandResult, Pause, Scaling, ScalingDetails};

/// `None` if the app has no such labels.
pub fn of(view: &View, app: &AppDefinition) -> Option<Scaling> {
    let policy = Some(ScalingPolicy::of(app)).filter(|it| *it != ScalingPolicy::default())?;
    let paused = view.state.is_scaling_paused(&app.id);
    let rule = policy.autoscaling.as_ref().filter(|_| !policy.fills());
    let controller = view.scaled.get(&app.id).map(|scaled| &scaled.controller).zip(rule);
    let now = view.monotonic_time();
    let measurement = controller.map(|(it, rule)| it.measurement(&rule.metric, now));
    let fall = controller.and_then(|(it, rule)| it.time_to_fall(rule, app.instances, now));
    Some(Scaling {
        metric: policy.metric().map(|metric| metric.name().to_owned()),
        min: policy.min,
        max: policy.autoscaling.as_ref().map(|rule| rule.max),
        target: rule.map(|rule| rule.target),
        unit: policy.metric().map_or("", Metric::unit).trim().to_owned(),
        priority: policy.priority,
        preemptible: policy.is_preemptible,
        paused,
        demand: measurement.as_ref().and_then(Measurement::value),
        problem: match measurement {
            Some(Measurement::AtLeast(_, cause) | Measurement::Failed(cause)) => Some(cause),
            Some(Measurement::Complete(_)) | None => None,
        },
        falls_in_seconds: fall.map(|time| time.as_secs() + 1),
    })
}

pub async fn pause(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let app = app_id(path)?;
    let Pause { paused } =
        serde_json::from_slice(&request.body).map_err(|it| ErrorResponse::bad_json(&it))?;
    handle.execute(request, Command::PauseAutoscaling { app, paused }).await?;
    show(handle, path)
}

pub async fn push(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let app = app_id(path)?;
    let value = match serde_json::from_slice(&request.body) {
        Ok(Demand::Number(value) | Demand::Object { value }) if value >= 0.0 => value,
        _ => {
            let message = r#"the body must be a number of at least 0, such as 42 or {"value": 42}"#;
            return Err(ErrorResponse::new(StatusCode::BAD_REQUEST, message));
        }
    };
    handle.execute(request, Command::PushDemand { app: app.clone(), value }).await?;
    let view = handle.view();
    let instances = view.state.apps.get(&app).map(|app| app.instances);
    let paused = view.state.is_scaling_paused(&app);
    Ok(reply::answer(PutDemand, DemandResult { instances, paused }))
}

pub fn show(handle: &LeaderHandle, path: &[&str]) -> HandlerResult {
    let (view, id) = (&handle.view(), &app_id(path)?);
    let app = view.state.apps.get(id).ok_or_else(|| ErrorResponse::no_such_app(id))?;
    let scaling = of(view, app).ok_or_else(|| {
        ErrorResponse::not_found(format!("{id} has no labels for autoscaling or priorities"))
    })?;
    let samples = view.scaled.get(id).into_iter().flat_map(|scaled| scaled.samples.iter());
    let details = ScalingDetails {
        id: id.to_string(),
        instances: view.state.expected_instances(app),
        scaling,
        decisions: view.state.scaling.get(id).map(|it| it.decisions.clone()).unwrap_or_default(),
        samples: samples.copied().collect(),
    };
    Ok(reply::answer(ShowScaling, details))
}
