//! The labels for autoscaling and priorities. `docs/autoscaling.md` describes them.

use super::{AppDefinition, AppId, Problems};
use mesoform_endpoints::traffic::{HOLD_LABEL, METRIC_LABEL, MIN_LABEL};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

const PREFIX: &str = "MESOFORM_SCALE_";
const MAX_LABEL: &str = "MESOFORM_SCALE_MAX";
const TARGET_LABEL: &str = "MESOFORM_SCALE_TARGET";
const DOWN_DELAY_LABEL: &str = "MESOFORM_SCALE_DOWN_DELAY_SECONDS";
const PATH_LABEL: &str = "MESOFORM_SCALE_PATH";
const FIELD_LABEL: &str = "MESOFORM_SCALE_FIELD";
const APP_LABEL: &str = "MESOFORM_SCALE_APP";
const PORT_LABEL: &str = "MESOFORM_SCALE_PORT_INDEX";
const PRIORITY_LABEL: &str = "MESOFORM_PRIORITY";
const PREEMPTIBLE_LABEL: &str = "MESOFORM_PREEMPTIBLE";
const LABELS: [&str; 12] = [
    METRIC_LABEL,
    MIN_LABEL,
    MAX_LABEL,
    TARGET_LABEL,
    DOWN_DELAY_LABEL,
    HOLD_LABEL,
    PATH_LABEL,
    FIELD_LABEL,
    APP_LABEL,
    PORT_LABEL,
    PRIORITY_LABEL,
    PREEMPTIBLE_LABEL,
];

const METRICS: &str = "cpu, requests, concurrency, polled, pushed or free";
const MAX_INSTANCES: i32 = 1_000_000;
/// The default maximum of an app that fills free resources.
const MAX_FILLING: u32 = 1000;
const DEFAULT_DOWN_DELAY: Duration = Duration::from_secs(60);

/// How an app's number of instances may change without a deployment.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ScalingPolicy {
    /// Larger is more important.
    pub priority: i32,
    /// Whether apps with a higher priority may take the resources of instances above `min`.
    pub is_preemptible: bool,
    pub min: u32,
    pub autoscaling: Option<Autoscaling>,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Autoscaling {
    pub metric: Metric,
    pub max: u32,
    /// The demand for one instance.
    pub target: f64,
    /// How long the demand must be lower before instances stop.
    pub down_delay: Duration,
}

/// The source of an app's demand, which is always the total of all instances.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Metric {
    /// Percent of the CPUs that one instance reserves.
    Cpu,
    /// Requests a second at the balancers.
    Requests,
    /// Open requests at the balancers.
    Concurrency,
    Polled(PolledNumber),
    Pushed,
    /// No demand: the app fills the free resources.
    Free,
}

/// A number that an app serves over HTTP.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PolledNumber {
    pub app: AppId,
    pub port_index: usize,
    pub path: String,
    /// `None`: the whole body is the number.
    pub field: Option<String>,
}

impl Metric {
    pub fn name(&self) -> &'static str {
        match self {
            Self::Cpu => "cpu",
            Self::Requests => "requests",
            Self::Concurrency => "concurrency",
            Self::Polled(_) => "polled",
            Self::Pushed => "pushed",
            Self::Free => "free",
        }
    }

    /// Follows a number in messages.
    pub fn unit(&self) -> &'static str {
        match self {
            Self::Cpu => " % CPU",
            Self::Requests => " requests/s",
            Self::Concurrency => " open requests",
            Self::Polled(_) | Self::Pushed | Self::Free => "",
        }
    }
}

impl ScalingPolicy {
    /// Labels with mistakes, which only a release without this check can have stored, have no effect.
    pub fn of(app: &AppDefinition) -> Self {
        let mut problems = Problems::default();
        let policy = Reader { app, problems: &mut problems, read: Vec::new() }.policy();
        problems.ok_if_empty(policy).unwrap_or_default()
    }

