//! The agents that have joined with the lasting token, and which names a new machine may take. No IO.

use jiff::{SignedDuration, Timestamp};
use mesoform_api::agents::JoinedAgent;
use mesoform_identity::LastingRefusal;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// How long a machine may need from its join to the start of its agent. It may have to install an engine.
const SETUP_TIME: SignedDuration = SignedDuration::from_mins(10);
/// A machine at the same address has replaced the other one. The wait only keeps one machine from collecting many names.
const ADDRESS_PAUSE: SignedDuration = SignedDuration::from_mins(1);
/// How long commands still look for the host of a lost agent.
const KEEP_AFTER_LOSS: SignedDuration = SignedDuration::from_hours(24);
/// All members must fit into one value of the quorum.
const MAX_MEMBERS: usize = 1000;

/// By host name. Its JSON is a stored format.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Members(BTreeMap<String, Member>);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Member {
    pub address: IpAddr,
    /// A hash of the public keys in its certificates.
    pub keys: String,
    pub host_key: Option<String>,
    pub joined_at: Timestamp,
    pub is_in_inventory: bool,
}

/// What the leading master and the leading scheduler know, by host names in lower case.
#[derive(Debug, Default)]
pub struct AgentFacts {
    /// The agents that have not timed out.
    pub alive: BTreeSet<String>,
    /// With `host:port` of their APIs. Without the drained agents, whose machines may be deleted at any moment.
    pub connected: BTreeMap<String, Option<String>>,
    pub lost_at: BTreeMap<String, Timestamp>,
    pub with_volumes: BTreeSet<String>,
}

impl Members {
    /// Records `new` as the host `name`. Returns false if that machine only repeats its request.
    ///
    /// # Errors
    /// The name or the address belongs to an agent that is alive, or the name to one with volumes.
    pub fn admit(
        &mut self,
        name: &str,
        new: Member,
        facts: &AgentFacts,
    ) -> Result<bool, LastingRefusal> {
        let (name, now) = (name.to_ascii_lowercase(), new.joined_at);
        if self.0.get(&name).is_some_and(|old| old.keys == new.keys && old.address == new.address) {
            return Ok(false);
        }
        if facts.alive.contains(&name) {
            return Err(LastingRefusal::Alive(name));
        }
        if facts.with_volumes.contains(&name) {
            return Err(LastingRefusal::HoldsVolumes(name));
        }
        // Two machines cannot have one address, so the same name at the same address is a replacement.
        let rivals =
            self.0.iter().filter(|(other, old)| (**other == name) != (old.address == new.address));
        for (other, old) in rivals {
            let was_lost = facts.lost_at.get(other).is_some_and(|lost| *lost > old.joined_at);
            let wait = if old.address == new.address { ADDRESS_PAUSE } else { SETUP_TIME };
            if facts.alive.contains(other) {
                return Err(LastingRefusal::Alive(other.clone()));
            }
            if !was_lost && now.duration_since(old.joined_at) < wait {
                let (host, minutes) = (other.clone(), wait.as_mins());
                return Err(LastingRefusal::JustJoined { host, minutes });
            }
        }
        self.0.retain(|other, old| {
            old.address != new.address && !is_forgotten(other, old, facts, now)
        });
        if self.0.len() >= MAX_MEMBERS {
            return Err(LastingRefusal::TooManyAgents);
        }
        self.0.insert(name, new);
        Ok(true)
    }

    /// Records an agent that a restored backup lacks. Returns false if it or its successor is known.
    pub fn add_if_newer(&mut self, agent: &JoinedAgent) -> bool {
        let (name, joined_at) = (agent.host.to_ascii_lowercase(), agent.joined_at.into());
        let is_rival =
            |other: &String, old: &Member| *other == name || old.address == agent.address;
        let is_known =
            self.0.iter().any(|(other, old)| is_rival(other, old) && old.joined_at >= joined_at);
        if is_known || self.0.len() >= MAX_MEMBERS {
            return false;
        }
        self.0.retain(|other, old| !is_rival(other, old));
        let (address, keys, host_key) = (agent.address, String::new(), agent.host_key.clone());
        self.0.insert(name, Member { address, keys, host_key, joined_at, is_in_inventory: false });
        true
    }

