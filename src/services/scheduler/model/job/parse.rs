//! Reads the definition of a job from the JSON of a request.

use super::container::JobContainer;
use super::definition::{Variable, parse_duration};
use super::{Counters, JobDefinition, JobName, Overlap, Schedule, cron, zone};
use crate::model::EnvValue;
use crate::model::read::{MAX_SECONDS, Object};
use crate::model::unknown_fields::{find_unknown, warn_unknown};
use crate::model::{Artifact, Constraint, Problems, SecretSource, Timestamp, hidden, unsupported};
use serde_json::Value;

const MAX_PARENTS: usize = 500;
const MAX_RETRIES: u64 = 1_000_000;
const MAX_HISTORY: u64 = 100;
/// Maximum length of the arguments of a run by hand, in bytes.
const MAX_ARGUMENTS: usize = 1024;
/// The largest integer that all readers of JSON keep exactly.
const MAX_COUNT: u64 = 1 << 53;
/// As in Chronos, a job with neither a schedule nor parents runs once, at once.
const ONCE: &str = "R1//PT24H";

const FIELDS: [&str; 44] = [
    "name",
    "schedule",
    "scheduleTimeZone",
    "parents",
    "command",
    "shell",
    "arguments",
    "environmentVariables",
    "env",
    "runAsUser",
    "cpus",
    "mem",
    "disk",
    "gpus",
    "container",
    "constraints",
    "fetch",
    "uris",
    "owner",
    "ownerName",
    "description",
    "disabled",
    "retries",
    "softError",
    "highPriority",
    "async",
    "epsilon",
    "maxCompletionTime",
    "concurrent",
    "executor",
    "executorFlags",
    "taskInfoData",
    "dataProcessingJobType",
    "successCount",
    "errorCount",
    "errorsSinceLastSuccess",
    "lastSuccess",
    "lastError",
    "overlap",
    "secrets",
    "retryDelay",
    "unreachableTimeout",
    "killGracePeriod",
    "historyLimit",
];

/// The fields, at any depth, whose values Chronos also accepts as the texts `true` and `false`.
const FLAGS: [&str; 11] = [
    "async",
    "cache",
    "concurrent",
    "dataProcessingJobType",
    "disabled",
    "executable",
    "extract",
    "forcePullImage",
    "highPriority",
    "shell",
    "softError",
];

/// The version of Chronos whose defaults apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dialect {
    V2,
    V3,
}

/// A definition with the counters that an export of Chronos contains.
#[derive(Debug, Clone, PartialEq)]
pub struct JobRequest {
    pub definition: JobDefinition,
    pub counters: Counters,
    /// The unknown fields of a job with neither a schedule nor parents, which may be meant as those.
    pub suspect_fields: Problems,
}

impl JobRequest {
    /// The result is only valid if no errors were added to `problems`. It is `None` without a
    /// valid name.
    pub fn read(
        mut value: Value,
        dialect: Dialect,
        now: Timestamp,
        problems: &mut Problems,
    ) -> Option<Self> {
        convert_flags(&mut value);
        convert_parts_shared_with_apps(&mut value);
        let object = Object::new(&value, "", problems)?;
        warn_unknown(&object, &FIELDS, problems);
        check_unsupported(&object, problems);
        hidden::check(&object, problems);
        let name = object.text("name", problems).or_else(|| object.required("name", problems));
        let name = name.and_then(|name| {
            JobName::parse(&name).map_err(|cause| problems.add("/name", cause)).ok()
        });
        let known_name = name.clone().unwrap_or_else(JobName::placeholder);
        let definition = read_definition(&object, known_name, dialect, now, problems);
        definition.validate(problems);
        let counters = read_counters(&object, problems);
        let suspect_fields = suspect_fields(&object, &definition);
        name.map(|_| Self { definition, counters, suspect_fields })
    }
}

fn suspect_fields(object: &Object<'_>, definition: &JobDefinition) -> Problems {
    let mut problems = Problems::default();
    let schedule = object.get("schedule").and_then(Value::as_str).unwrap_or_default();
    if schedule.trim().is_empty() && definition.parents.is_empty() {
        for (path, suggestion) in find_unknown(object, &FIELDS) {
            let message = format!(
                "unknown field, and without 'schedule' or 'parents' the job would run at once; \
                 correct or remove it{suggestion}"
            );
            problems.add(&path, message);
        }
    }
    problems
}

