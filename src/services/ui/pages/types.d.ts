// Types that several modules use, and the answers of the APIs (docs/cluster-api.md), as far as the pages read them.

/** What a template can show. Strings are always text. */
type View = import("./vendor/lit-html.js").TemplateResult | Node | string | number | symbol | null | undefined | View[];

/** Selects the colour of a state. */
type Tone = "good" | "busy" | "warn" | "bad" | "idle";

/** What a screen returns. */
interface Content {
  title: string;
  /** The screens above this one, as pairs of text and address. */
  crumbs?: [string, string][];
  badge?: View;
  subtitle?: View;
  actions?: View;
  body: View;
}

type FieldEvent = Event & { target: HTMLInputElement };

/** An app definition or a part of it. Users write these, so that any field can have any type. */
// biome-ignore lint/suspicious/noExplicitAny: see above
type Definition = Record<string, any>;

interface Page<T> {
  total: number;
  offset: number;
  items: T[];
}

interface Amounts {
  cpus: number;
  mem: number;
  disk: number;
}

interface AppOverview {
  id: string;
  /** `null` while the last instances of a destroyed app stop. */
  version: string | null;
  state: string;
  wanted: number;
  scaling: Scaling | null;
  running: number;
  starting: number;
  unhealthy: number;
  ready: number;
  healthy: number | null;
  cpus: number;
  mem: number;
  image: string | null;
  /** The names of the containers of a pod. */
  containers?: string[];
  deployment: string | null;
  waiting: string | null;
  problem: { kind: string; cause: string } | null;
  /** The rollback that has made the current version. */
  rollback: { reason: string; timestamp: string } | null;
  lastFailure: { message: string; host: string; state: string; taskId: string; timestamp: string } | null;
}

interface Scaling {
  /** `null` if the app has only a priority. */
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
}

interface ScalingDetails extends Scaling {
  id: string;
  instances: number;
  decisions: { time: string; from: number; to: number; reason: string }[];
  samples: { time: string; demand: number | null; wanted: number; running: number }[];
}

interface Volume {
  id: string;
  app: string;
  instance: string;
  containerPath: string;
  sizeMiB: number;
  host: string;
  agentId: string;
  task: string | null;
  state: string;
  deleteAt: string | null;
  appExists?: boolean;
}

interface Group {
  id: string;
  groups: Group[];
}

interface Addresses {
  urls: string[];
  names: string[];
  warnings: string[];
}

interface Instance {
  id: string;
  appId: string;
  host: string;
  slaveId: string;
  ports: number[];
  ipAddresses: { ipAddress: string }[];
  state: string;
  version: string;
  stagedAt: string;
  startedAt?: string;
  /** Only in a pod. `id` is that of the task. */
  containers?: { id: string; name: string; state: string; healthy: boolean | null }[];
  healthCheckResults?: { alive: boolean; consecutiveFailures: number; lastFailureCause?: string }[];
}

interface Deployment {
  id: string;
  version: string;
  affectedApps: string[];
  affectedPods: string[];
  currentActions: { action: string; app?: string; pod?: string }[];
  currentStep: number;
  totalSteps: number;
}

interface QueueItem {
  app?: { id: string };
  pod?: { id: string };
  count: number;
  since: string;
  delay: { overdue: boolean };
  processedOffersSummary: {
    reason: string;
    rejectSummaryLastOffers: { reason: string; declined: number; processed: number }[];
  };
}

/** A changed field. A missing value is `null`. */
interface Difference {
  field: string;
  before: unknown;
  after: unknown;
}

interface DryRun {
  warnings: string[];
  lockedBy: string[];
  apps: {
    id: string;
    action: string;
    differences: Difference[];
    fit: { fits: boolean; needed: number; placed: number; reason: string | null } | null;
  }[];
}

interface Agent {
  id: string;
  host: string;
  address: string | null;
  state: string;
  drained: boolean | null;
  obstacles: { blocks: string; reason: string }[];
  attributes: Record<string, string>;
  total: Amounts;
  used: Amounts;
  tasks: number;
  registered_at: number | null;
}

interface AgentPage extends Page<Agent> {
  totals: { agents: number; active: number; tasks: number; total: Amounts; used: Amounts };
}

interface Task {
  id: string;
  name: string;
  app: string | null;
  framework_id: string;
  framework_name: string;
  agent_id: string;
  host: string | null;
  state: string;
  healthy: boolean | null;
  message: string | null;
  resources: Amounts;
  image: string | null;
  started_at: number | null;
  updated_at: number | null;
  sandbox: string;
}

interface TaskDetails extends Task {
  labels: Record<string, string>;
  statuses: { state: string; timestamp: number | null; healthy: boolean | null; message: string | null }[];
}

interface Framework {
  id: string;
  name: string;
  state: string;
  user: string;
  host: string | null;
  roles: string[];
  webui_url: string | null;
  tasks: number;
  offers: number;
  used: Amounts;
  registered_at: number | null;
}

interface Usage {
  id: string;
  timestamp: number | null;
  cpu_seconds: number | null;
  mem_bytes: number | null;
}

interface Member {
  host: string;
  address: string;
  leader: boolean;
  reachable: boolean;
  version: string | null;
  problem: string | null;
}

interface Health {
  cluster: string;
  served_by: { service: string; host: string; version: string };
  healthy: boolean;
  problems: string[];
  jobs_with_problems?: number;
  job_problems?: JobProblem[];
  external_etcd: boolean;
  quorum: Member[];
  masters: Member[];
  schedulers: Member[];
}

interface JobProblem {
  job: string;
  kind: string;
  cause: string;
  remedy: string;
}

interface JobPlan {
  change: string;
  announcement?: string | null;
  differences?: Difference[];
}

interface JobRun {
  number: number;
  state: string;
  trigger: "schedule" | "parents" | "manual";
  due: string;
  endedAt: string | null;
  exitCode: number | null;
  message: string;
  attempts?: { number: number; taskId: string; host: string; launchedAt: string; endedAt: string | null }[];
}

interface RelatedJob {
  name: string;
  state: string;
  parents: string[];
}

interface JobRow extends RelatedJob {
  schedule: string | null;
  timeZone: string | null;
  nextRun: string | null;
  runs: JobRun[];
}

interface JobDefinition {
  name: string;
  description: string;
  command: string;
  container?: { image: string };
  cpus: number;
  mem: number;
  retries: number;
  maxCompletionTime: number;
  owner: string;
  disabled: boolean;
}

interface JobDetails extends JobRow {
  nextRuns: { time: string; local: string }[];
  awaitedParents: string[];
  related: RelatedJob[];
  successCount: number;
  errorCount: number;
  lastSkip: { due: string; reason: string } | null;
  job: JobDefinition;
}

interface SandboxFile {
  path: string;
  mode: string;
  size: number;
  mtime: number;
  uid: string;
}

type LogEvent =
  | { type: "instance"; task: string; name: string; host: string; position: string }
  | { type: "lines"; task: string; stream: string; lines: string[]; position: string }
  | { type: "finished"; task: string; position: string }
  | { type: "notice"; message: string }
  | { type: "ping" | "end" };
