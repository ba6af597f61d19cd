use super::RunError;
use crate::session::Session;
use crate::{HostSpec, RunEvent, RunObserver, Service};
use mesoform_artifact::Artifact;
use mesoform_plan::{Change, ChangeKind, Event, Facts, HostState, Plan, ResourceKind};
use mesoform_transport::{Connection, VERSIONS_DIR};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The state of one host during a run.
pub(crate) struct HostRun {
    pub spec: HostSpec,
    pub connection: Option<Arc<Connection>>,
    pub session: Option<Session>,
    pub facts: Facts,
    pub observed: HostState,
    pub plan: Option<Plan>,
    pub artifact: Option<Artifact>,
    /// Differences between the plan and the host.
    pub changes: Vec<Change>,
    /// This machine's time when `facts` and `observed` were read. The Unix epoch if they have not been
    /// read for the current plan.
    pub observed_at: jiff::Timestamp,
    /// Set if the host has failed. The rest of the run skips the host.
    pub failure: Option<RunError>,
    /// Whether the host takes part in a membership change of the key-value store.
    pub in_membership_change: bool,
    /// Services to remove from the host.
    pub services_to_remove: BTreeSet<Service>,
    /// Whether plans are applied and units started on this host at present. False while other hosts have their turn.
    pub in_batch: bool,
    /// The units that this run has tried to start or restart.
    pub attempted_units: BTreeSet<String>,
    /// Those that became ready.
    pub started_units: BTreeSet<String>,
    /// For playbooks: the user who logs in cannot become root.
    pub is_unprivileged: bool,
    /// The folder on the host that has the binary's version.
    pub versions_dir: String,
}

impl HostRun {
    pub fn new(spec: HostSpec) -> Self {
        Self {
            spec,
            connection: None,
            session: None,
            facts: Facts::default(),
            observed: HostState::default(),
            plan: None,
            artifact: None,
            changes: Vec::new(),
            observed_at: jiff::Timestamp::UNIX_EPOCH,
            failure: None,
            in_membership_change: false,
            services_to_remove: BTreeSet::new(),
            in_batch: true,
            attempted_units: BTreeSet::new(),
            started_units: BTreeSet::new(),
            is_unprivileged: false,
            versions_dir: VERSIONS_DIR.to_owned(),
        }
    }

    /// Whether the host needs any changes.
    pub fn needs_changes(&self) -> bool {
        !self.changes.is_empty() || self.in_membership_change || !self.services_to_remove.is_empty()
    }

    /// Whether the run restarts a unit that worked before, so that the host has a state to go back to.
    pub fn is_upgraded(&self) -> bool {
        let was_active =
            |unit: &str| self.observed.units.get(unit).is_some_and(|unit| unit.active == "active");
        self.facts.cluster.is_some()
            && self
                .changes
                .iter()
                .any(|change| change.kind == ChangeKind::Restart && was_active(&change.subject))
    }

    /// Whether the host needs a new certificate.
    pub fn needs_signature(&self) -> bool {
        let is_new =
            |change: &Change| matches!(change.kind, ChangeKind::Create | ChangeKind::Renew);
        self.changes
            .iter()
            .any(|change| change.resource == ResourceKind::Certificate && is_new(change))
    }

    /// Whether the host's state was read after its plan was created.
    pub fn is_observed(&self) -> bool {
        self.observed_at > jiff::Timestamp::UNIX_EPOCH
    }

    /// Sets the binary. If it replaces another one, discards the plan, which refers to the old
    /// binary. Without a plan, the state has to be read again, since the query depends on the plan.
    pub fn change_binary(&mut self, artifact: Artifact) {
        if self.artifact.replace(artifact).is_some() {
            self.plan = None;
        }
        if self.plan.is_none() {
            self.observed_at = jiff::Timestamp::UNIX_EPOCH;
        }
    }

    /// Records the error and reports it. The run then ignores this host.
    pub fn fail(&mut self, error: RunError, observer: &dyn RunObserver) {
        let error = error.without_host(&self.spec.name);
        let (host, message) = (self.spec.name.clone(), error.to_string());
        observer.on_event(RunEvent::Failure { host, message });
        self.failure = Some(error);
    }

