// The answers of the routes below /mesoform/. A test of mesoform-api writes this file.

declare namespace Api {
  type Access = "read" | "full" | "kv" | "demand" | "join";
  type Action = "create" | "update" | "scale" | "remove" | "none" | "unknown";
  type AddressList = {
    apps: Record<string, Addresses>;
    is_labelled: boolean;
    guards_host_ports?: boolean;
  };
  type Addresses = {
    urls: Array<string>;
    names: Array<string>;
    warnings: Array<string>;
    private: boolean;
    access: string;
    url_hint?: string | null;
  };
  type AffectedApp = {
    app: string;
    instances: number;
    effect: DrainEffect;
    running_on: Array<string>;
  };
  type AgentEntry = {
    id: string;
    hostname: string;
    registered: boolean;
    deactivated: boolean;
    tasks: number;
    frameworks: Record<string, number>;
    resources?: unknown;
    used?: unknown;
  };
  type AgentError = {
    agent_id: string;
    message: string;
  };
  type AgentList = {
    total: number;
    offset: number;
    items: Array<AgentRow>;
    totals: AgentTotals;
  };
  type AgentRow = {
    id: string;
    host: string;
    address: string | null;
    state: AgentState;
    drained: boolean | null;
    is_deactivated?: boolean;
    obstacles: Array<Obstacle>;
    attributes: Record<string, string>;
    total: Amounts;
    used: Amounts;
    free: Amounts;
    tasks: number;
    registered_at: number | null;
    unreachable_since: number | null;
  };
  type AgentState = "active" | "unreachable" | "disconnected" | "recovering";
  type AgentStatus = {
    hostname: string;
    agent_id: string | null;
    registered: boolean;
    master: string | null;
    trouble: string | null;
    fenced: boolean;
    seen_leadership: number;
    seen_quorum: string | null;
    engine: ContainerEngine | null;
    tasks: Record<string, number>;
    pending_updates: number;
    privacy_problem?: string | null;
    private_ports?: Array<Array<unknown>>;
    findings?: Array<Problem>;
  };
  type AgentTotals = {
    agents: number;
    active: number;
    tasks: number;
    total: Amounts;
    used: Amounts;
    free: Amounts;
  };
  type Amounts = {
    cpus: number;
    mem: number;
    disk: number;
    gpus: number;
  };
  type AnyValuePage = {
    total: number;
    offset: number;
    items: Array<unknown>;
  };
  type AppList = {
    apps: Array<AppStatus>;
  };
  type AppPlan = {
    id: string;
    action: Action;
    instances: number;
    version: string | null;
    differences: Array<Difference>;
    fit: Fit | null;
    unusedVolumes?: Array<string>;
    oldSecrets?: Array<string>;
    missingSecrets?: Array<string>;
    preDeployTask?: string | null;
    waitsForPromotion?: boolean;
  };
  type AppProblem = {
    app: string;
    kind: ProblemKind;
    cause: string;
    deployment: string | null;
    is_update: boolean;
    canary_percent?: number | null;
    remedy?: string | null;
  };
  type AppSample = {
    count: number;
    ids: Array<string>;
  };
  type AppState = "running" | "deploying" | "waiting" | "failing" | "suspended" | "removing" | "unknown" | "finished" | "idle";
  type AppStatus = {
    id: string;
    version: string | null;
    state: AppState;
    wanted: number;
    required: number | null;
    scaling: Scaling | null;
    running: number;
    healthy: number | null;
    unhealthy: number;
    starting: number;
    stopping: number;
    ready: number;
    cpus: number;
    mem: number;
    unlimitedMem?: boolean;
    image: string | null;
    containers?: Array<string>;
    deployment: string | null;
    blockedBy?: Array<string>;
    waiting: string | null;
    problem: AppProblem | null;
    lastFailure: TaskFailure | null;
    deadline: Timestamp | null;
    canary?: CanaryStatus | null;
    rollback: Rollback | null;
    instances?: Array<InstanceStatus> | null;
    preDeploy?: string | null;
    oldSecrets?: Array<string>;
    phase?: Phase | null;
    pendingCheck?: string | null;
    verdict?: Verdict | null;
    undoesFailure?: boolean;
  };
  type Attempt = {
    number: number;
    taskId: string;
    agentId: string;
    host: string;
    launchedAt: Timestamp;
    endedAt: Timestamp | null;
    exitCode: number | null;
    message: string;
  };
  type Backup = {
    format: number;
    time: Timestamp;
    hasQuorum: boolean;
    content: Array<string>;
    volumes: Array<SavedVolume>;
    failedApps: Array<string>;
    unsaved?: Array<UnsavedVolume>;
    omissions?: Array<string>;
    recipient?: string;
    writer?: string;
    retention?: Retention;
    verification?: Verification;
    schedule?: string;
    isOfAllVolumes?: boolean;
  };
  type BackupStatus = {
    url: string | null;
    nextAt: Timestamp | null;
    runningSince: Timestamp | null;
    lastAttempt: Timestamp | null;
    backups: Array<Backup>;
    problems: Array<Problem>;
    omittedApps: Array<string>;
    schedule?: string;
    retention?: Retention;
    volumes?: VolumeSelection;
    writer?: string;
    runningApps?: Array<string>;
    warnings?: Array<string>;
  };
  type Blocked = "all" | "containers";
  type BlockedApp = {
    app: string;
    reason: string;
  };
  type CanaryFigures = {
    stable: VersionFigures;
    canary: VersionFigures;
    notices: Array<string>;
  };
  type CanaryStatus = {
    percent: number;
    stableVersion: string;
    wanted: number;
    ready: number;
  };
  type Certificate = {
    name: string;
    balancer: string;
    isAcme: boolean;
    expiresAt: Timestamp | null;
    error: string | null;
  };
  type CertificateList = {
    certificates: Array<Certificate>;
    notices: Array<string>;
  };
  type Change = {
    topics: Array<Topic>;
  };
  type CommandList = {
    commands: Array<CommandRun>;
  };
  type CommandRun = {
    id: string;
    app: string;
    isMigration: boolean;
    state: CommandState;
    startedAt: Timestamp;
    endedAt: Timestamp | null;
    host: string | null;
    task: string | null;
    exitCode: number | null;
    message: string;
    output: Array<string> | null;
  };
  type CommandState = "waiting" | "running" | "succeeded" | "failed" | "unknown";
  type ContainerEngine = {
    kind: string;
    version: string;
    socket: string;
  };
  type ContainerStatus = {
    name: string;
    state: string;
    startedAt?: Timestamp | null;
    finishedAt?: Timestamp | null;
    healthy: boolean | null;
    message?: string;
  };
  type ContentUsage = {
    bytes: number;
    limitBytes: number;
    unusedBytes: number;
    missing: number;
    incomplete: Array<string>;
  };
  type CopyHistory = {
    origin: string | null;
    createdAt: Timestamp | null;
    leftAt: Timestamp | null;
    mayHaveRunOn: boolean;
    missing?: Array<string>;
  };
  type CreatedToken = {
    name: string;
    access: Access;
    prefix?: string | null;
    created: string;
    expires: string | null;
    token: string;
  };
  type CurrentProblem = {
    kind: KindOfProblem;
    subject: string;
    cause: string;
    cure: string;
    warning?: boolean;
    host?: string | null;
    peers?: Array<string>;
    apps?: Array<string>;
    replaces?: KindOfProblem | null;
    happened?: Timestamp | null;
    since: Timestamp;
  };
  type DemandResult = {
    instances: number | null;
    paused: boolean;
  };
  type DeployPlan = {
    deploymentId: string | null;
    apps: Array<AppPlan>;
    changedGroups: Record<string, Action>;
    lockedBy: Array<string>;
    retried?: Array<string>;
    canary?: string | null;
    warnings: Array<string>;
    jobs?: Array<JobPlan>;
    removedLast?: Array<string>;
    attachedTo?: string | null;
    waits?: Turn | null;
    risks?: Array<Risk>;
    safeguards?: boolean;
    registryImages?: Array<string>;
    onFailure?: OnFailure | null;
    rejection?: string | null;
    isOutdated?: boolean;
    rollback?: RollbackPlan | null;
  };
  type Difference = {
    field: string;
    before: unknown;
    after: unknown;
  };
  type Drain = {
    host: string;
    since: Timestamp;
    instances: Array<string>;
    waiting: Array<BlockedApp>;
  };
  type DrainEffect = "moves" | "stops" | "unknown" | "restarts" | "waits";
  type DrainList = {
    hosts: Array<Drain>;
  };
  type DrainOrPreview = DrainPreview | Drain;
  type DrainPreview = {
    host: string;
    apps: Array<AffectedApp>;
  };
  type DrainedHost = {
    host: string;
    since: Timestamp | null;
    instances: number;
  };
  type EngineReport = {
    obstacle: string | null;
    image: unknown;
    error: string | null;
    digest: string | null;
  };
  type FailureOutput = {
    task: string | null;
    lines: Array<string> | null;
  };
  type FencedEntry = {
    id: string | null;
    hostname: string;
    seen_quorum: string | null;
    seen_leadership: number;
  };
  type Fit = {
    fits: boolean;
    needed: number;
    placed: number;
    reason: string | null;
  };
  type FrameworkEntry = {
    id: string;
    name: string;
    connected: boolean;
    recovered: boolean;
    tasks: number;
    keeps_offers: boolean;
    ignored: Array<string>;
  };
  type FrameworkList = {
    items: Array<FrameworkRow>;
  };
  type FrameworkRow = {
    id: string;
    name: string;
    state: FrameworkState;
    user: string;
    host: string | null;
    roles: Array<string>;
    webui_url: string | null;
    tasks: number;
    ended_tasks: number;
    offers: number;
    used: Amounts;
    offered: Amounts;
    registered_at: number | null;
  };
  type FrameworkState = "connected" | "disconnected" | "completed" | "recovered";
  type Health = {
    cluster: string;
    served_by: ServedBy;
    healthy: boolean;
    problems: Array<string>;
    jobs_with_problems?: number;
    job_problems?: Array<JobProblem>;
    external_etcd: boolean;
    quorum: Array<Member>;
    masters: Array<Member>;
    schedulers: Array<Member>;
  };
  type HostLoad = {
    now: Load;
    capacity: Load;
  };
  type ImageList = {
    images: Array<StoredImage>;
  };
  type InstanceCounts = {
    wanted: number;
    running: number;
    staged: number;
    total: number;
    queued: number;
  };
  type InstanceState = "staging" | "starting" | "healthy" | "unhealthy" | "stopping" | "unreachable" | "unknown" | "running";
  type InstanceStatus = {
    id: string;
    host: string;
    address?: string | null;
    ports: Array<number>;
    state: InstanceState;
    index?: number | null;
    number?: number | null;
    outdated: boolean;
    canary?: boolean;
    old_secrets?: Array<string>;
    version: string;
    seconds: number;
    unconfirmed?: boolean;
    containers?: Array<ContainerStatus>;
  };
  type InvalidApp = {
    app: string;
    cause: string;
  };
  type JobDetails = {
    name: string;
    state: JobState;
    schedule: string | null;
    timeZone: string | null;
    parents: Array<string>;
    nextRun: Timestamp | null;
    runs: Array<Run>;
    nextRuns: Array<NextRun>;
    awaitedParents: Array<string>;
    children: Array<string>;
    related: Array<RelatedJob>;
    successCount: number;
    errorCount: number;
    errorsSinceLastSuccess: number;
    lastSuccess: Timestamp | null;
    lastError: Timestamp | null;
    lastSkip: Skip | null;
    job: unknown;
  };
  type JobPlan = {
    missingSecrets?: Array<string>;
    name: string;
    change: Action;
    runsAtOnce: boolean | null;
    announcement: string | null;
    differences: Array<Difference>;
  };
  type JobPlanList = {
    jobs: Array<JobPlan>;
    warnings: Array<string>;
  };
  type JobProblem = {
    job: string;
    kind: JobProblemKind;
    run: number;
    cause: string;
    remedy: string;
  };
  type JobProblemKind = "failing" | "waiting" | "stuck" | "overdue" | "unknown";
  type JobRow = {
    name: string;
    state: JobState;
    schedule: string | null;
    timeZone: string | null;
    parents: Array<string>;
    nextRun: Timestamp | null;
    runs: Array<Run>;
  };
  type JobRowPage = {
    total: number;
    offset: number;
    items: Array<JobRow>;
  };
  type JobState = "starting" | "running" | "unreachable" | "retrying" | "stopping" | "succeeded" | "failed" | "timed-out" | "lost" | "killed" | "unknown" | "new" | "disabled" | "waiting" | "queued";
  type JoinedAgent = {
    host: string;
    address: string;
    host_key: string | null;
    joined_at: Timestamp;
    is_expected: boolean;
  };
  type JoinedAgentList = {
    agents: Array<JoinedAgent>;
  };
  type KeptBecause = "unknown" | "ready" | "starting";
  type KindOfProblem = "cluster" | "outage" | "host" | "memory" | "memory-kill" | "clock" | "certificate" | "voter" | "master" | "scheduler" | "agent" | "balancer" | "dns" | "agent-report" | "balancer-report" | "dns-report" | "restarted" | "repaired" | "obstacle" | "checks" | "unreplaced" | "live-restore" | "kernel" | "kernel-file" | "disk-space" | "disk-inodes" | "disk-speed" | "overlay-service" | "tunnel" | "tunnel-filter" | "tunnel-mtu" | "tunnel-plain" | "overlay" | "dns-filter" | "service-addresses" | "store" | "app" | "responses" | "spread" | "exposure" | "job" | "backup" | "backup-gap" | "old-copy" | "import" | "verification" | "missing-objects" | "unsaved-volume" | "unsaved-path" | "unsaved-by-dump" | "receiver" | "test" | "unknown";
  type Leader = {
    revision?: number | null;
    host: string;
    http: string;
    agents?: string | null;
    scheme?: string | null;
  };
  type Load = {
    cpus: number;
    memoryBytes: number;
    diskBytes: number;
  };
  type LoadPoint = {
    time: Timestamp;
    load: Load;
  };
  type LoadReport = {
    now: Load | null;
    capacity: Load;
    day: Array<LoadPoint>;
    missing: Array<string>;
    hosts: Record<string, HostLoad>;
    apps: Record<string, Load>;
  };
  type LogEvent = {
    type: "instance";
    task: string;
    name: string;
    host: string;
    ended: boolean;
    position: string;
  } | {
    type: "lines";
    task: string;
    stream: LogStream;
    lines: Array<string>;
    times: Array<Timestamp>;
    position: string;
  } | {
    type: "bytes";
    task: string;
    base64: string;
    hasGap: boolean;
    position: string;
  } | {
    type: "reached";
    time: Timestamp | null;
  } | {
    type: "finished";
    task: string;
    position: string;
  } | {
    type: "notice";
    message: string;
  } | {
    type: "ping";
  } | {
    type: "end";
    complete: boolean;
  } | {
    type: "unknown";
  };
  type LogStream = "stdout" | "stderr";
  type LoggedRequest = {
    time: Timestamp;
    balancer: string;
    app: string | null;
    client: string;
    method: string;
    target: string;
    status: number | null;
    millis: number;
    instance: string | null;
    canary: boolean;
    cause: string | null;
  };
  type MasterStatus = {
    leading: boolean;
    leadership: number | null;
    quorum: string | null;
    leader: Leader | null;
    agents: Array<AgentEntry>;
    fenced: Array<FencedEntry>;
    frameworks: Array<FrameworkEntry>;
  };
  type Member = {
    host: string;
    address: string;
    leader: boolean;
    reachable: boolean;
    version: string | null;
    problem: string | null;
    is_out_of_space?: boolean;
    findings?: Array<Problem>;
  };
  type NextRun = {
    time: Timestamp;
    local: string;
  };
  type Obstacle = {
    blocks: Blocked;
    reason: string;
  };
  type OnFailure = "undo" | "keepTrying" | "unknown";
  type Origin = {
    remotes: Array<string>;
    firstCommits: Array<string>;
    folder: string | null;
    parent: string | null;
  };
  type PartResult = {
    state: PartState;
    cause: string;
  };
  type PartState = "loaded" | "only-read" | "failed" | "unknown";
  type PastEvent = {
    timestamp: Timestamp;
    kind: string;
    apps: Array<string>;
    message: string;
    author: string | null;
    deployment: string | null;
    release?: ReleaseEvent | null;
  };
  type PastEventList = {
    events: Array<PastEvent>;
  };
  type PastRelease = {
    version: string;
    isRollback: boolean;
    changed: Array<string>;
    commit?: string | null;
    author?: string | null;
    failure: string | null;
  };
  type PathChoice = {
    meaning: PathMeaning;
    isChosen: boolean;
    volume: string | null;
  };
  type PathMeaning = "send" | "copy" | "empty" | "host" | "unknown";
  type Phase = "migration" | "canary" | "rolling" | "undoing" | "unknown" | "dependencies";
  type Problem = {
    kind: KindOfProblem;
    subject: string;
    cause: string;
    cure: string;
    warning?: boolean;
    host?: string | null;
    peers?: Array<string>;
    apps?: Array<string>;
    replaces?: KindOfProblem | null;
    happened?: Timestamp | null;
  };
  type ProblemKind = "crashing" | "unhealthy" | "waiting" | "staging" | "unreachable" | "stalled" | "unknown" | "migration" | "secret";
  type ProblemList = {
    problems: Array<CurrentProblem>;
    warnings?: Array<CurrentProblem>;
    receivers: Array<ReceiverStatus>;
  };
  type Project = {
    group: string;
    origin: Origin;
    services: Record<string, string>;
    paths: Record<string, PathChoice>;
    images: Record<string, ResolvedImage>;
    variables: Array<string>;
    hadEnvFile: boolean;
    published: Record<string, number>;
    opened: Array<string>;
    successors: Array<string>;
    mergedFiles: Array<string>;
    notRestarted?: Array<string>;
    ports?: Record<string, number>;
  };
  type ProjectStatus = {
    project: Project | null;
    runningImages: Record<string, string>;
    addresses: Record<string, string>;
    hasAddresses: boolean;
    keepsNumbers: boolean;
    revision: string | null;
  };
  type PruneResult = {
    hosts: Array<PrunedHost>;
  };
  type PrunedBackups = {
    times: Array<Timestamp>;
  };
  type PrunedHost = {
    address: string;
    freedBytes: number;
    recentBytes: number;
    error: string | null;
  };
  type ReceiverStatus = {
    name: string;
    error: string | null;
  };
  type RelatedJob = {
    name: string;
    state: JobState;
    parents: Array<string>;
  };
  type ReleaseEvent = {
    state: ReleaseState;
    isRollback: boolean;
    change: string;
    commit: string | null;
  };
  type ReleaseList = {
    releases: Array<PastRelease>;
  };
  type ReleaseState = "begun" | "finished" | "givenUp" | "unknown";
  type RequestLog = {
    requests: Array<LoggedRequest>;
    position: string;
    notices: Array<string>;
  };
  type Reservations = Record<string, unknown>;
  type ResolvedImage = {
    digest: string;
    resolvedAt: Timestamp;
    isPulled?: boolean;
  };
  type Retention = {
    keepSeconds: number;
    thinSeconds: number | null;
  };
  type Risk = {
    kind: string;
    loss: string;
    safeWay: string;
  };
  type Rollback = {
    deployment: string;
    version: string;
    app: string;
    timestamp: Timestamp;
    reason: string;
    undo?: Undo | null;
  };
  type RollbackList = {
    rollbacks: Array<Rollback>;
  };
  type RollbackPlan = {
    version: string | null;
    alreadyUndone: boolean;
    kept: Record<string, string>;
  };
  type Run = {
    number: number;
    state: JobState;
    trigger: Trigger;
    due: Timestamp;
    endedAt: Timestamp | null;
    exitCode: number | null;
    message: string;
    attempts?: Array<Attempt>;
  };
  type RunNumbers = {
    runs: Array<number>;
  };
  type Sample = {
    time: Timestamp;
    demand: number | null;
    wanted: number;
    running: number;
  };
  type SavedVolume = {
    app: string;
    instance: string;
    containerPath: string | null;
    file: string;
    bytes: number;
    covers?: Array<string>;
    retriedAt?: Timestamp;
    shrunkFrom?: number;
    isSnapshot?: boolean;
    changedDatabase?: string;
  };
  type Scaling = {
    metric: string | null;
    min: number;
    max: number | null;
    target: number | null;
    unit: string;
    priority: number;
    preemptible: boolean;
    paused: boolean;
    demand: number | null;
    problem: string | null;
    fallsInSeconds: number | null;
  };
  type ScalingDecision = {
    time: Timestamp;
    from: number;
    to: number;
    reason: string;
  };
  type ScalingDetails = {
    id: string;
    instances: number;
    metric: string | null;
    min: number;
    max: number | null;
    target: number | null;
    unit: string;
    priority: number;
    preemptible: boolean;
    paused: boolean;
    demand: number | null;
    problem: string | null;
    fallsInSeconds: number | null;
    decisions: Array<ScalingDecision>;
    samples: Array<Sample>;
  };
  type SchedulerStatus = {
    cluster: string;
    host: string;
    leading: boolean;
    leader: Leader | null;
    framework_id: string | null;
    connected_master: string | null;
    refused: string | null;
    apps: number | null;
    instances: InstanceCounts | null;
    deployments: number | null;
    waiting: Array<WaitingApp>;
    drained: Array<DrainedHost>;
    apps_with_problems: number;
    app_problems: Array<AppProblem>;
    jobs_with_problems: number;
    job_problems: Array<JobProblem>;
    backup_problems?: Array<Problem>;
    problems?: Array<Problem>;
    serves_endpoints: boolean;
    unused_volume_count: number;
    unused_volumes: Array<UnusedVolume>;
    invalid_apps?: Array<InvalidApp>;
    public_apps: AppSample;
    unprotected_apps: AppSample;
    apps_with_old_secrets: AppSample;
    apps_on_one_host?: Array<string>;
    content?: ContentUsage | null;
    safeguards?: boolean;
  };
  type SecretInfo = {
    name: string;
    origin: SecretOrigin;
    changedAt: Timestamp | null;
    apps: Array<string>;
    jobs: Array<string>;
    staleApps: Array<string>;
    databases?: Array<string>;
    problem: string | null;
    hasPrevious?: boolean;
    hasOldKey?: boolean;
  };
  type SecretList = {
    secrets: Array<SecretInfo>;
  };
  type SecretOrigin = "missing" | "unknown" | "stored" | "file";
  type ServedBy = {
    service: string;
    host: string;
    version: string;
  };
  type ServiceStatus = MasterStatus | SchedulerStatus | AgentStatus;
  type Session = {
    name: string;
    access: Access;
  };
  type Skip = {
    due: Timestamp;
    reason: string;
  };
  type Started = {
    version: string;
    deploymentId: string;
  };
  type StartedCommand = {
    id: string;
    omittedVolumes: Array<string>;
  };
  type StatusRow = {
    state: string;
    timestamp: number | null;
    healthy: boolean | null;
    message: string | null;
    reason: string | null;
  };
  type StoredImage = {
    name: string;
    digest: string;
    ids: Array<string>;
    architectures: Array<string>;
    bytes: number;
    pushedAt: Timestamp;
  };
  type TaskDetails = {
    id: string;
    name: string;
    app: string | null;
    framework_id: string;
    framework_name: string;
    agent_id: string;
    host: string | null;
    agent_address: string | null;
    state: string;
    healthy: boolean | null;
    message: string | null;
    resources: Amounts;
    image: string | null;
    started_at: number | null;
    updated_at: number | null;
    sandbox: string;
    labels: Record<string, string>;
    ports: string | null;
    statuses: Array<StatusRow>;
  };
  type TaskFailure = {
    appId: string;
    host: string;
    message: string;
    state: string;
    taskId: string;
    timestamp: Timestamp;
    version: string;
    slaveId: string;
  };
  type TaskList = {
    total: number;
    offset: number;
    items: Array<TaskRow>;
    states: Record<string, number>;
  };
  type TaskRow = {
    id: string;
    name: string;
    app: string | null;
    framework_id: string;
    framework_name: string;
    agent_id: string;
    host: string | null;
    agent_address: string | null;
    state: string;
    healthy: boolean | null;
    message: string | null;
    resources: Amounts;
    image: string | null;
    started_at: number | null;
    updated_at: number | null;
    sandbox: string;
  };
  type TaskUsage = {
    id: string;
    agent_id: string;
    host: string | null;
    timestamp: number | null;
    cpu_seconds: number | null;
    cpus_limit: number | null;
    mem_bytes: number | null;
    mem_limit_bytes: number | null;
  };
  type Timestamp = string;
  type TokenInfo = {
    name: string;
    access: Access;
    prefix?: string | null;
    created: string;
    expires: string | null;
  };
  type TokenList = {
    tokens: Array<TokenInfo>;
  };
  type Topic = "deployments" | "agents" | "tasks" | "frameworks" | "apps" | "jobs" | "health";
  type Trigger = "schedule" | "parents" | "manual" | "unknown";
  type Turn = {
    reason: string;
    isMigration: boolean;
    ticket: Timestamp;
  };
  type Undo = {
    deployment: string | null;
    restored: Array<string>;
    kept: Record<string, KeptBecause>;
    unprotected: Array<string>;
    hasMigrated: boolean;
    commit?: string | null;
    author?: string | null;
  };
  type UnsavedVolume = {
    app: string;
    instance: string;
    containerPath: string | null;
  };
  type UnusedVolume = {
    app: string;
    path: string;
    host: string;
    delete_at: Timestamp | null;
  };
  type UsageList = {
    total: number;
    offset: number;
    items: Array<TaskUsage>;
    errors: Array<AgentError>;
  };
  type UsedContent = {
    images: Array<string>;
    files: Array<string>;
    users: Record<string, Array<string>>;
  };
  type Verdict = "ready" | "pending" | "unknown" | "canaryReady" | "failed";
  type Verification = {
    time: Timestamp;
    failures: number;
    onlyRead: number;
    parts?: Record<string, PartResult>;
    isPartial?: boolean;
  };
  type Version = {
    version: string;
    outcome: VersionOutcome;
    changed: Array<string> | null;
    isUndone?: boolean;
    commit?: string | null;
    author?: string | null;
  };
  type VersionFigures = {
    version: string;
    requests: number;
    errors: number;
    medianMillis: number | null;
    p99Millis: number | null;
  };
  type VersionList = {
    versions: Array<string>;
    history: Array<Version>;
  };
  type VersionOutcome = "neverReady" | "unknown" | "ready" | "untested";
  type Volume = {
    id: string;
    app: string;
    instance: string;
    containerPath: string;
    sizeMiB: number;
    host: string;
    agentId: string;
    task: string | null;
    state: VolumeState;
    deleteAt: Timestamp | null;
    retentionSeconds: number | null;
    appExists: boolean;
    backedUpAt?: Timestamp;
    history?: CopyHistory;
  };
  type VolumeList = {
    volumes: Array<Volume>;
  };
  type VolumeSelection = "all" | "labelled";
  type VolumeState = "creating" | "in-use" | "stopped" | "missing" | "deleting" | "unknown" | "unused" | "retained" | "copying" | "replaced" | "loading";
  type WaitingApp = {
    app: string;
    instances: number;
    reason: string;
    since: Timestamp;
  };
}
