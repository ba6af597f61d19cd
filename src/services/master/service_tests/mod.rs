//! Tests of a whole master with real sockets and certificates, and an in-memory key-value store.

mod agent;
mod leadership;
mod malformed_requests;
mod masters;
mod memory;
mod pki;
mod reads;
mod refused_calls;
mod task_lifecycle;

use agent::FakeAgent;
use masters::TestMaster;
use memory::MemoryQuorum;
use pki::Pki;
