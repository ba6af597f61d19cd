//! A fault of one host, and what the operator expects to hear of it.

use super::history::{CONTROL_PLANE, Step};
use crate::history::HOST_COUNT;
use crate::words::{Daemon, FaultKind};

pub const SICK_APP: &str = "sick";
pub const LEAKING_PROJECT: &str = "leaky";

#[derive(Debug, Clone)]
pub struct Fault {
    pub step: Step,
    /// The number of the host, from 1. Only some kinds use it.
    pub host: usize,
    pub has_db: bool,
}

/// What the webhook must get, even if no client has failed for long.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Message {
    None,
    Optional,
    /// Within a minute. If the fault has an end, that waits for the message.
    AtOnce,
    /// The cluster has no leader during the fault.
    Afterwards,
}

/// An alert has the cause if it contains one of the names, and one of the words. An empty list allows each text.
pub struct Cause {
    pub names: Vec<String>,
    pub words: &'static [&'static str],
}

impl Fault {
    pub fn daemon(&self) -> Daemon {
        self.step.daemon.expect("the kind has a service")
    }

    pub fn host_name(&self) -> String {
        format!("node{}", self.host)
    }

    pub fn next_host(&self) -> usize {
        self.host % HOST_COUNT + 1
    }

    pub fn message(&self) -> Message {
        use FaultKind::*;
        match self.step.kind {
            Release | Restart | DockerUpdate => Message::None,
            Drain | Reboot if !self.has_db => Message::None,
            Drain | Reboot | Kill | KillInstance | Delete | ClosedPort => Message::Optional,
            Blackout | NoMajority | DataLoss => Message::Afterwards,
            _ => Message::AtOnce,
        }
    }

    pub fn cause(&self) -> Cause {
        use FaultKind::*;
        const AWAY: &[&str] = &["is down", "was down", "reboot", "reach", "connect"];
        let words: &[&str] = match self.step.kind {
            Kill | Hang | CrashLoop => match self.daemon() {
                Daemon::Quorum => &["quorum", "voter"],
                Daemon::Master => &["master"],
                Daemon::Scheduler => &["scheduler"],
                Daemon::Agent => &["agent"],
                Daemon::Overlay => &["overlay"],
                Daemon::Dns => &["dns"],
                Daemon::Balancer => &["balancer"],
            },
            Leak => &["memory"],
            DockerHang => &["docker", "engine"],
            FullDisk | FullDisks => &["disk", "space"],
            FirewallReload | FirewallFile | ClosedPort => &["firewall", "rule"],
            BlockedDns => &["dns"],
            Delete => &["firewall", "rule", "route", "address", "link", "interface", "bridge"],
            BlockedTunnel => &["tunnel", "overlay", "udp"],
            LargePackets => &["packet", "mtu"],
            Disconnect => &["reach", "connect", "tunnel", "cut off"],
            Partition | CutOff | Freeze | PowerCut | Reboot => AWAY,
            Blackout => &["reboot"],
            NoMajority | DataLoss => &["leader", "majority", "voter", "quorum"],
            Release | Restart | Drain | DockerUpdate => &[],
            KillInstance | SickApp | MuteLeader | Again => &[],
        };
        let names = match self.step.kind {
            SickApp | MuteLeader => vec![SICK_APP.to_owned()],
            Leak => vec![LEAKING_PROJECT.to_owned()],
            KillInstance => vec![super::PROJECT.to_owned()],
            Drain => vec![format!("{}/db", super::PROJECT)],
            Disconnect => vec![self.host_name(), format!("node{}", self.next_host())],
            Release | Restart | NoMajority | DataLoss => Vec::new(),
            _ => vec![self.host_name()],
        };
        Cause { names, words }
    }

    /// Whether all requests must pass meanwhile.
    pub fn spares_clients(&self) -> bool {
        use FaultKind::*;
        match self.step.kind {
            Release | Restart | SickApp | MuteLeader | FullDisk | NoMajority | DataLoss => true,
            Drain => !self.has_db,
            Kill | Hang | CrashLoop => CONTROL_PLANE.contains(&self.daemon()),
            _ => false,
        }
    }

    /// Clients use the other balancers if a whole host is away.
    pub fn takes_host_away(&self) -> bool {
        use FaultKind::*;
        matches!(self.step.kind, Partition | CutOff | Freeze | PowerCut | Reboot)
    }
}
