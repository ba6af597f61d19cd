//! The routes below `/mesoform/`, with the access that they need and their types.
//!
//! To add a route, add it to the table, and handle its [`RouteId`] in the scheduler, or its `PATH` in
//! the router of another service. Masters relay all paths that they do not serve to a scheduler.

mod call;

pub use call::{Call, Route};

use crate::{Page, agents, apps, cluster, deploy, drain, frameworks, images, jobs, logs};
use crate::{
    Timestamp, backups, monitoring, requests, scaling, secrets, status, tasks, tokens, volumes,
};
use crate::{projects, releases};
use http::Method;
use serde_json::Value;

/// Who may call a route, besides the operator with password or certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Permission {
    /// Tokens with full or read-only access.
    Read,
    /// The same, but read-only tokens do not see values that may be secrets.
    ReadFiltered,
    /// Tokens with full access, and those for the demand of this app.
    Demand,
    /// Tokens with full access.
    Full,
    /// No token.
    Operator,
}

/// The body of a successful response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Content {
    Json,
    /// Server-sent events, whose data is JSON.
    Events,
    Bytes,
    Empty,
}

#[derive(Debug)]
pub struct RouteInfo {
    pub id: RouteId,
    pub method: Method,
    pub path: &'static str,
    pub permission: Permission,
    pub status: u16,
    pub content: Content,
    pub description: &'static str,
    pub query: &'static [Parameters],
}

/// Names and meanings of parameters in a query.
pub type Parameters = &'static [(&'static str, &'static str)];

