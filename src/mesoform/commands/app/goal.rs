//! What a command waits for.

use mesoform_api::apps::AppStatus;
use mesoform_api::apps::Verdict;

#[derive(Debug, Clone)]
pub struct Goal {
    pub app: String,
    /// The version that the change has given the app; `None` if it removes the app.
    pub version: Option<String>,
    /// The change only stops instances, so the health of the others does not matter.
    pub only_stops: bool,
    /// The change has created the app, so there is no version to return to.
    pub is_new: bool,
    /// Otherwise a ready canary ends the wait.
    pub awaits_promotion: bool,
}

impl Goal {
    pub fn running(app: &str, version: &str) -> Self {
        Self {
            app: app.to_owned(),
            version: Some(version.to_owned()),
            only_stops: false,
            is_new: false,
            awaits_promotion: false,
        }
    }

    pub fn removed(app: &str) -> Self {
        Self {
            app: app.to_owned(),
            version: None,
            only_stops: true,
            is_new: false,
            awaits_promotion: false,
        }
    }

    /// Whether another change has replaced this one. `app` is `None` if it has neither a definition nor instances.
    pub fn is_replaced(&self, app: Option<&AppStatus>) -> bool {
        app.and_then(|app| app.version.as_ref()) != self.version.as_ref()
    }

    /// The scheduler's verdict, as far as it concerns this goal.
    pub fn verdict(&self, app: Option<&AppStatus>) -> Verdict {
        let Some(app) = app else { return Verdict::Ready };
        if self.only_stops {
            let is_deployed = app.deployment.is_none() && app.version.is_some();
            return if is_deployed { Verdict::Ready } else { Verdict::Pending };
        }
        match app.verdict.unwrap_or_else(|| Verdict::of(app)) {
            Verdict::CanaryReady if !self.awaits_promotion => Verdict::Ready,
            verdict => verdict,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn stopping_instances_does_not_depend_on_health() {
        let status = |fields| serde_json::from_value::<AppStatus>(fields).unwrap();
        let failing = status(json!({ "version": "v2", "verdict": "failed" }));
        let goal = Goal::running("/web", "v2");
        assert_eq!(goal.verdict(Some(&failing)), Verdict::Failed);
        assert_eq!(Goal { only_stops: true, ..goal }.verdict(Some(&failing)), Verdict::Ready);
        let goal = Goal::removed("/web");
        assert_eq!(goal.verdict(Some(&status(json!({ "version": null })))), Verdict::Pending);
        assert_eq!(goal.verdict(None), Verdict::Ready);
        assert!(goal.is_replaced(Some(&failing)));
    }
}