    pub(super) fn check(app: &AppDefinition, problems: &mut Problems) {
        let mut reader = Reader { app, problems, read: Vec::new() };
        if reader.has(METRIC_LABEL) && (app.runs_on_every_agent() || app.is_single_instance()) {
            let message = "excludes MESOFORM_EVERY_AGENT and MARATHON_SINGLE_INSTANCE_APP";
            reader.report(METRIC_LABEL, message.to_owned());
        }
        if reader.has(METRIC_LABEL) && app.is_resident() {
            let message =
                "excludes persistent volumes, whose stopped instances keep their resources";
            reader.report(METRIC_LABEL, message.to_owned());
        }
        reader.policy();
    }

    pub fn metric(&self) -> Option<&Metric> {
        self.autoscaling.as_ref().map(|autoscaling| &autoscaling.metric)
    }

    pub fn fills(&self) -> bool {
        self.metric() == Some(&Metric::Free)
    }

    /// The allowed number of instances that is closest to `count`.
    pub fn clamp(&self, count: u32) -> u32 {
        match &self.autoscaling {
            Some(autoscaling) if self.fills() => autoscaling.max,
            Some(autoscaling) => count.max(self.min).min(autoscaling.max),
            None => count,
        }
    }
}

/// The labels whose change replaces the instances of an app.
pub(super) fn other_labels(
    labels: &BTreeMap<String, String>,
) -> impl Iterator<Item = (&String, &String)> {
    labels.iter().filter(|(name, _)| !LABELS.contains(&name.as_str()))
}

struct Reader<'a> {
    app: &'a AppDefinition,
    problems: &'a mut Problems,
    read: Vec<&'static str>,
}

impl<'a> Reader<'a> {
    fn policy(mut self) -> ScalingPolicy {
        let metric = self.metric();
        let fills = metric == Some(Metric::Free);
        let priority = self.integer(PRIORITY_LABEL, -1_000_000..=1_000_000);
        let parse_flag = |text: &str| text.to_ascii_lowercase().parse().ok();
        let is_preemptible = self.parse(PREEMPTIBLE_LABEL, "true or false", parse_flag);
        let is_preemptible = is_preemptible.unwrap_or(fills);
        let has_min = self.has(METRIC_LABEL) || is_preemptible;
        let min = has_min.then(|| self.count(MIN_LABEL, 0..=MAX_INSTANCES)).flatten();
        let min = min.unwrap_or(u32::from(metric.is_some() && !fills));
        let is_metric_invalid = metric.is_none() && self.has(METRIC_LABEL);
        let autoscaling = metric.map(|metric| self.autoscaling(metric, min));
        if !is_metric_invalid {
            self.report_unread();
        }
        let priority = priority.unwrap_or(if fills { -1 } else { 0 });
        ScalingPolicy { priority, is_preemptible, min, autoscaling }
    }

    fn metric(&mut self) -> Option<Metric> {
        Some(match self.get(METRIC_LABEL)?.to_ascii_lowercase().as_str() {
            "cpu" => Metric::Cpu,
            "requests" => Metric::Requests,
            "concurrency" => Metric::Concurrency,
            "polled" => Metric::Polled(self.polled_number()),
            "pushed" => Metric::Pushed,
            "free" => Metric::Free,
            _ => {
                self.report(METRIC_LABEL, format!("must be {METRICS}"));
                return None;
            }
        })
    }

    fn autoscaling(&mut self, metric: Metric, min: u32) -> Autoscaling {
        let max = self.count(MAX_LABEL, 1..=MAX_INSTANCES);
        if max.is_some_and(|max| max < min) {
            self.report(MAX_LABEL, format!("must not be less than the minimum, {min}"));
        }
        let max = max.unwrap_or(MAX_FILLING.max(min));
        if metric == Metric::Free {
            return Autoscaling { metric, max, target: 1.0, down_delay: Duration::ZERO };
        }
        self.require(MAX_LABEL, "the largest number of instances");
        self.require(TARGET_LABEL, "the demand that one instance should handle");
        let unit = if metric == Metric::Cpu { "%" } else { "" };
        let target = self.parse(TARGET_LABEL, "a number from 0.001 to 1e15", |text| {
            let number: f64 = text.strip_suffix(unit).unwrap_or(text).trim().parse().ok()?;
            (0.001..=1e15).contains(&number).then_some(number)
        });
        let down_delay = self.count(DOWN_DELAY_LABEL, 0..=86_400);
        let down_delay = down_delay.map_or(DEFAULT_DOWN_DELAY, |it| Duration::from_secs(it.into()));
        if min == 0 {
            self.count(HOLD_LABEL, 1..=600);
            self.check_start_from_zero(&metric);
        }
        Autoscaling { metric, max, target: target.unwrap_or(1.0), down_delay }
    }