    pub fn connection(&self) -> Result<&Connection, RunError> {
        self.connection
            .as_deref()
            .ok_or_else(|| RunError::Unreachable("there is no connection to this host".into()))
    }

    pub fn session(&mut self) -> Result<&mut Session, RunError> {
        self.session
            .as_mut()
            .ok_or_else(|| RunError::Failed("there is no session with this host".into()))
    }

    /// The content of a file, if the inspection has read it.
    pub fn text_of(&self, path: &std::path::Path) -> Option<&str> {
        self.observed.paths.get(path)?.text.as_deref()
    }
}

/// Forwards the events of a host to the observer. Adds `diffs` to the changes: the diffs of files,
/// by the index of their step in the plan.
pub(crate) fn event_reporter(
    host: &str,
    observer: &Arc<dyn RunObserver>,
    diffs: BTreeMap<usize, String>,
) -> impl Fn(&Event) + Send + Sync + use<> {
    let (host, observer) = (host.to_owned(), Arc::clone(observer));
    move |event| {
        let host = host.clone();
        observer.on_event(match event {
            // The record of the settings describes the changes, and is none of them.
            Event::ChangeDone { change } if change.subject == crate::applied::FILE => return,
            Event::ChangeStarted { change } => RunEvent::Host { host, text: change.to_string() },
            Event::ChangeDone { change } => {
                // The same step may also create parent folders, which have no diff.
                let planned_diff =
                    diffs.get(&change.step).filter(|_| change.resource == ResourceKind::File);
                let diff = planned_diff.cloned().or_else(|| change.unified_diff());
                RunEvent::Change { host, change: change.to_string(), diff }
            }
            Event::Progress { text } => RunEvent::Host { host, text: text.clone() },
            Event::Unit { unit, active, status } => {
                RunEvent::Host { host, text: format!("{unit}: {active} {status}") }
            }
            Event::Note { text } => RunEvent::Notice { message: format!("{host}: {text}") },
            // The number of changes in a document is not known in advance.
            Event::RunStarted { changes: 0, .. } => {
                RunEvent::Host { host, text: "applying the document".to_owned() }
            }
            Event::RunStarted { changes, .. } => {
                RunEvent::Host { host, text: format!("{changes} changes to make") }
            }
            Event::RunEnded { .. } => return,
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_inventory::{ExtraVars, Inventory};
    use mesoform_plan::FORMAT;

    async fn artifact(arch: &str) -> Artifact {
        // Any file can stand for the binary.
        let file = std::env::current_dir().unwrap().join("Cargo.toml");
        let binary = mesoform_transport::Artifact::load(&file).await.unwrap();
        Artifact { arch: arch.into(), binary }
    }

    fn host() -> HostRun {
        let inventory = Inventory::load("h1,", &ExtraVars::default()).unwrap();
        let mut host = HostRun::new(crate::resolve(&inventory).unwrap().hosts.remove(0));
        let (cluster, steps) = ("c".into(), Vec::new());
        host.plan = Some(Plan { format: FORMAT, cluster, host: "h1".into(), steps });
        host.observed_at = jiff::Timestamp::now();
        host
    }

    #[tokio::test]
    async fn replacing_the_binary_discards_the_plan() {
        let mut host = host();
        host.change_binary(artifact("x86_64").await);
        assert!(
            host.plan.is_some() && host.is_observed(),
            "a plan without a binary, such as one for a removal, is kept"
        );
        host.change_binary(artifact("aarch64").await);
        assert!(host.plan.is_none() && !host.is_observed(), "the plan refers to the old binary");
    }

    #[test]
    fn failure_is_reported_once() {
        #[derive(Default)]
        struct RecordedEvents(std::sync::Mutex<Vec<String>>);
        impl RunObserver for RecordedEvents {
            fn on_event(&self, event: RunEvent) {
                self.0.lock().unwrap().push(format!("{event:?}"));
            }
        }
        let (mut host, observer) = (host(), RecordedEvents::default());
        host.fail(RunError::Unreachable("h1: does not answer".into()), &observer);
        assert_eq!(host.failure, Some(RunError::Unreachable("does not answer".into())));
        assert_eq!(
            observer.0.into_inner().unwrap(),
            [r#"Failure { host: "h1", message: "does not answer" }"#]
        );
    }
}
