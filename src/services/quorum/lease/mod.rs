//! Leases. The replicated state contains the leases and their TTLs; only the leader knows their remaining
//! time.

mod expiry;
mod leases;

pub use expiry::{LeaseExpiry, Renewal};
pub use leases::{Leases, RenewError, SharedLeaseExpiry};

#[cfg(test)]
mod tests;
