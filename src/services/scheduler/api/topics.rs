//! `/mesoform/changes/scheduler`: the scheduler's part of the gateway's feed of changes.

use super::reply::{ErrorResponse, HandlerResult, READ_METHODS};
use super::request::ApiRequest;
use super::role::LeaderHandle;
use crate::core::View;
use mesoform_api::cluster::Topic;
use mesoform_gateway::report_changes;
use std::sync::Arc;
use tokio_stream::wrappers::WatchStream;

/// Reports changes until this scheduler loses the leadership.
pub fn serve(handle: &LeaderHandle, request: &ApiRequest) -> HandlerResult {
    if !request.is_read() {
        return Err(ErrorResponse::method_not_allowed(READ_METHODS));
    }
    Ok(report_changes(WatchStream::new(handle.view.clone()), Topic::OF_SCHEDULER, differs))
}

fn differs(topic: Topic, one: &Arc<View>, other: &Arc<View>) -> bool {
    match topic {
        Topic::Apps => !one.shares_apps_with(other),
        Topic::Deployments => {
            !one.state.deployments().is_clone_of(other.state.deployments())
                || one.unfinished != other.unfinished
        }
        Topic::Agents => !one.state.drained.is_clone_of(&other.state.drained),
        Topic::Jobs => {
            let (one, other) = (&one.state, &other.state);
            !one.jobs.is_clone_of(&other.jobs)
                || !one.runs.is_empty() && !one.instances.is_clone_of(&other.instances)
        }
        _ => false,
    }
}
