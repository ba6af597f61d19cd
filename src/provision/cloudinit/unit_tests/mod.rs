//! Tests with hosts in memory.

mod disks;
mod documents;
mod edges;
mod fake;
mod mistakes;
mod properties;
mod repositories;
mod trust;
mod user_data;
mod users;
