//! Tests of running members through the etcd API. They share one binary to save linking time.

#[allow(dead_code, unused_imports, reason = "`conformance` uses the rest")]
#[path = "../common/mod.rs"]
mod common;

mod address_changes;
mod crash;
mod damage;
mod formats;
mod idle_connections;
mod leader_changes;
mod leases;
mod log;
mod members;
mod recovery;
mod space;
mod voters;
