use crate::core::{Core, Refusal};
use crate::engine::EngineError;
use crate::leader_lookup::{ApiPort, LeaderLookup, Route};
use crate::response::{redirect_to_leader, text};
use axum::Extension;
use axum::extract::{OriginalUri, State};
use axum::response::Response;
use http::StatusCode;
use mesoform_http::Caller;
use mesoform_identity::Role;
use mesoform_mesos::FrameworkId;
use percent_encoding::percent_decode_str;

/// `POST /master/teardown` of Mesos, with the form `frameworkId=…`: removes a framework, connected
/// or not, and kills its tasks.
pub async fn teardown(
    State(lookup): State<LeaderLookup>,
    OriginalUri(uri): OriginalUri,
    Extension(caller): Extension<Caller>,
    body: String,
) -> Response {
    let engine = match lookup.route() {
        Route::Local(engine) => engine,
        other => return redirect_to_leader(&other, ApiPort::Public, &uri),
    };
    if let Err(message) = caller.require_role_in(&[Role::Operator]) {
        return text(StatusCode::FORBIDDEN, message);
    }
    let Some(id) = framework_id(&body) else {
        let message = "Missing 'frameworkId' query parameter in the request body";
        return text(StatusCode::BAD_REQUEST, message);
    };
    match engine.apply(move |core: &mut Core, now| core.tear_down(&id, now)).await {
        Ok(()) => text(StatusCode::OK, ""),
        Err(EngineError::Refused(Refusal::UnknownFramework)) => {
            text(StatusCode::BAD_REQUEST, "No framework found with specified ID")
        }
        Err(failure) => text(StatusCode::SERVICE_UNAVAILABLE, failure.to_string()),
    }
}

/// Reads the id from a form body. Frameworks may choose their own ids, so an id may contain any
/// characters.
fn framework_id(form: &str) -> Option<FrameworkId> {
    let pairs = form.trim().split('&').filter_map(|pair| pair.split_once('='));
    let mut ids = pairs.filter(|(name, value)| *name == "frameworkId" && !value.is_empty());
    let with_spaces = ids.next()?.1.replace('+', " ");
    let id = percent_decode_str(&with_spaces).decode_utf8().ok()?;
    Some(FrameworkId::new(id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_read_from_form_bodies() {
        let id = |form| framework_id(form).map(|id| id.value);
        assert_eq!(id("frameworkId=a-0001\n").as_deref(), Some("a-0001"));
        assert_eq!(id("x=1&frameworkId=my%2Fown+id%C3%A9").as_deref(), Some("my/own id\u{e9}"));
        assert_eq!(id("frameworkId=%ff"), None);
        assert_eq!(id("frameworkId="), None);
    }
}
