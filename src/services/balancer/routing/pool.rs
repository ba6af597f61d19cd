use super::{Lease, Member};
use arc_swap::ArcSwap;
use mesoform_endpoints::AppEntry;
use mesoform_endpoints::routes::Balance;
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::Notify;

/// The members behind one port of an app. A pool outlives the versions of its app, so that a
/// request that is repeated sees the newest instances.
#[derive(Debug, Default)]
pub(crate) struct Pool {
    members: ArcSwap<Vec<Arc<Member>>>,
    turn: AtomicUsize,
    /// Wakes the requests that wait for a member.
    pub changed: Notify,
}

/// What decides which member a request gets.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Preference {
    pub balance: Balance,
    pub client: IpAddr,
    /// The id of the member in the cookie of a sticky session.
    pub session: Option<u64>,
}

impl Pool {
    /// Makes the servable instances of `entry` the members, and returns those that have left.
    pub(super) fn update(&self, entry: &AppEntry, port_index: usize) -> Vec<Arc<Member>> {
        let old = self.members.load_full();
        let mut old: HashMap<_, _> = old.iter().map(|m| ((&*m.task_id, m.address), m)).collect();
        let mut members = Vec::new();
        for instance in entry.instances.values().filter(|instance| instance.is_servable()) {
            let Some(address) = instance.endpoint(port_index) else { continue };
            let is_checked = entry.app.has_health_checks;
            let new = || Arc::new(Member::new(instance.task_id.clone(), address, is_checked));
            members.push(old.remove(&(&*instance.task_id, address)).map_or_else(new, Arc::clone));
        }
        self.members.store(Arc::new(members));
        self.changed.notify_waiters();
        old.into_values().cloned().collect()
    }

    pub fn size(&self) -> usize {
        self.members.load().len()
    }

    pub fn has_member(&self, id: u64) -> bool {
        self.members.load().iter().any(|member| member.id == id)
    }

    pub fn may_be_starting(&self) -> bool {
        self.members.load().iter().any(|member| member.may_be_starting())
    }

    /// Selects a member whose id is not in `tried`. Takes an ejected one only if no other is left.
    pub fn select(&self, preference: Preference, tried: &[u64]) -> Option<Lease> {
        loop {
            let members = self.members.load();
            let is_untried = |member: &Member| !tried.contains(&member.id);
            let is_good = |member: &Member| is_untried(member) && !member.is_ejected();
            let good = self.choose(&members, preference, is_good);
            let member = good.or_else(|| self.choose(&members, preference, is_untried))?;
            // A member is retired only after it has left the list, so the next turn finds another.
            if let Some(lease) = member.lease() {
                return Some(lease);
            }
        }
    }

    fn choose<'a>(
        &self,
        members: &'a [Arc<Member>],
        preference: Preference,
        is_eligible: impl Fn(&Member) -> bool,
    ) -> Option<&'a Arc<Member>> {
        let of_session = preference.session.and_then(|id| members.iter().find(|m| m.id == id));
        if let Some(member) = of_session.filter(|member| is_eligible(member)) {
            return Some(member);
        }
        let next_index = || self.turn.fetch_add(1, Ordering::Relaxed).checked_rem(members.len());
        let eligible_from = |start: usize| {
            members[start..].iter().chain(&members[..start]).filter(|member| is_eligible(member))
        };
        match preference.balance {
            // A skipped member uses up its turn; otherwise its neighbour would get twice the load.
            Balance::RoundRobin => {
                let mut turns = (0..members.len()).filter_map(|_| members.get(next_index()?));
                // Other threads take turns, too, so these may have missed a member.
                turns.find(|member| is_eligible(member)).or_else(|| eligible_from(0).next())
            }
            Balance::LeastConnections => eligible_from(next_index()?).min_by_key(|m| m.leases()),
            // Rendezvous hashing: a change of the members moves only the clients that it must.
            Balance::Source => eligible_from(0).max_by_key(|member| {
                let mut hasher = DefaultHasher::new();
                (preference.client, member.id).hash(&mut hasher);
                hasher.finish()
            }),
        }
    }
}
