//! Types for the machines of all providers.

use crate::Labels;
use jiff::Timestamp;
use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

/// A machine at a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Device {
    /// The provider's id of the machine.
    pub id: String,
    pub state: State,
    /// The provider's name for the machine's state.
    pub provider_state: String,
    /// How much of the installation is complete, in percent.
    pub progress: Option<u8>,
    /// The public address: IPv4 if there is one, else IPv6.
    pub public: Option<IpAddr>,
    pub private: Option<IpAddr>,
    /// The machine's hardware type, such as `c3.small.x86` or `cx23`.
    pub plan: String,
    pub location: String,
    pub created: Option<Timestamp>,
    /// When the provider deletes the machine.
    pub terminate_at: Option<Timestamp>,
    /// The labels that mesoform has set.
    pub labels: Labels,
    /// All other labels, as `name=value` if the provider's labels have both a name and a value.
    pub tags: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// Ordered, being installed, or in an unknown state.
    Pending,
    Active,
    Off,
    Failed,
    /// Deleted, or being deleted.
    Gone,
}

/// A machine that is to be created.
#[derive(Debug, Clone, PartialEq)]
pub struct NewDevice {
    pub hostname: String,
    /// As in [`Device::plan`].
    pub plan: String,
    /// The metro (Equinix Metal) or location (Hetzner Cloud).
    pub location: String,
    /// Operating system or image.
    pub image: String,
    pub labels: Labels,
    /// Labels from the inventory, as in [`Device::tags`].
    pub tags: Vec<String>,
    /// Public keys that may log in.
    pub keys: Vec<String>,
    pub user_data: String,
    pub purchase: Purchase,
    /// Masters should not share a physical machine.
    pub is_master: bool,
    pub terminate_at: Option<Timestamp>,
}

/// A setting of a new machine that the provider does not offer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NotOffered {
    pub host: String,
    /// For example `the image debian-10 for cx23`.
    pub subject: String,
    /// The inventory's variable for the setting.
    pub variable: &'static str,
    /// The values that the provider offers.
    pub choices: BTreeSet<String>,
}

/// An order for a machine that the provider has accepted and is still processing. The provider may
/// not list the machine yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QueuedOrder {
    /// The id that the provider gave the order. `None` if the provider does not report it.
    pub id: Option<String>,
    /// When the provider accepted the order.
    pub created: Option<Timestamp>,
    /// The labels of the ordered machine. `None` if the provider does not report them.
    pub labels: Option<Labels>,
    /// As in [`NewDevice::hostname`]. `None` if the provider does not report it.
    pub hostname: Option<String>,
}

/// How the provider charges for a machine.
#[derive(Debug, Clone, PartialEq)]
pub enum Purchase {
    OnDemand,
    /// The highest price per hour. The provider deletes the machine when the market price
    /// exceeds this limit.
    Spot(f64),
    /// A reservation's id, or `next-available`.
    Reserved(String),
}

/// A change of an existing machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    PowerOn,
    PowerOff,
    Reboot,
    /// Boots a rescue system from the network.
    Rescue,
    /// Installs the operating system again, and deletes all data.
    Reinstall,
}

/// Something that happened to a machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// In the provider's format; empty if unknown.
    pub time: String,
    pub text: String,
    /// The machine reports that its user-data has failed.
    pub user_data_failed: bool,
}

impl NewDevice {
    pub(crate) fn has_same_price(&self, other: &Self) -> bool {
        (&self.plan, &self.location, &self.purchase)
            == (&other.plan, &other.location, &other.purchase)
    }
}

impl Device {
    /// The state with the progress of the installation, for messages.
    pub fn status(&self) -> String {
        match self.progress {
            Some(percent) if self.state == State::Pending => {
                format!("{} {percent} %", self.provider_state)
            }
            _ => self.provider_state.clone(),
        }
    }

    pub fn address(&self) -> Option<IpAddr> {
        self.public.or(self.private)
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}  {}", self.time, self.text)
    }
}
