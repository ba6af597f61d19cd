//! Named tokens for the HTTP APIs, the limits of read-only tokens, and the audit log.
//!
//! The quorum (the key-value store) has the digests of the tokens. Masters and schedulers read them
//! with a [`TokenStore`]; agents ask a master with a [`RemoteVerifier`]. Each service passes its
//! public server and routes through [`protect`]. So the service that a client reaches checks the
//! request, and may then relay it with its own certificate.

mod audit;
mod demand;
mod join_token;
mod list;
mod protect;
mod read_only;
mod refusal;
mod remote;
mod routes;
mod store;

pub use audit::{AUTHOR, AuditedCall};
pub use join_token::JoinTokenStore;
pub use protect::protect;
pub use read_only::{OPERATOR_PATHS, hide_secrets};
pub use remote::{RemoteVerifier, verification_route};
pub use routes::token_routes;
pub use store::TokenStore;
