//! `/mesoform/scaling/APP`: the state and history of an app's autoscaling, and its pause.
//! `/mesoform/demand/APP`: pushed numbers.

use super::reply::{self, ErrorResponse, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::{Command, Measurement, Sample, View};
use crate::model::{AppDefinition, AppId, Metric, ScalingDecision, ScalingPolicy};
use axum::Json;
use axum::response::IntoResponse;
use http::{Method, StatusCode};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

const SCALING_METHODS: &str = "GET, HEAD, PATCH, OPTIONS";
const DEMAND_METHODS: &str = "PUT, POST, OPTIONS";

/// The labels of an app, and what the autoscaler does at the moment.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Scaling {
    /// `None`: the app has only a priority.
    metric: Option<&'static str>,
    min: u32,
    max: Option<u32>,
    target: Option<f64>,
    unit: &'static str,
    priority: i32,
    preemptible: bool,
    paused: bool,
    demand: Option<f64>,
    /// Why the demand is unknown or incomplete, which keeps instances from stopping.
    problem: Option<String>,
    /// The time until instances stop, if the demand stays as it is.
    falls_in_seconds: Option<u64>,
}

#[derive(Serialize)]
struct Details<'a> {
    id: &'a AppId,
    instances: usize,
    #[serde(flatten)]
    scaling: Scaling,
    decisions: &'a [ScalingDecision],
    samples: &'a VecDeque<Sample>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Pause {
    paused: bool,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Pushed {
    Number(f64),
    Object { value: f64 },
}

impl Scaling {
    /// `None` if the app has no such labels.
    pub fn of(view: &View, app: &AppDefinition) -> Option<Self> {
        let policy = Some(ScalingPolicy::of(app)).filter(|it| *it != ScalingPolicy::default())?;
        let paused = view.state.is_scaling_paused(&app.id);
        let rule = policy.autoscaling.as_ref().filter(|_| !policy.fills());
        let controller = view.scaled.get(&app.id).map(|scaled| &scaled.controller).zip(rule);
        let now = view.monotonic_time();
        let measurement = controller.map(|(it, rule)| it.measurement(&rule.metric, now));
        let fall = controller.and_then(|(it, rule)| it.time_to_fall(rule, app.instances, now));
        Some(Self {
            metric: policy.metric().map(Metric::name),
            min: policy.min,
            max: policy.autoscaling.as_ref().map(|rule| rule.max),
            target: rule.map(|rule| rule.target),
            unit: policy.metric().map_or("", Metric::unit).trim(),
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

    /// Whether an app without instances starts by itself.
    pub fn is_automatic(&self) -> bool {
        self.metric.is_some() && !self.paused
    }
}

pub async fn serve(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let app = app_id(path)?;
    match request.method {
        Method::GET | Method::HEAD => {}
        Method::PATCH => {
            let Pause { paused } = serde_json::from_slice(&request.body)
                .map_err(|error| ErrorResponse::bad_json(&error))?;
            handle.execute(request, Command::PauseAutoscaling { app: app.clone(), paused }).await?;
        }
        Method::OPTIONS => return Ok(reply::options(SCALING_METHODS)),
        _ => return Err(ErrorResponse::method_not_allowed(SCALING_METHODS)),
    }
    show(&handle.view(), &app)
}

pub async fn push(handle: &LeaderHandle, request: &ApiRequest, path: &[&str]) -> HandlerResult {
    let app = app_id(path)?;
    match request.method {
        Method::PUT | Method::POST => {}
        Method::OPTIONS => return Ok(reply::options(DEMAND_METHODS)),
        _ => return Err(ErrorResponse::method_not_allowed(DEMAND_METHODS)),
    }
    let value = match serde_json::from_slice(&request.body) {
        Ok(Pushed::Number(value) | Pushed::Object { value }) if value >= 0.0 => value,
        _ => {
            let message = r#"the body must be a number of at least 0, such as 42 or {"value": 42}"#;
            return Err(ErrorResponse::new(StatusCode::BAD_REQUEST, message));
        }
    };
    handle.execute(request, Command::PushDemand { app: app.clone(), value }).await?;
    let view = handle.view();
    let instances = view.state.apps.get(&app).map(|app| app.instances);
    let paused = view.state.is_scaling_paused(&app);
    Ok(reply::ok(serde_json::json!({ "instances": instances, "paused": paused })))
}

fn show(view: &View, id: &AppId) -> HandlerResult {
    let app = view.state.apps.get(id).ok_or_else(|| ErrorResponse::no_such_app(id))?;
    let scaling = Scaling::of(view, app).ok_or_else(|| {
        ErrorResponse::not_found(format!("{id} has no labels for autoscaling or priorities"))
    })?;
    let decisions = view.state.scaling.get(id).map(|record| record.decisions.as_slice());
    let samples = view.scaled.get(id).map(|scaled| scaled.samples.clone()).unwrap_or_default();
    let instances = view.state.expected_instances(app);
    let decisions = decisions.unwrap_or_default();
    Ok(Json(Details { id, instances, scaling, decisions, samples: &samples }).into_response())
}
