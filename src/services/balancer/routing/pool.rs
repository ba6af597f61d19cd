use super::{Lease, Member};
use arc_swap::ArcSwap;
use mesoform_endpoints::AppEntry;
use mesoform_endpoints::routes::Balance;
use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio::sync::Notify;

/// The members behind one port of an app. A pool outlives the versions of its app, so that a
/// request that is repeated sees the newest instances.
#[derive(Debug, Default)]
pub(crate) struct Pool {
    members: ArcSwap<Members>,
    /// The turns among the stable members, and among the canaries.
    turns: [AtomicUsize; 2],
    /// Counts the requests while there are canaries.
    share_turn: AtomicUsize,
    /// Wakes the requests that wait for a member.
    pub changed: Notify,
}

#[derive(Debug, Default)]
struct Members {
    /// The stable members, then the canaries.
    all: Vec<Arc<Member>>,
    stable_count: usize,
    canary_percent: usize,
}

/// What decides which member a request gets.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Preference {
    pub balance: Balance,
    pub client: IpAddr,
    /// The id of the member in the cookie of a sticky session, or of that at which the client has logged in.
    pub session: Option<u64>,
}

impl Preference {
    /// The same number for all requests of the client, on all balancers.
    pub fn hash_with(self, salt: u64) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self.client, salt).hash(&mut hasher);
        hasher.finish()
    }
}

impl Pool {
    /// Makes the servable instances of `entry` the members, and returns those that have left.
    pub(super) fn update(&self, entry: &AppEntry, port_index: usize) -> Vec<Arc<Member>> {
        let old = self.members.load_full();
        let old = old.all.iter().map(|m| ((&*m.task_id, m.address, m.is_canary), m));
        let (mut old, mut all) = (old.collect::<HashMap<_, _>>(), Vec::new());
        for instance in entry.instances.values().filter(|instance| instance.is_servable()) {
            let Some(address) = instance.endpoint(port_index) else { continue };
            let (task_id, is_canary) = (&instance.task_id, instance.is_canary);
            let new = || {
                Arc::new(Member::new(
                    task_id.clone(),
                    address,
                    entry.app.has_health_checks,
                    is_canary,
                ))
            };
            all.push(old.remove(&(&**task_id, address, is_canary)).map_or_else(new, Arc::clone));
        }
        all.sort_by_key(|member| member.is_canary);
        let stable_count = all.partition_point(|member| !member.is_canary);
        let canary_percent = entry.app.canary.as_ref().map_or(0, |canary| canary.percent.into());
        self.members.store(Arc::new(Members { all, stable_count, canary_percent }));
        self.changed.notify_waiters();
        old.into_values().cloned().collect()
    }

    pub fn size(&self) -> usize {
        self.members.load().all.len()
    }

    pub fn addresses(&self) -> Vec<SocketAddr> {
        self.members.load().all.iter().map(|member| member.address).collect()
    }

    pub fn has_member(&self, id: u64) -> bool {
        self.members.load().all.iter().any(|member| member.id == id)
    }

    pub fn may_be_starting(&self) -> bool {
        self.members.load().all.iter().any(|member| member.may_be_starting())
    }

    /// Selects a member whose id is not in `tried`. Takes an ejected one only if no other is left.
    pub fn select(&self, preference: Preference, tried: &[u64]) -> Option<Lease> {
        loop {
            let members = self.members.load();
            let prefers_canary = self.prefers_canary(&members, preference);
            let is_untried = |member: &Member| !tried.contains(&member.id);
            let is_good = |member: &Member| is_untried(member) && !member.is_ejected();
            let good = self.choose(&members, prefers_canary, preference, is_good);
            let member =
                good.or_else(|| self.choose(&members, prefers_canary, preference, is_untried))?;
            // A member is retired only after it has left the list, so the next turn finds another.
            if let Some(lease) = member.lease() {
                return Some(lease);
            }
        }
    }

    /// Spreads the canaries' share evenly over each 100 requests.
    fn prefers_canary(&self, members: &Members, preference: Preference) -> bool {
        let percent = members.canary_percent;
        let point = match preference.balance {
            _ if members.stable_count == members.all.len() => return false,
            Balance::Source => (preference.hash_with(0) % 100) as usize,
            // Only new sessions take a turn.
            _ if preference.session.is_some() => return false,
            _ => self.share_turn.fetch_add(1, Ordering::Relaxed) % 100 * percent % 100,
        };
        point < percent
    }

    fn choose<'a>(
        &self,
        members: &'a Members,
        prefers_canary: bool,
        preference: Preference,
        is_eligible: impl Fn(&Member) -> bool,
    ) -> Option<&'a Arc<Member>> {
        let of_session = preference.session.and_then(|id| members.all.iter().find(|m| m.id == id));
        if let Some(member) = of_session.filter(|member| is_eligible(member)) {
            return Some(member);
        }
        let (stable, canaries) = members.all.split_at(members.stable_count);
        [prefers_canary, !prefers_canary].into_iter().find_map(|is_canary| {
            let version = if is_canary { canaries } else { stable };
            balance(version, &self.turns[usize::from(is_canary)], preference, &is_eligible)
        })
    }
}

fn balance<'a>(
    members: &'a [Arc<Member>],
    turn: &AtomicUsize,
    preference: Preference,
    is_eligible: impl Fn(&Member) -> bool,
) -> Option<&'a Arc<Member>> {
    let next_index = || turn.fetch_add(1, Ordering::Relaxed).checked_rem(members.len());
    let eligible_from = |start: usize| {
        members[start..].iter().chain(&members[..start]).filter(|member| is_eligible(member))
    };
    match preference.balance {
        // A skipped member uses up its turn; otherwise its neighbour would get twice the load.
        Balance::RoundRobin => {
            let mut turns = (0..members.len()).filter_map(|_| members.get(next_index()?));
            match turns.find(|member| is_eligible(member)) {
                Some(member) if member.silence() == 0 => Some(member),
                // Other threads take turns, too, so these may also have missed a member.
                _ => eligible_from(next_index()?).min_by_key(|member| member.silence()),
            }
        }
        Balance::LeastConnections => eligible_from(next_index()?).min_by_key(|m| m.leases()),
        // Rendezvous hashing: a change of the members moves only the clients that it must.
        Balance::Source => eligible_from(0).max_by_key(|member| preference.hash_with(member.id)),
    }
}
