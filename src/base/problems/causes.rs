//! Which kinds of problems explain which.

use mesoform_api::monitoring::{Kind, Problem};

/// The faults of paths between hosts, from the most exact diagnosis to the most general one.
pub const NETWORK_KINDS: [Kind; 4] =
    [Kind::Tunnel, Kind::TunnelFilter, Kind::TunnelMtu, Kind::Overlay];

/// Whether a problem of this kind says that one service of a host does not answer.
pub fn is_of_a_service(kind: Kind) -> bool {
    use Kind::{Agent, Balancer, Dns, Master, Scheduler, Voter};
    matches!(kind, Voter | Master | Scheduler | Agent | Balancer | Dns)
}

/// Whether `cause` explains a problem of the kind `effect` on the same host.
pub fn explains(cause: &Problem, effect: Kind) -> bool {
    let is_of_network = NETWORK_KINDS.contains(&effect);
    let is_lack_of_answer = is_of_a_service(effect)
        || is_of_network
        || matches!(effect, Kind::Obstacle | Kind::Checks | Kind::DiskSpeed | Kind::App);
    match cause.kind {
        _ if cause.warning => false,
        Kind::Memory => is_lack_of_answer || effect == Kind::Host,
        Kind::Host => is_lack_of_answer,
        Kind::Obstacle => effect == Kind::Checks,
        Kind::OverlayService => is_of_network,
        _ => cause.replaces == Some(effect),
    }
}
