use nix::sys::resource::{Resource, getrlimit};

/// Some file descriptors are reserved for files, the connection to the key-value store, and so on.
/// The reserve is a quarter of all descriptors or this number, whichever is greater, but never more
/// than half.
const MIN_RESERVE: usize = 256;
/// The upper bound of the reserve in [`ConnectionBudget::with_small_reserve`].
const SMALL_RESERVE: usize = 512;
/// The number of file descriptors that is assumed if the limit is unknown.
const DEFAULT_FILES: u64 = 65_536;
/// The kernel's default for `fs.nr_open`, the highest possible limit.
const MAX_FILES: usize = 1 << 20;

/// The number of connections that all HTTP servers of this process may have together. Each
/// connection needs a file descriptor, which `RLIMIT_NOFILE` limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ConnectionBudget(usize);

impl ConnectionBudget {
    /// Derived from the present soft limit. The limit is not raised, since child processes would
    /// inherit it.
    pub fn of_this_process() -> Self {
        Self::from_fd_limit(soft_limit(), usize::MAX)
    }

    /// Like [`Self::of_this_process`], for a process whose other files do not grow with its connections.
    pub fn with_small_reserve() -> Self {
        Self::from_fd_limit(soft_limit(), SMALL_RESERVE)
    }

    fn from_fd_limit(files: u64, max_reserve: usize) -> Self {
        let files = usize::try_from(files).map_or(MAX_FILES, |files| files.min(MAX_FILES));
        let reserve = (files / 4).max(MIN_RESERVE).min(files / 2).min(max_reserve);
        Self(files - reserve)
    }

    /// Divides the connections among servers by max-min fairness: if there are too few, servers
    /// that request more than an equal share split the remainder equally.
    pub fn divide<const N: usize>(self, requested: [usize; N]) -> [usize; N] {
        let mut remaining = self.0;
        let mut order: Vec<usize> = (0..N).collect();
        order.sort_by_key(|server| requested[*server]);
        let mut shares = [0; N];
        for (assigned, server) in order.into_iter().enumerate() {
            shares[server] = requested[server].min(remaining / (N - assigned));
            remaining -= shares[server];
        }
        shares
    }
}

fn soft_limit() -> u64 {
    getrlimit(Resource::RLIMIT_NOFILE).map_or(DEFAULT_FILES, |(soft, _)| soft)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reserve_is_always_left() {
        assert_eq!(ConnectionBudget::from_fd_limit(65_536, usize::MAX), ConnectionBudget(49_152));
        assert_eq!(ConnectionBudget::from_fd_limit(1024, usize::MAX), ConnectionBudget(768));
        assert_eq!(ConnectionBudget::from_fd_limit(300, usize::MAX), ConnectionBudget(150));
        assert_eq!(
            ConnectionBudget::from_fd_limit(u64::MAX, usize::MAX),
            ConnectionBudget(786_432)
        );
        assert_eq!(
            ConnectionBudget::from_fd_limit(20_000, SMALL_RESERVE),
            ConnectionBudget(19_488)
        );
        assert!(ConnectionBudget::of_this_process().0 > 0);
    }

    #[test]
    fn servers_share_the_budget() {
        assert_eq!(ConnectionBudget(49_152).divide([4096, 65_536]), [4096, 45_056]);
        assert_eq!(ConnectionBudget(768).divide([65_536, 4096]), [384, 384]);
        assert_eq!(ConnectionBudget(10).divide([3]), [3]);
    }
}
