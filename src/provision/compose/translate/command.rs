//! What runs in a container, when it starts, and how it is checked.

use super::draft::Draft;
use crate::node::{Fields, Node, Value};
use crate::read::Project;
use crate::remarks::Remarks;
use mesoform_api::labels::{EVERY_AGENT, MAY_END, STABLE_INDEX};
use serde_json::json;

impl Project {
    /// The words of a service's `entrypoint` after the program. In its app, they are the first of the `args`.
    pub fn entrypoint_arguments(&self, service: &str) -> Vec<String> {
        let entrypoint = self.services.get(service).and_then(|node| node.get("entrypoint"));
        let all = entrypoint.map(|node| words(node, &Remarks::default())).unwrap_or_default();
        all.into_iter().skip(1).collect()
    }
}

pub fn read<'a>(draft: &mut Draft<'a>, fields: &mut Fields<'a>) {
    let remarks = draft.context.remarks;
    let entrypoint = fields.take("entrypoint").map(|node| words(node, remarks));
    let command = fields.take("command").map(|node| words(node, remarks)).unwrap_or_default();
    let mut arguments = entrypoint.iter().flatten().cloned();
    if entrypoint.is_some() {
        draft.parameter("entrypoint", arguments.next().unwrap_or_default());
    }
    let mut arguments = Vec::from_iter(arguments.chain(command));
    if arguments.is_empty() && entrypoint.is_some_and(|words| words.is_empty()) {
        arguments = serde_json::from_value(draft.image_config["Cmd"].clone()).unwrap_or_default();
    }
    if !arguments.is_empty() {
        draft.set("args", json!(arguments));
    }
    let variables = fields
        .entries("environment")
        .into_iter()
        .filter_map(|(name, node)| Some((name.to_owned(), json!(node.text(remarks)?))));
    draft.set("env", serde_json::Map::from_iter(variables).into());
    let grace = fields.take("stop_grace_period").and_then(|node| node.seconds(remarks));
    draft.set("taskKillGracePeriodSeconds", json!(grace.unwrap_or(10)));

    fields
        .entries("depends_on")
        .into_iter()
        .for_each(|(name, node)| add_dependency(draft, name, node));
    if let Some(node) = draft.node.get("depends_on").filter(|_| keeps_addresses(draft)) {
        draft.restarts_with =
            node.entries(remarks).into_iter().map(|(name, _)| name.to_owned()).collect();
        let message = "nginx and HAProxy look a name up only at their start, and this cluster has no virtual IPs, which need the overlay network. \
            So this service is restarted after each update of these, but not after a crash; give it `resolver 127.0.0.11`";
        remarks.warn(&node.at, message);
    }
    health_check(draft, fields.inner("healthcheck"));
}

/// Comes after the number of instances is known.
pub fn restart_policy<'a>(draft: &mut Draft<'a>, fields: &mut Fields<'a>, deploy: &mut Fields<'a>) {
    let (remarks, mut policy) = (draft.context.remarks, deploy.inner("restart_policy"));
    policy.ignore(
        "delay max_attempts window",
        "has no effect: a service that fails is restarted, with growing pauses",
    );
    let Some(node) = policy.take("condition").or(fields.take("restart")) else {
        if may_be_command(draft) {
            draft.label(MAY_END.name, "true");
        }
        return;
    };
    match node.as_text().unwrap_or_default().to_lowercase().split(':').next().unwrap_or_default() {
        _ if draft.runs_once => {}
        "always" | "unless-stopped" | "any" | "" => {}
        "no" | "false" | "none" | "on-failure" if draft.instances.is_some() => {
            if draft.deployed().is_object() && draft.deployed()["labels"][MAY_END.name].is_null() {
                remarks.warn(&node.at, "from now on, the service stays stopped after an exit with status 0; `unless-stopped` restarts it as before");
            }
            draft.label(MAY_END.name, "true")
        }
        _ => remarks.warn(&node.at, "has no effect: this service is restarted whenever it ends"),
    }
}

/// Whether a service without `restart` stays stopped after an exit with status 0, as under Compose. A server is restarted,
/// and so is a service that an earlier version of mesoform has kept running.
fn may_be_command(draft: &Draft) -> bool {
    let (node, deployed) = (draft.node, draft.deployed());
    let is_server = ["ports", "expose", "healthcheck"].iter().any(|name| node.get(name).is_some());
    let labels = node.get("x-mesoform").and_then(|ours| ours.get("labels"));
    let has_slots = labels.is_some_and(|it| {
        [EVERY_AGENT.name, STABLE_INDEX.name].iter().any(|name| it.get(name).is_some())
    });
    let is_kept_running =
        deployed["instances"].as_u64() > Some(0) && deployed["labels"][MAY_END.name].is_null();
    !(draft.runs_once || is_server || has_slots || is_kept_running) && draft.instances.is_some()
}

/// Whether it would keep the address of an instance that is gone. Only in a cluster without lasting addresses.
fn keeps_addresses(draft: &Draft) -> bool {
    if draft.context.surroundings.status.as_ref().is_none_or(|it| it.has_addresses) {
        return false;
    }
    let name =
        draft.image.iter().filter_map(|image| image.rsplit('/').next()?.split([':', '@']).next());
    let variables = draft.image_config["Env"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|it| it.as_str()?.split_once("_VERSION=").map(|(name, _)| name));
    !draft.runs_once
        && name.chain(variables).any(|it| {
            ["nginx", "nginx-unprivileged", "haproxy"].contains(&it.to_lowercase().as_str())
        })
}

