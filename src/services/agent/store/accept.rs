use super::{AgentState, Store};
use crate::AgentError;
use crate::disk::DiskError;
use mesoform_mesos::agent_protocol::{FencingToken, QuorumId};
use mesoform_settings::{AcceptedQuorum, load};
use std::fs;

impl Store {
    /// If the operator has written `accept-quorum.yml`, the agent accepts messages from the masters
    /// of the quorum (the key-value store) that the file names. Stores the id of that quorum, and
    /// deletes the file.
    pub fn apply_accepted_quorum(&self, mut state: AgentState) -> Result<AgentState, AgentError> {
        let path = self.paths.accepted_quorum();
        if !path.exists() {
            return Ok(state);
        }
        let quorum: QuorumId = load::<AcceptedQuorum>(&path)?
            .quorum
            .parse()
            .map_err(|cause| AgentError::InvalidAcceptedQuorum { path: path.clone(), cause })?;
        let before = state.newest_leader().map(tracing::field::display);
        tracing::warn!(before, %quorum, "the operator has accepted another quorum");
        // Every master elected through this quorum has a fencing token with a revision above 0.
        state.set_newest_leader(FencingToken::new(quorum, 0));
        self.save(&state)?;
        fs::remove_file(&path).map_err(DiskError::io("removed", &path))?;
        Ok(state)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn store() -> (tempfile::TempDir, Store) {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(dir.path().join("work"), dir.path().join("run")).unwrap();
        (dir, store)
    }

    #[test]
    fn an_accepted_quorum_is_applied_once() {
        let (_dir, store) = store();
        let mut state = AgentState::default();
        state.set_newest_leader(FencingToken::new(QuorumId(7), 100));
        assert_eq!(store.apply_accepted_quorum(state.clone()).unwrap(), state);
        let acceptance = AcceptedQuorum { format: 1, quorum: "12e4".into() };
        let yaml = mesoform_settings::to_yaml(&acceptance).unwrap();
        fs::write(store.paths.accepted_quorum(), yaml).unwrap();
        let accepted = store.apply_accepted_quorum(state).unwrap();
        assert_eq!(accepted.newest_leader(), Some(FencingToken::new(QuorumId(0x12e4), 0)));
        assert_eq!(store.agent_state().unwrap(), accepted);
        assert_eq!(store.apply_accepted_quorum(accepted.clone()).unwrap(), accepted);
        assert!(!store.paths.accepted_quorum().exists());
    }

    #[test]
    fn invalid_quorum_ids_are_refused() {
        let (_dir, store) = store();
        fs::write(store.paths.accepted_quorum(), "format: 1\nquorum: other\n").unwrap();
        let error = store.apply_accepted_quorum(AgentState::default()).unwrap_err().to_string();
        assert!(error.contains("accept-quorum.yml: `other` is not a quorum id"), "{error}");
    }

    #[test]
    fn a_file_from_before_quorums_had_ids_is_read() {
        let (_dir, store) = store();
        let old = r#"{"format":1,"agent_id":{"value":"a"},"seen_leadership":7}"#;
        fs::write(store.paths.agent_state(), old).unwrap();
        let mut state = store.agent_state().unwrap();
        assert_eq!(state.newest_leader(), None);
        state.set_newest_leader(FencingToken::new(QuorumId(8), 9));
        store.save(&state).unwrap();
        let new = fs::read_to_string(store.paths.agent_state()).unwrap();
        assert!(new.contains(r#""format":2"#) && new.contains(r#""seen_quorum":"8""#), "{new}");
    }
}
