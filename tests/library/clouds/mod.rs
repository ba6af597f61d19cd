//! Fakes of cloud providers' APIs, with state. They listen on loopback or in a rig (the hosts and
//! the network of a test).
//!
//! A machine that a fake API creates is either a host of the rig ([`Metal::of_rig`]), or exists
//! only in the API's responses.

mod fault;
mod hetzner;
mod http;
mod machines;
mod metal;
mod prism;

pub use fault::ApiFault;
pub use hetzner::Hetzner;
pub use metal::Metal;
pub use prism::Prism;
