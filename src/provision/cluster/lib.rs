//! Creates and manages clusters: plans for their hosts, and the phases of `up`, `restart`, `down` and other commands.
//!
//! ```text
//! Inventory ──resolve──▶ ClusterSpec ──PlanBuilder──▶ one Plan per host ──phases──▶ running services
//! ```

mod applied;
mod artifact;
mod clock;
mod distribution;
pub mod doctor;
mod error;
mod formats;
mod graph;
mod health;
mod host_list;
mod host_paths;
mod hostplan;
mod join_claims;
pub mod journal;
mod local_cluster;
mod member_list;
pub mod membership;
mod network;
mod operator_dir;
mod phases;
mod preflight;
mod progress;
pub mod report;
mod run;
mod run_error;
mod secrets;
mod service;
mod session;
mod signing;
mod spec;

pub use applied::AppliedSettings;
pub use artifact::{build_reporter, download_url, find_artifact, set_release_url};
pub use error::HostPlanError;
pub use formats::{FormatReport, StoredFormat};
pub use graph::{GraphError, UnitDependencies, service_dependencies, start_order};
pub use health::{AllVoterDataLost, Health, HealthProblem, etcd_members};
pub use host_list::host_list;
pub use host_paths::HostPaths;
pub use hostplan::{BinaryRef, PlanBuilder, removal_plan};
pub use join_claims::{JoinClaimsError, join_claims, join_claims_for_new_hosts};
pub use local_cluster::{LocalCluster, LocalClusterError, LocalService};
pub use operator_dir::{AdminCredential, OperatorDir, OperatorDirError, Rotation, RotationStage};
pub use phases::{
    AdoptResult, Confirm, DrainedApp, HostConnection, HostVolume, LogPosition, NewClusterPreview,
    QuorumAcceptance, Removals, RestoreOptions, RestorePreview, VoterData, accept_quorum, adopt,
    backup, check_machines, connect_hosts, diagnose, down, drain, find_volumes, force_new_cluster,
    has_quorum_data, logs, preview_drain, push, read_settings, refuse_deletion, restart, restore,
    save_store_of, status, undrain, up,
};
pub use preflight::PreflightProblem;
pub use progress::{RunEvent, RunObserver};
pub use report::Reports;
pub use run::{FoundBinaries, HostCount, Run, RunOptions, RunSummary, Staging};
pub use run_error::RunError;
pub use secrets::Secrets;
pub use service::{Service, UnknownService};
pub use signing::{certificate_grants, sign_request};
pub use spec::{
    ArtifactUrl, Auth, BalancerOptions, ClusterSpec, ContainerOptions, DnsOptions, EtcdFiles,
    EtcdSpec, ExtraUnit, Extras, FormerRoles, HostSpec, JoinOptions, JoinUrl, NewHost, Options,
    OverlayOptions, Ports, RegistryConfig, SecretsFolder, SpecError, SpecErrors, Timing,
    UnlistedAgents, check_keys, has_masters, has_member, ignored_settings, inventory_folder,
    joined_agent_lines, new_host_lines, resolve, resolve_hosts, resolve_login, resolve_path,
};
