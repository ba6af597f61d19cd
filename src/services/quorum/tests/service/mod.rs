//! Tests of running members through the etcd API.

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