    fn check_start_from_zero(&mut self, metric: &Metric) {
        let cure = match metric {
            Metric::Cpu => "choose another metric".to_owned(),
            Metric::Polled(number) if number.app == self.app.id => {
                format!("poll another app ({APP_LABEL})")
            }
            _ => return,
        };
        let message = "this metric cannot be measured without an instance; set at least 1, or";
        self.report(MIN_LABEL, format!("{message} {cure}"));
    }

    fn polled_number(&mut self) -> PolledNumber {
        self.require(PATH_LABEL, "the path at which the app serves the number");
        let path = self.parse(PATH_LABEL, "a path that begins with /", |path| {
            let is_valid = path.starts_with('/') && path.bytes().all(|b| b.is_ascii_graphic());
            is_valid.then(|| path.to_owned())
        });
        let own_id = &self.app.id;
        let app = self.parse(APP_LABEL, "the id of an app", |id| {
            AppId::parse_in(id, &format!("{own_id}/..")).ok().filter(|_| !id.is_empty())
        });
        let port_index = self.count(PORT_LABEL, 0..=999).unwrap_or(0) as usize;
        if !self.has(APP_LABEL) && self.app.ports().nth(port_index).is_none() {
            self.report(PORT_LABEL, format!("the app has no port with the index {port_index}"));
        }
        let field = self.get(FIELD_LABEL).filter(|field| !field.is_empty()).map(str::to_owned);
        let app = app.unwrap_or_else(|| self.app.id.clone());
        PolledNumber { app, port_index, path: path.unwrap_or_default(), field }
    }

    fn report_unread(&mut self) {
        let app = self.app;
        for name in app.labels.keys().filter(|name| name.starts_with(PREFIX)) {
            let message = match name.as_str() {
                name if self.read.contains(&name) => continue,
                name if !LABELS.contains(&name) => {
                    let closest =
                        LABELS.iter().min_by_key(|known| strsim::levenshtein(name, known));
                    format!("is unknown; did you mean {}?", closest.unwrap_or(&METRIC_LABEL))
                }
                _ if !self.has(METRIC_LABEL) => {
                    format!("needs the label {METRIC_LABEL}: {METRICS}")
                }
                HOLD_LABEL => format!("needs {MIN_LABEL}=0, and a metric other than free"),
                _ => format!("has no effect with this {METRIC_LABEL}; remove it"),
            };
            self.report(name, message);
        }
    }

    fn has(&self, label: &str) -> bool {
        self.app.labels.contains_key(label)
    }

    fn get(&mut self, label: &'static str) -> Option<&'a str> {
        let app = self.app;
        let value = app.labels.get(label)?;
        self.read.push(label);
        Some(value.trim())
    }

    fn parse<T>(
        &mut self,
        label: &'static str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let parsed = parse(self.get(label)?);
        if parsed.is_none() {
            self.report(label, format!("must be {expected}"));
        }
        parsed
    }

    fn integer(&mut self, label: &'static str, range: RangeInclusive<i32>) -> Option<i32> {
        let number = self.get(label)?.parse().ok().filter(|number| range.contains(number));
        if number.is_none() {
            let (first, last) = range.into_inner();
            self.report(label, format!("must be an integer from {first} to {last}"));
        }
        number
    }

    fn count(&mut self, label: &'static str, range: RangeInclusive<i32>) -> Option<u32> {
        self.integer(label, range)?.try_into().ok()
    }

    fn require(&mut self, label: &str, meaning: &str) {
        if !self.has(label) {
            self.report(label, format!("is missing; set it to {meaning}"));
        }
    }

    fn report(&mut self, label: &str, message: String) {
        self.problems.add(&format!("/labels/{label}"), message);
    }
}
