//! Frameworks: subscription, failover, and removal.

mod leave;
mod subscribe;