/// An app starts when its dependencies are healthy, and when their commands have succeeded. That meets each condition.
pub fn add_dependency(draft: &mut Draft, name: &str, node: &Node) {
    let (project, remarks) = (draft.context.project, draft.context.remarks);
    let mut fields = Fields::of(Some(node), remarks);
    let (condition, is_optional, restarts) =
        (fields.text("condition"), fields.flag("required") == Some(false), fields.flag("restart"));
    if condition.is_some_and(|it| {
        !["service_started", "service_healthy", "service_completed_successfully"].contains(&it)
    }) {
        remarks.error(&node.at, "the condition must be service_started, service_healthy or service_completed_successfully");
    }
    match (project.services.contains_key(name), project.inactive.contains(name)) {
        (true, _) => {
            draft.dependencies.insert(draft.context.app_id(name));
            draft
                .restarts_with
                .extend((restarts == Some(true) || draft.runs_once).then(|| name.to_owned()));
        }
        _ if is_optional => {}
        (_, true) => remarks.error(
            &node.at,
            format!(
                "the service {name} is in a profile that is not selected; add it with --profile"
            ),
        ),
        _ => remarks.error(&node.at, format!("there is no service '{name}'")),
    }
}

/// Missing values are those of the image.
fn health_check(draft: &mut Draft, mut fields: Fields) {
    let (remarks, of_image) = (draft.context.remarks, &draft.image_config["Healthcheck"]);
    let mut seconds = |key, name: &str, default: u64| {
        let own = fields.take(key).and_then(|node| node.seconds(remarks)).filter(|it| *it > 0);
        own.or(of_image[name]
            .as_u64()
            .filter(|it| *it > 0)
            .map(|nanoseconds| nanoseconds.div_ceil(1_000_000_000)))
            .unwrap_or(default)
    };
    let (interval, timeout, grace) = (
        seconds("interval", "Interval", 30),
        seconds("timeout", "Timeout", 30),
        seconds("start_period", "StartPeriod", 0),
    );
    // Failed checks are repeated early anyway.
    fields.skip("start_interval");
    // Compose waits this long for a first success.
    let retries = fields
        .take("retries")
        .and_then(|node| node.number(remarks))
        .or(of_image["Retries"].as_u64())
        .filter(|it| *it > 0)
        .unwrap_or(3);
    let grace = grace.saturating_add(interval.saturating_mul(retries)).min(86_400);
    let own = fields.take("test").map(|node| match &node.value {
        Value::Text(line) => vec!["CMD-SHELL".to_owned(), line.clone()],
        _ => words(node, remarks),
    });
    let test: Vec<String> = own
        .filter(|it| !it.is_empty())
        .or_else(|| serde_json::from_value(of_image["Test"].clone()).ok())
        .unwrap_or_default();
    let command = match test.split_first() {
        _ if fields.flag("disable") == Some(true) || draft.runs_once => return,
        Some((kind, rest)) if kind == "CMD" => json!(rest).to_string(),
        Some((kind, rest)) if kind == "CMD-SHELL" => rest.join(" "),
        Some((kind, _)) if kind != "NONE" => {
            return remarks.error(
                &draft.node.at,
                "the test of its `healthcheck` must begin with CMD, CMD-SHELL or NONE",
            );
        }
        _ => return,
    };
    draft.add("healthChecks", json!({
        "protocol": "COMMAND", "command": { "value": command }, "intervalSeconds": interval, "timeoutSeconds": timeout,
        "gracePeriodSeconds": grace, "delaySeconds": 0, "maxConsecutiveFailures": 0,
    }));
}

fn words(node: &Node, remarks: &Remarks) -> Vec<String> {
    let Value::Text(line) = &node.value else {
        return node
            .items()
            .iter()
            .filter_map(|item| item.text(remarks))
            .map(str::to_owned)
            .collect();
    };
    let (words, end) =
        remarks.check(&node.at, split(line).ok_or("a quote is not closed")).unwrap_or_default();
    if let Some(end) = end {
        remarks.warn(&node.at, format!("ends before `{end}`, as in Compose, since no shell runs it; for one, write [sh, -c, '…']"));
    }
    words
}

/// The words of `line`, and the operator of a shell at which they end.
fn split(line: &str) -> Option<(Vec<String>, Option<char>)> {
    let (mut words, mut word, mut quote, mut characters) =
        (Vec::new(), None::<String>, None, line.chars());
    while let Some(character) = characters.next() {
        match (character, quote) {
            ('\\', None | Some('"')) => word.get_or_insert_default().push(characters.next()?),
            (_, Some(open)) if character == open => quote = None,
            ('"' | '\'', None) => (quote, _) = (Some(character), word.get_or_insert_default()),
            (' ' | '\t' | '\r' | '\n', None) => words.extend(word.take()),
            (';' | '&' | '|' | '<' | '>', None) => {
                words.extend(word.filter(|it| {
                    character != '>' || !it.starts_with(|c: char| c.is_ascii_digit())
                }));
                return Some((words, Some(character)));
            }
            _ => word.get_or_insert_default().push(character),
        }
    }
    words.extend(word);
    quote.is_none().then_some((words, None))
}