macro_rules! routes {
    ($(
        $(#[doc = $doc:literal])*
        $name:ident: $method:ident $path:literal $([$($query:expr),*])?, $permission:ident,
            $request:ty => $status:literal $content:ident $response:ty;
    )*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum RouteId { $($name),* }

        /// In the order of [`RouteId`].
        pub static ALL: &[RouteInfo] = &[$(RouteInfo {
            id: RouteId::$name,
            method: Method::$method,
            path: $path,
            permission: Permission::$permission,
            status: $status,
            content: Content::$content,
            description: concat!($($doc),*),
            query: &[$($($query),*)?],
        }),*];

        $(
            $(#[doc = $doc])*
            #[derive(Debug, Clone, Copy)]
            pub struct $name;

            impl Route for $name {
                const ID: RouteId = RouteId::$name;
                const PATH: &str = $path;
                type Request = $request;
                type Response = $response;
            }
        )*

        #[cfg(test)]
        pub(crate) fn describe_all(api: &mut crate::tests::OpenApi) {
            $(api.add::<$name>();)*
        }
    };
}

const PAGE: Parameters = &[
    ("offset", "the number of items to skip"),
    ("limit", "the number of items: 100 by default, at most 1,000"),
    ("q", "words that an item must all contain, in any case"),
    ("sort", "the name of an order; `-` before it reverses the order"),
];
const TASK_FILTER: Parameters = &[
    ("state", "`active`, `ended`, or one such as `TASK_FAILED`"),
    ("app", "the id of an app"),
    ("agent", "the id or the host name of an agent"),
    ("framework", "the id of a framework"),
    ("id", "the id of a task"),
];
const AGENT_FILTER: Parameters = &[
    ("state", "`active`, `disconnected`, `recovering` or `unreachable`"),
    ("without_drained", "`true`: do not ask the scheduler which agents are drained"),
];
const APP_FILTER: Parameters =
    &[("id", "an app or a group; can be repeated"), ("instances", "`true` adds the instances")];
const APP: Parameters = &[("app", "the id of an app")];
const HOST: Parameters = &[("host", "the host name of an agent")];
const FRAMEWORK: Parameters = &[("framework", "the id of the task's framework")];
const FORCE: Parameters = &[("force", "`true` overrides a running deployment")];
const WIPE: Parameters = &[("wipe", "`true` also deletes the persistent volumes")];
const DRY_RUN: Parameters = &[("dryRun", "`true`: only say what would change")];
const PROBE: Parameters =
    &[("probe", "`true`: count an agent as connected only if its port answers at this moment")];
const CANARY: Parameters =
    &[("canary", "the percentage of requests that the new version gets until it is promoted")];
const ROLLBACK: Parameters = &[(
    "rollback",
    "`true`: these are earlier versions, which keep their images and run no migration",
)];
const RISKS: Parameters = &[
    ("allow", "accepts a kind of risk; can be repeated"),
    ("risks", "`refuse`: answer other risks with status 409, also without safeguards"),
];
const RELEASE: Parameters = &[
    ("canaryApp", "the app that gets the canary, if several change"),
    ("validate", "`true`: a dry run that ignores running releases and `canary`"),
    ("ticket", "from `waits` of an earlier answer"),
    (
        "onFailure",
        "`undo` or `keepTrying`; by default, a cluster with safeguards undoes a release that fails",
    ),
    ("commit", "names the release in lists"),
    ("base", "the `revision` of the project from which the request was translated"),
];
const COMMAND_ID: Parameters = &[("id", "the id of one command")];
const TAG_AGE: Parameters =
    &[("tagAge", "selects the tags that nothing uses, and that are older than these seconds")];
const IMAGE: Parameters = &[("name", "`REPOSITORY:TAG`; required")];
const ENGINE_IMAGE: Parameters = &[
    ("image", "the name of an image"),
    ("pull", "`always` or `never`; by default, only a missing image is pulled"),
];
const MIN_AGE: Parameters =
    &[("minAge", "keep what was uploaded within these seconds: 3,600 by default, at least 60")];
const IN_USE: Parameters = &[("force", "`true`: also if a definition names it")];
const REQUESTS: Parameters = &[
    ("app", "the id of an app or a group; `/` includes the requests for no app"),
    ("tail", "the number of last requests: 100 by default, at most 5,000"),
    ("errors", "`true`: only those with a cause, or with a status from 500"),
    ("after", "the `position` of an earlier answer"),
];
const JOB: Parameters = &[("name", "the name of the job; required")];
const RUN: Parameters = &[("run", "the number of one run")];
const FILE: Parameters = &[("path", "begins with the `sandbox` of a task")];
const RANGE: Parameters = &[("offset", "the first byte"), ("length", "the number of bytes")];
const TARGET: Parameters = &[
    ("app", "the id of an app; for logs also that of a group"),
    ("task", "the id of a task, instead of `app`"),
    ("container", "the name of a container of a pod"),
];
const LOGS: Parameters = &[
    ("follow", "`true`: wait for new lines and new instances"),
    ("tail", "begin with this number of last lines"),
    ("stream", "`stdout` or `stderr`"),
    ("ended", "the number of ended instances to include"),
    ("ordered", "`true`: read all instances side by side, and send the event `reached`"),
    ("exact", "`true`: send standard output unchanged, in events `bytes`"),
];
const PERIOD: Parameters =
    &[("since", "the earliest time, as in RFC 3339"), ("until", "the latest time")];
const COMMAND: Parameters = &[
    ("command", "the program; repeat it for each argument"),
    ("term", "the value of `TERM`; gives the command a terminal"),
    ("rows", "the height of the terminal"),
    ("columns", "the width of the terminal"),
];
const PROCESS: Parameters = &[
    ("user", "`USER[:GROUP]`, as names or numbers; only in a container"),
    ("workdir", "the working directory"),
];
const VOLUME: Parameters = &[
    ("path", "the `containerPath` of a volume"),
    (
        "mounted",
        "`true`: if containers mount only one filled folder of it, the archive has the content of that",
    ),
];
const LIVE: Parameters = &[("live", "`true`: do not stop the instance")];
const DUMP: Parameters = &[("dump", "`true`: the data is a dump for `MESOFORM_RESTORE_COMMAND`")];
const DATA: Parameters = &[
    ("bytes", "the size of the archives, so that a lack of room shows at once"),
    (
        "from",
        "the other app whose data this is, so that a database keeps its own names and passwords",
    ),
];
const ORIGIN: Parameters = &[("origin", "where the data is from, for the list of copies")];
const REFRESH: Parameters = &[("refresh", "`true`: read the bucket first")];
const KEEP: Parameters = &[("keep", "seconds, in place of the stored setting")];
const BACKUP_FILE: Parameters = &[("file", "its path in the cluster's folder; required")];
const BACKUP_TIME: Parameters = &[("time", "the time of the backup; required")];
const DESTINATION: Parameters = &[
    ("to", "the host for the new copy"),
    ("avoid", "a host that must not be chosen; can be repeated"),
];
const PORT: Parameters = &[("port", "the port in the task; required")];
const PORT_CHECK: Parameters =
    &[("dryRun", "`true`: only check that the task listens at the port")];

// The first route that matches a request counts. A `Value` is JSON of Marathon, Mesos or Chronos.
routes! {
    /// The state of apps and pods.
    Overview: GET "/mesoform/overview" [APP_FILTER], ReadFiltered, () => 200 Json apps::AppList;
    /// The instances of apps, as the tasks of `/v2/tasks`.
    ListInstances: GET "/mesoform/instances" [APP, PAGE], ReadFiltered, () => 200 Json Page<Value>;
    /// The URLs and DNS names of all apps.
    ListAddresses: GET "/mesoform/addresses", Read, () => 200 Json apps::AddressList;
    /// The URLs and DNS names of an app.
    ShowAddresses: GET "/mesoform/addresses/{*app}", Read, () => 200 Json apps::Addresses;
    /// Deploys a complete app, pod or group, or an array of them.
    Deploy: POST "/mesoform/deploy" [FORCE, DRY_RUN, CANARY, ROLLBACK, RISKS], Full, Value => 200 Json deploy::DeployPlan;
    /// Deploys apps together with jobs, secrets and removals. It replaces a failed release without `force`.
    Release: POST "/mesoform/releases" [FORCE, DRY_RUN, CANARY, ROLLBACK, RELEASE, RISKS], Full, releases::ReleaseRequest => 200 Json deploy::DeployPlan;
    /// The releases of an app or a group.
    ListReleases: GET "/mesoform/releases/{*id}", Read, () => 200 Json releases::ReleaseList;
    /// What the cluster remembers about a Compose project.
    ShowProject: GET "/mesoform/projects/{name}", Read, () => 200 Json projects::ProjectStatus;
    /// The latest migrations and single commands of an app.
    ListCommands: GET "/mesoform/commands/{*app}" [COMMAND_ID], Full, () => 200 Json releases::CommandList;
    /// Runs a command once, with the version that serves.
    StartCommand: POST "/mesoform/commands/{*app}", Full, releases::CommandRequest => 200 Json releases::StartedCommand;
    /// Kills a command, or gives it up if its agent does not answer.
    StopCommand: DELETE "/mesoform/commands/{*app}" [COMMAND_ID, RISKS], Full, () => 204 Empty ();
    /// Converts a text in YAML to JSON.
    ParseYaml: POST "/mesoform/yaml", Full, String => 200 Json Value;
    /// The errors and response times of an app's canary, and of its stable version.
    ShowCanary: GET "/mesoform/canary/{*app}", Read, () => 200 Json requests::CanaryFigures;
    /// Lets the canary's version replace all instances.
    PromoteCanary: POST "/mesoform/promote/{*app}", Full, () => 200 Json deploy::Started;
    /// The latest deployments and releases that have failed and were undone.
    ListRollbacks: GET "/mesoform/rollbacks", ReadFiltered, () => 200 Json apps::RollbackList;
    /// Records it as refused if it is all or nothing, so that a following rollback spares the release before it.
    ReportUnsentRelease: POST "/mesoform/rollbacks", Full, releases::UnsentRelease => 204 Empty ();
    /// The last lines of the task that has made a release fail.
    ShowFailureOutput: GET "/mesoform/rollbacks/{deployment}", Full, () => 200 Json releases::FailureOutput;

    /// As `/v2/apps`, with pods. The same holds for all paths below it.
    ListApps: GET "/mesoform/apps", ReadFiltered, () => 200 Json Value;
    /// The versions of an app or a pod, with their changes and outcomes.
    ListVersions: GET "/mesoform/apps/{*app}/versions", ReadFiltered, () => 200 Json apps::VersionList;
    /// The definition of one version.
    ShowVersion: GET "/mesoform/apps/{*app}/versions/{version}", ReadFiltered, () => 200 Json Value;
    /// Replaces all instances.
    RestartApp: POST "/mesoform/apps/{*app}/restart" [FORCE], Full, () => 200 Json deploy::Started;
    /// Kills a task.
    KillTask: DELETE "/mesoform/apps/{*app}/tasks/{task}" [WIPE, FORCE], Full, () => 200 Json Value;
    /// An app or a pod, in the format of an app.
    ShowApp: GET "/mesoform/apps/{*app}", ReadFiltered, () => 200 Json Value;
    /// Changes fields of an app, or `instances` and `version` of a pod.
    ChangeApp: PATCH "/mesoform/apps/{*app}" [FORCE], Full, Value => 200 Json deploy::Started;
    /// Removes an app or a pod.
    RemoveApp: DELETE "/mesoform/apps/{*app}", Full, () => 200 Json deploy::Started;

    /// The state and the history of an app's autoscaling.
    ShowScaling: GET "/mesoform/scaling/{*app}", Read, () => 200 Json scaling::ScalingDetails;
    /// Pauses or resumes autoscaling.
    PauseScaling: PATCH "/mesoform/scaling/{*app}", Full, scaling::Pause => 200 Json scaling::ScalingDetails;
    /// Sets the demand of an app with the metric `pushed`.
    PutDemand: PUT "/mesoform/demand/{*app}", Demand, scaling::Demand => 200 Json scaling::DemandResult;
    /// The same as `PUT`.
    PostDemand: POST "/mesoform/demand/{*app}", Demand, scaling::Demand => 200 Json scaling::DemandResult;

    /// The persistent volumes of all apps, and those that no app uses.
    ListVolumes: GET "/mesoform/volumes" [APP, HOST], Read, () => 200 Json volumes::VolumeList;
    /// Deletes the volumes of an instance without a task.
    DeleteVolumes: DELETE "/mesoform/volumes/{instance}" [FORCE], Full, () => 202 Json volumes::VolumeList;
    /// Sends a volume as a tar archive. This and the next two requests need the header `Upgrade: mesoform-volume`.
    ExportVolume: POST "/mesoform/volumes/{instance}/export" [VOLUME, LIVE], Full, () => 101 Empty ();
    /// Replaces the data of an instance by one archive for each `path`.
    ImportVolumes: POST "/mesoform/volumes/{instance}/import" [VOLUME, DUMP, DATA, DESTINATION, ORIGIN, RISKS], Full, () => 101 Empty ();
    /// Restores an archive or a dump into scratch volumes, and deletes them. Data in the answer says why that is not possible.
    VerifyVolume: POST "/mesoform/volumes/{instance}/verify" [VOLUME, DUMP, DATA], Full, () => 101 Empty ();
    /// Lets this old copy take the place of the current one, which is kept.
    UseVolumes: POST "/mesoform/volumes/{instance}/use" [RISKS], Full, () => 101 Empty ();
    /// Moves the volumes of an instance, and those that an app mounts together with them.
    MoveVolumes: POST "/mesoform/volumes/{instance}/move" [DESTINATION], Full, () => 101 Empty ();
    /// The scheduled backups.
    ShowBackups: GET "/mesoform/backups" [REFRESH], Read, () => 200 Json backups::BackupStatus;
    /// Checks and stores their settings. Removing the secret `mesoform/backup` ends the schedule.
    ScheduleBackups: PUT "/mesoform/backups" [RISKS], Full, backups::BackupSettings => 200 Json backups::BackupStatus;
    /// Asks for a backup. It is over when `lastAttempt` has reached the returned time.
    StartBackup: POST "/mesoform/backups", Full, () => 202 Json Timestamp;
    /// Lets a restored cluster run jobs, backups and notifications.
    ConfirmRestore: POST "/mesoform/backups/confirm" [RISKS], Full, () => 200 Json backups::BackupStatus;
    /// Deletes old backups, except for the last good copy of each volume.
    PruneBackups: POST "/mesoform/backups/prune" [KEEP, DRY_RUN, RISKS], Full, () => 200 Json backups::PrunedBackups;
    /// Accepts that the last backup of an app is much smaller than earlier ones, or was only read, or that its import lacks objects.
    AcceptShrink: POST "/mesoform/backups/accept" [APP], Full, () => 200 Json backups::BackupStatus;
    /// Sends an encrypted file of the backups, in the protocol of volumes.
    ReadBackupFile: POST "/mesoform/backups/read" [BACKUP_FILE], Full, () => 101 Empty ();
    /// Stores the result of `mesoform backup verify`, or of an import.
    RecordVerification: PUT "/mesoform/backups/verification" [BACKUP_TIME], Full, backups::Verification => 200 Json backups::BackupStatus;
    /// The reserved resources of all frameworks, and the space that their volumes use.
    ListReservations: GET "/mesoform/reservations", Read, () => 200 Json volumes::Reservations;

    /// The tags of the stored images. The OCI distribution API below `/v2/` transfers the images.
    ListImages: GET "/mesoform/images", Read, () => 200 Json images::ImageList;
    /// Sets a tag without checking its content. The distribution API does both.
    TagImage: PUT "/mesoform/images", Full, images::StoredImage => 204 Empty ();
    /// Removes a tag. Its content stays until it is pruned.
    RemoveImage: DELETE "/mesoform/images" [IMAGE], Full, () => 204 Empty ();
    /// Removes the tags that `tagAge` selects, and returns them.
    RemoveUnusedTags: DELETE "/mesoform/images/unused" [TAG_AGE, DRY_RUN], Full, () => 200 Json images::ImageList;
    /// The images and files that must stay. The tags that `tagAge` selects do not count.
    ListUsedContent: GET "/mesoform/images/used" [TAG_AGE], Full, () => 200 Json images::UsedContent;
    /// Removes all other content from the schedulers' disks. A dry run also counts that of the tags that `tagAge` selects.
    PruneContent: POST "/mesoform/images/prune" [MIN_AGE, DRY_RUN, TAG_AGE], Full, () => 200 Json images::PruneResult;

    /// The stored secrets, and those that definitions name.
    ListSecrets: GET "/mesoform/secrets", Full, () => 200 Json secrets::SecretList;
    /// Sets the value of a secret. Running instances keep the old one.
    SetSecret: PUT "/mesoform/secrets/{*name}", Full, secrets::SecretValue => 200 Json secrets::SecretInfo;
    /// Exchanges the value of a secret with its previous one.
    RollBackSecret: POST "/mesoform/secret-rollback/{*name}", Full, () => 200 Json secrets::SecretInfo;
    /// Removes a stored secret, with its previous value.
    RemoveSecret: DELETE "/mesoform/secrets/{*name}" [IN_USE], Full, () => 204 Empty ();

    /// The jobs, each with its latest runs.
    ListJobs: GET "/mesoform/jobs" [PAGE], ReadFiltered, () => 200 Json Page<jobs::JobRow>;
    /// Creates or updates an array of jobs together.
    DeployJobs: POST "/mesoform/jobs" [DRY_RUN], Full, Value => 200 Json jobs::JobPlanList;
    /// A job with its definition and its runs.
    ShowJob: GET "/mesoform/job" [JOB], ReadFiltered, () => 200 Json jobs::JobDetails;
    /// Removes a job. `name` can be repeated.
    RemoveJobs: DELETE "/mesoform/job" [JOB], Full, () => 204 Empty ();
    /// Starts a run.
    StartRun: POST "/mesoform/job/runs" [JOB], Full, jobs::RunRequest => 200 Json jobs::RunNumbers;
    /// Kills the runs that have not ended.
    KillRuns: DELETE "/mesoform/job/runs" [JOB, RUN], Full, () => 200 Json jobs::RunNumbers;

    /// The output of an app's instances, or of one task.
    ReadLogs: GET "/mesoform/logs" [TARGET, LOGS, PERIOD], Full, () => 200 Events logs::LogEvent;
    /// Continues an interrupted stream of output.
    ResumeLogs: POST "/mesoform/logs" [TARGET, LOGS, PERIOD], Full, logs::Resume => 200 Events logs::LogEvent;
    /// The latest requests at all load balancers.
    ReadRequests: GET "/mesoform/requests" [REQUESTS], Full, () => 200 Json requests::RequestLog;
    /// Runs a command in a task. The request needs the header `Upgrade: mesoform-exec`.
    Exec: POST "/mesoform/exec" [TARGET, COMMAND], Full, () => 101 Empty ();
    /// Runs a command like `/mesoform/exec`, with another user, working directory or further variables.
    ExecCustom: POST "/mesoform/exec/custom" [TARGET, COMMAND, PROCESS], Full, tasks::CommandVariables => 101 Empty ();
    /// Connects to a port of a task. The request needs the header `Upgrade: mesoform-tcp`.
    Connect: POST "/mesoform/connect" [TARGET, PORT], Full, () => 101 Empty ();
    /// Connects to any TCP port at which an instance listens. The request needs the header `Upgrade: mesoform-forward`.
    Forward: POST "/mesoform/forward" [TARGET, PORT, PORT_CHECK], Full, () => 101 Empty ();

    /// The hosts that are drained.
    ListDrains: GET "/mesoform/drained", ReadFiltered, () => 200 Json drain::DrainList;
    /// A drained host, with its remaining instances.
    ShowDrain: GET "/mesoform/drained/{host}" [DRY_RUN], Full, () => 200 Json drain::DrainOrPreview;
    /// Moves the instances of a host to other hosts.
    Drain: PUT "/mesoform/drained/{host}", Full, () => 200 Json drain::Drain;
    /// Lets instances start on a host again.
    Undrain: DELETE "/mesoform/drained/{host}", Full, () => 204 Empty ();

    /// The agents with their resources and obstacles.
    ListAgents: GET "/mesoform/agents" [AGENT_FILTER, PAGE], ReadFiltered, () => 200 Json agents::AgentList;
    /// An agent, by its id or its host name.
    ShowAgent: GET "/mesoform/agents/{id}", ReadFiltered, () => 200 Json agents::AgentRow;
    /// Lists a folder of a sandbox, as the agent's route of Mesos.
    BrowseFiles: GET "/mesoform/agents/{id}/files/browse" [FILE], Full, () => 200 Json Value;
    /// Reads a part of a file, as the agent's route of Mesos.
    ReadFile: GET "/mesoform/agents/{id}/files/read" [FILE, RANGE], Full, () => 200 Json Value;
    /// Downloads a file, as the agent's route of Mesos.
    DownloadFile: GET "/mesoform/agents/{id}/files/download" [FILE], Full, () => 200 Bytes ();
    /// What an agent's container engine can do, and the configuration of an image, which it pulls if necessary.
    ShowEngine: GET "/mesoform/agents/{id}/engine" [ENGINE_IMAGE], Full, () => 200 Json agents::EngineReport;
    /// The usage of an agent's tasks, as its route of Mesos.
    ShowStatistics: GET "/mesoform/agents/{id}/monitor/statistics", Read, () => 200 Json Value;
    /// The tasks of all frameworks.
    ListTasks: GET "/mesoform/tasks" [TASK_FILTER, PAGE], ReadFiltered, () => 200 Json tasks::TaskList;
    /// A task with its labels, ports and statuses.
    ShowTask: GET "/mesoform/tasks/{id}" [FRAMEWORK], ReadFiltered, () => 200 Json tasks::TaskDetails;
    /// CPU time, memory and limits of running tasks.
    ListUsage: GET "/mesoform/usage" [TASK_FILTER, PAGE], Read, () => 200 Json cluster::UsageList;
    /// All frameworks.
    ListFrameworks: GET "/mesoform/frameworks", ReadFiltered, () => 200 Json frameworks::FrameworkList;

    /// The problems that the leading scheduler sees, and the receivers of notifications.
    ListProblems: GET "/mesoform/problems", Read, () => 200 Json monitoring::ProblemList;
    /// Sends a test to each receiver.
    TestReceivers: POST "/mesoform/problems/test", Full, () => 200 Json monitoring::ProblemList;
    /// Ends the problem of an agent whose host is gone for good.
    ForgetHost: DELETE "/mesoform/problems/agents/{host}", Full, () => 204 Empty ();
    /// Past deployments, changes, failures and problems. `app` may be a group.
    ListPastEvents: GET "/mesoform/history" [APP, PERIOD], Read, () => 200 Json monitoring::PastEventList;
    /// The CPUs, memory and disk that the cluster, a host or an app really uses.
    ShowLoad: GET "/mesoform/load" [APP, HOST], Read, () => 200 Json monitoring::LoadReport;
    /// The certificates for HTTPS at all load balancers.
    ListCertificates: GET "/mesoform/certificates", Read, () => 200 Json monitoring::CertificateList;

    /// The voters, masters and schedulers. It needs no leader.
    ShowHealth: GET "/mesoform/health", Read, () => 200 Json cluster::Health;
    /// The state of the master, scheduler or agent that answers.
    ShowStatus: GET "/mesoform/status", ReadFiltered, () => 200 Json status::ServiceStatus;
    /// Tells a client when to read again.
    WatchChanges: GET "/mesoform/changes", Read, () => 200 Events cluster::Change;

    /// The client, and what it may do.
    ShowSession: GET "/mesoform/session", Read, () => 200 Json tokens::Session;
    /// All tokens.
    ListTokens: GET "/mesoform/tokens", Operator, () => 200 Json tokens::TokenList;
    /// Creates a token.
    CreateToken: POST "/mesoform/tokens", Operator, tokens::NewToken => 201 Json tokens::CreatedToken;
    /// Revokes a token.
    RevokeToken: DELETE "/mesoform/tokens/{name}", Operator, () => 200 Json tokens::TokenInfo;
    /// The token for lasting user data. It is created if there is none.
    EnsureJoinToken: PUT "/mesoform/join-token", Operator, tokens::JoinTokenRequest => 200 Json tokens::CreatedToken;
    /// The agents that have joined with it and were not in the inventory, until a day after their loss.
    ListJoinedAgents: GET "/mesoform/joined-agents" [PROBE], Read, () => 200 Json agents::JoinedAgentList;
    /// After a restore: adds the agents that have joined since the backup, and ends the drains of their predecessors.
    AddJoinedAgents: PUT "/mesoform/joined-agents", Operator, agents::JoinedAgentList => 200 Json agents::JoinedAgentList;
    /// Takes an agent from that list, so that commands no longer log in to its host.
    ForgetJoinedAgent: DELETE "/mesoform/joined-agents/{host}", Full, () => 200 Json agents::JoinedAgentList;
}

impl RouteId {
    pub fn info(self) -> &'static RouteInfo {
        &ALL[self as usize]
    }
}

/// The route of a request, and the segments that stand for the first name in its path. `segments`
/// are decoded, and none is empty. `HEAD` counts as `GET`.
pub fn find<'a, 's>(
    method: &Method,
    segments: &'a [&'s str],
) -> Option<(&'static RouteInfo, &'a [&'s str])> {
    let method = if method == Method::HEAD { &Method::GET } else { method };
    let mut routes = ALL.iter().filter(|route| route.method == method);
    routes.find_map(|route| Some((route, first_argument(route.path, segments)?)))
}

/// The value of the header `Allow` for a path; `None` if no route has this path.
pub fn allowed_methods(segments: &[&str]) -> Option<String> {
    let methods =
        [Method::GET, Method::HEAD, Method::PUT, Method::POST, Method::PATCH, Method::DELETE];
    let allowed = methods.iter().filter(|method| find(method, segments).is_some());
    let allowed: Vec<&str> = allowed.map(Method::as_str).collect();
    (!allowed.is_empty()).then(|| allowed.join(", ") + ", OPTIONS")
}

/// `None` if `segments` do not match `path`.
fn first_argument<'a, 's>(path: &str, segments: &'a [&'s str]) -> Option<&'a [&'s str]> {
    let patterns = || path.split('/').skip(1);
    let spare = segments.len().checked_sub(patterns().count())?;
    let (mut rest, mut argument) = (segments, None);
    for pattern in patterns() {
        let length = if pattern.starts_with("{*") { 1 + spare } else { 1 };
        let (taken, after) = rest.split_at_checked(length)?;
        if pattern.starts_with('{') {
            argument.get_or_insert(taken);
        } else if taken != [pattern] {
            return None;
        }
        rest = after;
    }
    rest.is_empty().then_some(argument.unwrap_or_default())
}
