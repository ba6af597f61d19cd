// Types that several modules use, and the answers of Marathon, Mesos and Chronos, as far as the pages read them.
// api.d.ts has the answers of mesoform's own routes.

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

interface Group {
  id: string;
  groups: Group[];
}

interface Instance {
  id: string;
  appId: string;
  host: string;
  /** Where the host is reached. Its name may not resolve. */
  address?: string | null;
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

type JobDetails = Api.JobDetails & { job: JobDefinition };

interface SandboxFile {
  path: string;
  mode: string;
  size: number;
  mtime: number;
  uid: string;
}
