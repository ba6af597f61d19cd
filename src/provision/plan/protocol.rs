//! Messages of the session in which the operator's machine changes a host.

use crate::{Event, Failure, HostState, LastRun, Lock, Outcome, Plan, Secret, StateQuery};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

/// The newest session protocol that this version supports.
///
/// Protocol 2 added [`Request::Heartbeat`] (a session times out without heartbeats) and [`Request::Report`].
/// Protocol 3 added [`Request::Document`]. Protocol 4 carried playbooks, which have their own process.
/// Protocol 5 added [`Request::Undo`].
pub const PROTOCOL: u32 = 5;

/// The first protocol with heartbeats.
pub const HEARTBEATS_SINCE: u32 = 2;
/// The first protocol with [`Request::Report`].
pub const REPORTS_SINCE: u32 = 2;
/// The first protocol with [`Request::Undo`].
pub const UNDO_SINCE: u32 = 5;

/// A unit to start, with its input files. A running unit is restarted if these files have changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartUnit {
    pub name: String,
    /// Same as in the `Unit` step of the plan.
    pub inputs: Vec<PathBuf>,
}

/// A document to apply: a `#cloud-config`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DocumentRequest {
    /// File name, for messages.
    pub name: String,
    /// May contain passwords.
    pub text: Secret,
    /// Only report the changes.
    pub check: bool,
    /// Include diffs of files.
    pub diff: bool,
}

impl DocumentRequest {
    /// The reason of the change that reboots a host for the last line of `runcmd`.
    pub const REBOOT_REASON: &str = "end of runcmd";

    /// Whether a script or document has a command such as `reboot`.
    pub fn may_reboot(text: &str) -> bool {
        text.split(|c: char| !c.is_alphanumeric() && !"-_@".contains(c))
            .any(|word| matches!(word, "reboot" | "shutdown"))
    }
}

/// A request from the operator's machine to `mesoform apply --session` on a host: one JSON object
/// per line, one request at a time. The host answers each request with any number of
/// [`Reply::Event`]s and one final reply.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "request", rename_all = "kebab-case")]
pub enum Request {
    /// The first request of a session. Reply: `Hello`.
    Hello { protocol: u32 },
    /// Reply: `Observed`.
    Observe {
        /// Serialized as `interest`.
        #[serde(rename = "interest")]
        query: StateQuery,
    },
    /// Applies a plan. The session must hold the lock. `run_id` is unique for each `Apply`:
    /// letters, digits and `._-`. `secrets` has the content of the `Credential` steps by name.
    /// Reply: `Requests` if certificates have to be signed, else `Applied`.
    Apply { run_id: String, plan: Plan, secrets: BTreeMap<String, Secret> },
    /// Restores the files and links that the session's last plan has changed, and removes the units that it has added.
    /// Restarts nothing. `run_id` is as for `Apply`. Reply: `Applied`.
    Undo { run_id: String },
    /// Applies a document. With `check`, the host changes nothing, and the session needs no lock.
    /// Reply: `Applied`.
    Document { run_id: String, document: DocumentRequest },
    /// The signed certificates for the `Requests` of an `Apply`. Reply: `Applied`.
    Certificates { run_id: String, chains: Vec<SignedChain> },
    /// Starts units and waits until all are active. Restarts running units whose input files
    /// changed, or all with `restart`. Reply: `Started`.
    Start { units: Vec<StartUnit>, restart: bool, deadline_ms: u64 },
    /// Reply: `Stopped`.
    Stop { units: Vec<String>, deadline_ms: u64 },
    /// Continues to read the journal of a run after `offset` events. Reply: `Applied`.
    Follow { run_id: String, offset: u64 },
    /// Returns the last journal lines of a unit. Reply: `Journal`.
    Journal { unit: String, lines: u32 },
    /// Takes the lock of the host. The session renews it until the session ends. A new session of
    /// the same owner and run takes the lock over. Reply: `Locked`.
    TakeLock { owner: String, run_id: String },
    /// Renews the lock immediately, in addition to the automatic renewals. Reply: `Locked`.
    RenewLock,
    /// Reply: `Released`.
    ReleaseLock,
    /// Tells the host that the operator's machine is connected. Sent at any time, also during other
    /// requests. Has no reply. Serialized as `beat`.
    #[serde(rename = "beat")]
    Heartbeat,
    /// Returns the output of `mesoform report`. Reply: `Reported`.
    Report,
}

/// A certificate signing request of the host. The operator's machine takes the names for the
/// certificate from the plan's step, and only the public key from the CSR.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SigningRequest {
    pub step: usize,
    pub role: String,
    pub host: String,
    pub dns: Vec<String>,
    pub ips: Vec<IpAddr>,
    pub csr_pem: String,
}

/// The reply to a [`SigningRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedChain {
    pub step: usize,
    /// The certificate of the host, followed by its issuers.
    pub chain_pem: String,
}

/// Result of starting one unit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartedUnit {
    pub unit: String,
    /// False if the unit already ran with the same input files.
    pub changed: bool,
}

/// A reply of the host: one JSON object per line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "reply", rename_all = "kebab-case")]
pub enum Reply {
    /// `protocol` is the newest version that both sides support. If `last_run` has no outcome, that
    /// run is still active, or was interrupted.
    Hello {
        protocol: u32,
        version: String,
        last_run: Option<LastRun>,
    },
    Observed {
        observed: Box<HostState>,
    },
    Requests {
        run_id: String,
        requests: Vec<SigningRequest>,
    },
    /// `offset` counts the events in the journal of a run from 1. It is 0 for events outside of a
    /// run.
    Event {
        offset: u64,
        event: Event,
    },
    Applied {
        run_id: String,
        outcome: Outcome,
    },
    Started {
        units: Vec<StartedUnit>,
    },
    Stopped {
        units: Vec<String>,
    },
    Journal {
        unit: String,
        lines: Vec<String>,
    },
    Locked {
        lock: Lock,
    },
    Released,
    /// The output of `mesoform report`.
    Reported {
        report: serde_json::Value,
    },
    /// The request failed. The session continues.
    Failed {
        failure: Failure,
    },
    /// Another run holds the lock of the host. `has_active_job`: a job of that run is active.
    Busy {
        lock: Lock,
        now_ms: i64,
        /// Serialized as `works`.
        #[serde(default, rename = "works")]
        has_active_job: bool,
    },
}
