//! Creates, finds and deletes machines at cloud providers, as described in an inventory.
//!
//! ```text
//! Inventory ──orders──▶ Fleet ──find──▶ FleetMachines ──create──▶ Devices with addresses ──log_in──▶ Devices with new host keys
//! ```
//!
//! To add a provider, see [`Provider`].

mod device;
mod error;
mod fleet;
mod hetzner;
mod host_key;
mod http;
mod labels;
mod login;
mod metal;
mod order;
mod perimeter;
mod provider;
mod setup;
mod user_data;
mod user_state;

pub use device::{Action, Device, Event, NewDevice, NotOffered, Purchase, QueuedOrder, State};
pub use error::{FleetConfigError, FleetError, ProviderError};
pub use fleet::{Estimate, Fleet, FleetMachines, Timing};
pub use hetzner::Hetzner;
pub use host_key::{HostKey, OneTimeKey};
pub use http::{Client, Endpoint, Remedies, Retries};
pub use labels::{HostKeys, Labels};
pub use metal::Metal;
pub use order::{Account, Order, ProviderKind, counted_hosts, orders};
pub use perimeter::{Perimeter, Protection};
pub use provider::{Capabilities, OnAccepted, Provider, ProviderFuture};
pub use user_data::UserData;