fn read_definition(
    object: &Object<'_>,
    name: JobName,
    dialect: Dialect,
    now: Timestamp,
    problems: &mut Problems,
) -> JobDefinition {
    let text = |name, problems: &mut Problems| object.text(name, problems).unwrap_or_default();
    let flag = |name, problems: &mut Problems| object.boolean(name, problems).unwrap_or_default();
    let amount = |name, default, problems: &mut Problems| {
        object.number(name, problems).filter(|amount| *amount != 0.0).unwrap_or(default)
    };
    let parents = read_parents(object, problems);
    let container = object.object("container", problems);
    let history_limit = object.integer("historyLimit", MAX_HISTORY, problems);
    if history_limit == Some(0) {
        problems.add("/historyLimit", "must be at least 1");
    }
    JobDefinition {
        name,
        schedule: read_schedule(object, !parents.is_empty(), now, problems),
        parents,
        command: text("command", problems),
        shell: object.boolean("shell", problems).unwrap_or(true),
        arguments: object.text_list("arguments", problems).unwrap_or_default(),
        environment_variables: read_variables(object, problems),
        run_as_user: text("runAsUser", problems),
        cpus: amount("cpus", 0.1, problems),
        mem: amount("mem", 128.0, problems),
        disk: amount("disk", 256.0, problems),
        container: container.and_then(|container| JobContainer::read(&container, problems)),
        constraints: Constraint::read_all(object, problems).unwrap_or_default(),
        fetch: Artifact::read_all(object, problems).unwrap_or_default(),
        uris: object.text_list("uris", problems).unwrap_or_default(),
        owner: text("owner", problems),
        owner_name: text("ownerName", problems),
        description: text("description", problems),
        disabled: flag("disabled", problems),
        retries: object.integer("retries", MAX_RETRIES, problems).map_or(2, |count| count as u32),
        soft_error: flag("softError", problems),
        high_priority: flag("highPriority", problems),
        is_async: flag("async", problems),
        epsilon: match read_seconds(object, "epsilon", problems) {
            Some(_) => object.text("epsilon", problems),
            None => (dialect == Dialect::V2).then(|| "PT60S".to_owned()),
        },
        max_completion_time: read_seconds(object, "maxCompletionTime", problems).unwrap_or(0),
        overlap: read_overlap(object, dialect, problems),
        secrets: SecretSource::read_all(object, problems).unwrap_or_default(),
        retry_delay: read_seconds(object, "retryDelay", problems),
        unreachable_timeout: read_seconds(object, "unreachableTimeout", problems),
        kill_grace_period: read_seconds(object, "killGracePeriod", problems),
        history_limit: history_limit.map(|limit| limit as usize),
    }
}

fn read_schedule(
    object: &Object<'_>,
    has_parents: bool,
    now: Timestamp,
    problems: &mut Problems,
) -> Option<Schedule> {
    let text = object.string("schedule", problems).filter(|text| !text.trim().is_empty());
    let mut zone = object.string("scheduleTimeZone", problems).unwrap_or_default();
    if !zone.is_empty()
        && let Err(cause) = zone::find(&zone)
    {
        problems.add("/scheduleTimeZone", cause);
        zone.clear();
    }
    if has_parents {
        if text.is_some() {
            problems.warn("/schedule", "has no effect, since the job has parents");
        }
        return None;
    }
    let schedule = Schedule::parse(text.as_deref().unwrap_or(ONCE), &zone, now);
    let schedule = schedule.map_err(|cause| problems.add("/schedule", cause)).ok()?;
    if schedule.ignores_offset() {
        let message = format!("the offset of the start has no effect; its time is that in {zone}");
        problems.warn("/schedule", &message);
    }
    if let Some(fields) = cron::describe_six_fields(schedule.text()) {
        let message = format!("six fields begin with the second, and have no year: {fields}");
        problems.warn("/schedule", &message);
    }
    Some(schedule)
}

fn read_parents(object: &Object<'_>, problems: &mut Problems) -> Vec<JobName> {
    let names = object.text_list("parents", problems).unwrap_or_default();
    if names.len() > MAX_PARENTS {
        problems.add("/parents", format!("must not have more than {MAX_PARENTS} elements"));
    }
    let mut parents = Vec::new();
    for (index, name) in names.iter().take(MAX_PARENTS).enumerate() {
        match JobName::parse(name) {
            Ok(parent) if parents.contains(&parent) => {}
            Ok(parent) => parents.push(parent),
            Err(cause) => problems.add(&format!("/parents({index})"), cause),
        }
    }
    parents
}

fn read_variables(object: &Object<'_>, problems: &mut Problems) -> Vec<Variable> {
    let items = object.objects("environmentVariables", problems).unwrap_or_default();
    let read = |item: &Object<'_>| {
        warn_unknown(item, &["name", "value", "secret"], problems);
        let name = item.required("name", problems)?;
        Some(match item.string("secret", problems) {
            Some(secret) => Variable::Secret { name, secret },
            None => {
                Variable::Text { name, value: item.text("value", problems).unwrap_or_default() }
            }
        })
    };
    let mut variables: Vec<Variable> = items.iter().filter_map(read).collect();
    // As in apps.
    variables.extend(EnvValue::read_all(object, "env", problems).into_iter().flatten().map(
        |(name, value)| match value {
            EnvValue::Text(value) => Variable::Text { name, value },
            EnvValue::Secret { secret } => Variable::Secret { name, secret },
        },
    ));
    variables
}

