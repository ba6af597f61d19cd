//! A key-value store for apps, with Consul's API `/v1/kv`. Its keys are in the quorum, below a
//! prefix that apps cannot leave.
//!
//! Each scheduler keeps a copy of all keys and answers by itself, without a leader. Modules, from top
//! to bottom: `routes` and `request` are the HTTP API; `admission` limits each client; `store`
//! keeps the copy current and writes to the quorum; `table` has Consul's rules, without IO.

mod admission;
mod error;
mod limits;
mod request;
mod routes;
mod store;
mod table;

pub use routes::routes;