    pub fn forget(&mut self, name: &str) -> bool {
        self.0.remove(&name.to_ascii_lowercase()).is_some()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn unlisted(&self, facts: &AgentFacts, now: Timestamp) -> Vec<JoinedAgent> {
        let current = self.0.iter().filter(|(name, member)| {
            !member.is_in_inventory && !is_forgotten(name, member, facts, now)
        });
        let describe = |(name, member): (&String, &Member)| JoinedAgent {
            host: name.clone(),
            address: member.address,
            host_key: member.host_key.clone(),
            joined_at: member.joined_at.into(),
            is_expected: facts.connected.contains_key(name) || facts.with_volumes.contains(name),
        };
        current.map(describe).collect()
    }
}

fn is_forgotten(name: &str, member: &Member, facts: &AgentFacts, now: Timestamp) -> bool {
    let last_seen =
        facts.lost_at.get(name).map_or(member.joined_at, |lost| member.joined_at.max(*lost));
    !facts.alive.contains(name)
        && !facts.with_volumes.contains(name)
        && now.duration_since(last_seen) > KEEP_AFTER_LOSS
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minute: i64) -> Timestamp {
        Timestamp::from_second(minute * 60).unwrap()
    }

    fn machine(number: u8, keys: &str, minute: i64) -> Member {
        let (address, keys) = (IpAddr::from([10, 0, 0, number]), keys.to_owned());
        Member { address, keys, host_key: None, joined_at: at(minute), is_in_inventory: false }
    }

    /// a1 has joined at minute 0 from the address 1, with the keys `old`.
    fn members() -> Members {
        Members([("a1".to_owned(), machine(1, "old", 0))].into())
    }

    fn admit(name: &str, new: Member, facts: &AgentFacts) -> String {
        format!("{:?}", members().admit(name, new, facts))
    }

    fn lost(minute: i64) -> AgentFacts {
        AgentFacts { lost_at: [("a1".to_owned(), at(minute))].into(), ..AgentFacts::default() }
    }

    #[test]
    fn neither_the_name_nor_the_address_of_a_live_agent_is_given() {
        let alive = AgentFacts { alive: ["a1".to_owned()].into(), ..AgentFacts::default() };
        for (name, number) in [("a1", 1), ("A1", 2), ("a2", 1)] {
            assert_eq!(admit(name, machine(number, "new", 999), &alive), r#"Err(Alive("a1"))"#);
        }
        assert_eq!(admit("a1", machine(1, "old", 1), &alive), "Ok(false)");
        assert_eq!(admit("a2", machine(2, "new", 1), &alive), "Ok(true)");
    }

    #[test]
    fn a_machine_keeps_its_name_and_address_while_it_sets_itself_up() {
        let unknown = AgentFacts::default();
        for (name, number, minutes) in [("a1", 2, 10), ("a2", 1, 1)] {
            let new = |minute| machine(number, "new", minute);
            assert!(admit(name, new(minutes - 1), &unknown).starts_with("Err(JustJoined"));
            assert_eq!(admit(name, new(minutes), &unknown), "Ok(true)");
            assert_eq!(admit(name, new(3), &lost(2)), "Ok(true)");
        }
        assert_eq!(admit("a1", machine(1, "new", 1), &unknown), "Ok(true)");
    }

    #[test]
    fn a_restored_record_yields_only_to_a_later_machine() {
        let agent = |host: &str, number, minute| JoinedAgent {
            host: host.to_owned(),
            address: IpAddr::from([10, 0, 0, number]),
            host_key: Some("new".to_owned()),
            joined_at: at(minute).into(),
            is_expected: false,
        };
        assert!(!members().add_if_newer(&agent("a1", 1, 0)));
        for (host, number) in [("a1", 1), ("a1", 2), ("a2", 1)] {
            let (mut members, later) = (members(), agent(host, number, 5));
            assert!(members.add_if_newer(&later));
            assert_eq!(members.unlisted(&AgentFacts::default(), at(6)), [later]);
        }
    }

    #[test]
    fn a_lost_agent_is_replaced_a_month_later_unless_it_has_volumes() {
        let (month, mut facts) = (31 * 24 * 60, lost(5));
        assert_eq!(admit("a1", machine(1, "new", month), &facts), "Ok(true)");
        assert_eq!(members().unlisted(&facts, at(60)).len(), 1);
        assert_eq!(members().unlisted(&facts, at(month)), []);
        facts.with_volumes.insert("a1".to_owned());
        assert_eq!(admit("a1", machine(1, "new", month), &facts), r#"Err(HoldsVolumes("a1"))"#);
        assert!(members().unlisted(&facts, at(month))[0].is_expected);
    }
}