fn read_overlap(object: &Object<'_>, dialect: Dialect, problems: &mut Problems) -> Overlap {
    match (object.choice("overlap", problems), object.boolean("concurrent", problems)) {
        (None | Some(Overlap::Allow), Some(true)) => Overlap::Allow,
        (Some(overlap), Some(true)) => {
            problems.add("/overlap", "must be 'allow' or missing, since 'concurrent' is true");
            overlap
        }
        (Some(overlap), _) => overlap,
        // Only Chronos 3 has the field `concurrent`.
        (None, None) if dialect == Dialect::V2 => Overlap::Skip,
        (None, _) => Overlap::Wait,
    }
}

/// A duration, rounded up to whole seconds.
fn read_seconds(object: &Object<'_>, name: &str, problems: &mut Problems) -> Option<u64> {
    let text = object.text(name, problems).filter(|text| !text.is_empty())?;
    let seconds = parse_duration(&text).map(|duration| duration.as_secs_f64().ceil() as u64);
    let seconds = seconds.filter(|seconds| *seconds <= MAX_SECONDS);
    if seconds.is_none() {
        let message = format!("'{text}' is not a duration such as 90 (seconds), PT30M or 2h");
        problems.add(&object.path(name), message);
    }
    seconds
}

fn read_counters(object: &Object<'_>, problems: &mut Problems) -> Counters {
    let count = |name, problems: &mut Problems| object.integer(name, MAX_COUNT, problems);
    let time = |name, problems: &mut Problems| {
        let text = object.string(name, problems).filter(|text| !text.is_empty())?;
        let message = "must be empty, or a time such as 2030-01-31T02:30:00Z";
        text.parse().map_err(|_| problems.add(&object.path(name), message)).ok()
    };
    Counters {
        success_count: count("successCount", problems).unwrap_or(0),
        error_count: count("errorCount", problems).unwrap_or(0),
        errors_since_last_success: count("errorsSinceLastSuccess", problems).unwrap_or(0),
        last_success: time("lastSuccess", problems),
        last_error: time("lastError", problems),
    }
}

fn check_unsupported(object: &Object<'_>, problems: &mut Problems) {
    let mut is_set = |name| object.text(name, problems).is_some_and(|text| !text.is_empty());
    let [executor, flags, data] = ["executor", "executorFlags", "taskInfoData"].map(&mut is_set);
    if executor {
        problems.add("/executor", "custom executors are not supported; call it in 'command'");
    }
    if object.number("gpus", problems).is_some_and(|gpus| gpus != 0.0) {
        problems.add("/gpus", unsupported::NO_GPUS);
    }
    let has_progress = object.boolean("dataProcessingJobType", problems) == Some(true);
    for (is_set, path) in [
        (flags, "/executorFlags"),
        (data, "/taskInfoData"),
        (has_progress, "/dataProcessingJobType"),
    ] {
        if is_set {
            problems.warn(path, "has no effect");
        }
    }
}

fn convert_flags(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(convert_flags),
        Value::Object(fields) => {
            for (name, value) in fields {
                let text = value.as_str().filter(|_| FLAGS.contains(&name.as_str()));
                match text.and_then(|text| text.to_lowercase().parse::<bool>().ok()) {
                    Some(flag) => *value = flag.into(),
                    None => convert_flags(value),
                }
            }
        }
        _ => {}
    }
}

/// Gives constraints and volumes the form that they have in apps.
fn convert_parts_shared_with_apps(job: &mut Value) {
    let constraints = job.get_mut("constraints").and_then(Value::as_array_mut);
    for operator in constraints.into_iter().flatten().filter_map(|parts| parts.get_mut(1)) {
        if operator.as_str().is_some_and(|name| name.eq_ignore_ascii_case("EQUALS")) {
            *operator = "IS".into();
        }
    }
    let volumes = job.pointer_mut("/container/volumes").and_then(Value::as_array_mut);
    for volume in volumes.into_iter().flatten().filter_map(Value::as_object_mut) {
        if volume.get("mode").is_none_or(Value::is_null) {
            volume.insert("mode".to_owned(), "RW".into());
        }
    }
}

/// Splits the arguments of a run by hand into words, as a shell does, but expands nothing.
/// # Errors
/// The cause, for users.
pub fn read_arguments(text: &str) -> Result<Vec<String>, String> {
    if text.len() > MAX_ARGUMENTS || text.contains('\0') {
        return Err(format!("may have at most {MAX_ARGUMENTS} bytes, and no zero character"));
    }
    shlex::split(text).ok_or_else(|| "a quotation is not closed".to_owned())
}
