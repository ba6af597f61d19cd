//! Finds the values and the data that a deployment would take from running services.

use super::draft::{Draft, items, source_at};
use super::{Context, Translation};
use crate::node::Node;
use crate::remarks::{FROM_FILE, Found, VariableUse};
use mesoform_api::labels::EXPOSE;
use mesoform_api::risks::{Risk, RiskKind};
use std::collections::BTreeSet;
use std::path::Path;

/// Among the variables in a project's record, this begins the name of a file that has replaced `.env`.
const ENV_FILE: &str = "--env-file ";
/// The same for the name of a variable whose value came from the environment.
const EXPORTED: &str = "export ";

/// `selected` has the ids of the apps that are deployed.
pub fn find(
    context: Context,
    all: &[Draft],
    selected: &BTreeSet<String>,
    result: &mut Translation,
) {
    let drafts = Vec::from_iter(all.iter().filter(|it| selected.contains(&it.id)));
    let uses = &context.project.variable_uses;
    let lost = BTreeSet::from_iter(
        uses.iter()
            .filter(|it| is_lost(context, it, all))
            .map(|it| it.name.as_str())
            .chain(drafts.iter().flat_map(|draft| lost_from_files(draft))),
    );
    if !lost.is_empty() {
        let loss = format!(
            "this checkout lacks {}, so services would lose values that they have",
            Vec::from_iter(lost).join(", ")
        );
        result.risks.push(Risk::new(
            RiskKind::UnsetVariable,
            loss,
            "Provide the .env or --env-file of the last deployment",
        ));
    }
    result.risks.extend(missing_files(context));
    result.risks.extend(new_override(context));
    result
        .risks
        .extend(forgotten_env_file(context).or_else(|| replaced_by_env_file(context, &drafts)));
    result.risks.extend(drafts.iter().filter_map(|draft| misplaced_protection(draft)));
    // The services that are left out keep their values.
    if drafts.len() == all.len() {
        result.record.merged_files.clear();
        result.record.variables.clear();
        result.record.had_env_file = false;
    }
    result
        .record
        .variables
        .extend(uses.iter().filter(|it| it.found == Found::Value).map(|it| it.name.clone()));
    result.record.merged_files.extend(context.project.file_names.iter().skip(1).cloned());
    let named = context.project.env_file_names.iter().filter(|name| *name != ".env");
    result.record.variables.extend(named.map(|name| format!("{ENV_FILE}{name}")));
    let exported = context.project.from_environment.iter();
    result.record.variables.extend(exported.map(|name| format!("{EXPORTED}{name}")));
    result.record.had_env_file |= context.project.has_env_file;
    let mounted = BTreeSet::from_iter(
        all.iter().flat_map(|it| &it.data).filter(|it| it.is_shared).map(|it| it.volume.as_str()),
    );
    result.risks.extend(drafts.iter().flat_map(|draft| writes_left_by(draft)));
    result.risks.extend(drafts.iter().filter_map(|draft| database_left_by(draft)));
    result.risks.extend(drafts.into_iter().flat_map(|draft| data_left_by(draft, &mounted)));
}

fn missing_files(Context { project, surroundings, .. }: Context) -> Option<Risk> {
    let earlier =
        surroundings.record().into_iter().flat_map(|it| &it.merged_files).map(String::as_str);
    // As in Compose, a list on the command line beats the variable.
    let variable = project
        .variables
        .get("COMPOSE_FILE")
        .filter(|_| project.file_names.iter().skip(1).all(|it| it.contains(".override.")));
    let named = variable
        .into_iter()
        .flat_map(|it| it.split([':', ';']))
        .filter_map(|it| Path::new(it).file_name()?.to_str());
    let missing = BTreeSet::from_iter(
        earlier.chain(named).filter(|name| project.file_names.iter().all(|it| it != name)),
    );
    let missing = Vec::from_iter(missing).join(", ");
    (!missing.is_empty()).then(|| Risk::new(RiskKind::MissingFile, format!("the project would lack the settings in {missing}, which its last deployment or COMPOSE_FILE names"), "Name all its files, each after `-f`"))
}

/// The load balancers do not see the labels of a container.
fn misplaced_protection(draft: &Draft) -> Option<Risk> {
    let is_public = draft.labels.get(EXPOSE.name).is_some_and(|it| it == "true");
    let labels = draft.node.get("labels").filter(|_| is_public)?.entries(draft.context.remarks);
    let (name, _) = labels.into_iter().find(|(name, _)| {
        name.starts_with("HAPROXY_")
            && (name.ends_with("_AUTH") || name.ends_with("_ACL"))
            && !draft.own_labels.contains_key(*name)
    })?;
    Some(Risk::new(
        RiskKind::DisablePrivacy,
        format!("{} would be public without the protection of {name}", draft.name),
        "Move it into the `labels` of `x-mesoform`",
    ))
}

/// Such a file usually has the settings for a developer's own machine.
/// Without `--env-file`, the `.env` of a laptop would replace the values of the cluster.
fn forgotten_env_file(Context { project, surroundings, .. }: Context) -> Option<Risk> {
    let mut earlier = surroundings.record()?.variables.iter();
    let name = earlier.find_map(|entry| entry.strip_prefix(ENV_FILE))?;
    (project.has_env_file && project.env_file_names.is_empty()).then(|| {
        Risk::new(
            RiskKind::MissingFile,
            format!(
                "the project would get the values in .env, but its last deployment has read {name}"
            ),
            format!("Add `{ENV_FILE}{name}`"),
        )
    })
}

/// A pipeline has set variables, and the `.env` of a laptop would give services other values for them.
fn replaced_by_env_file(
    Context { project, surroundings, .. }: Context,
    drafts: &[&Draft],
) -> Option<Risk> {
    let exported =
        surroundings.record()?.variables.iter().filter_map(|it| it.strip_prefix(EXPORTED));
    let changes_service = |value: &String| {
        drafts.iter().any(|draft| {
            let (old, definition) = (&draft.deployed()["env"], draft.definition());
            definition["env"].as_object().into_iter().flatten().any(|(key, new)| {
                old[key].is_string()
                    && old[key] != *new
                    && new.as_str().is_some_and(|it| it.contains(value))
            })
        })
    };
    let is_replaced = |name: &&str| {
        !project.from_environment.contains(*name)
            && project
                .variables
                .get(*name)
                .is_some_and(|value| !value.is_empty() && changes_service(value))
    };
    let names = Vec::from_iter(exported.filter(is_replaced)).join(", ");
    (!names.is_empty() && project.env_file_names.is_empty()).then(|| {
        Risk::new(
            RiskKind::UnsetVariable,
            format!(
                "the last deployment took {names} from its environment, and .env has other values"
            ),
            "Set these variables, or name the cluster's file with --env-file",
        )
    })
}

/// A file that no option names may be a laptop's.
fn new_override(Context { project, surroundings, .. }: Context) -> Option<Risk> {
    let earlier = &surroundings.record()?.merged_files;
    let variable = project.variables.get("COMPOSE_FILE").map_or("", String::as_str);
    let is_in_variable =
        |name: &str| variable.split([':', ';']).any(|it| Path::new(it).ends_with(name));
    let mut new = project.file_names.iter().skip(1).filter(|name| !earlier.contains(*name));
    let name = new.find(|name| name.contains(".override.") || is_in_variable(name))?;
    Some(Risk::new(
        RiskKind::NewOverride,
        format!(
            "the project would get the settings in {name}, which its last deployment did not have"
        ),
        if is_in_variable(name) {
            "COMPOSE_FILE names it. Name the cluster's files with `mesoform compose -f`"
        } else {
            "Add --no-override, and do not name that file"
        },
    ))
}

/// The variables that an `env_file` has given to the service, and that nothing sets now.
fn lost_from_files<'a>(draft: &Draft<'a>) -> Vec<&'a str> {
    let earlier = draft.context.surroundings.record().into_iter().flat_map(|it| &it.variables);
    let names = earlier.filter_map(|it| it.strip_prefix(FROM_FILE));
    let is_lost = |name: &&str| {
        draft.deployed()["env"][name].as_str().is_some_and(|it| !it.is_empty())
            && draft.definition()["env"][name].is_null()
    };
    names.filter(is_lost).collect()
}

/// Whether the variable had a value in the last deployment, and has none now.
fn is_lost(
    Context { project, surroundings, remarks, .. }: Context,
    used: &VariableUse,
    drafts: &[Draft],
) -> bool {
    let record = surroundings.record();
    let lacks_file = record.is_some_and(|it| it.had_env_file) && !project.has_env_file;
    if !(used.found == Found::Nothing || used.found == Found::Default && lacks_file) {
        return false;
    }
    let mut is_replaced = false;
    for draft in drafts {
        let all = draft.node.get("environment").map(|it| it.entries(remarks)).unwrap_or_default();
        let (name, value) = all
            .into_iter()
            .find(|(_, it)| it.at == used.at)
            .map_or((used.name.as_str(), None), |(name, it)| (name, it.as_text()));
        let value =
            value.or_else(|| draft.node.get("environment")?.text_at(name)).unwrap_or_default();
        let is_secret =
            draft.node.get("x-mesoform").and_then(|it| it.get("secrets")?.get(name)).is_some();
        // Version 0.4 stored no names, so only the values can be compared.
        let may_have_been_set = record.is_none_or(|it| it.variables.contains(&used.name));
        if may_have_been_set
            && !is_secret
            && draft.deployed()["env"][name].as_str().is_some_and(|old| old.len() > value.len())
        {
            return true;
        }
        is_replaced |= is_secret;
    }
    !is_replaced && record.is_some_and(|it| it.variables.contains(&used.name))
}

/// The paths at which a service had data, and would find none. A new service may be a renamed one.
fn data_left_by(draft: &Draft, mounted: &BTreeSet<&str>) -> Vec<Risk> {
    let (context, new) = (draft.context, draft.definition());
    let is_predecessor =
        |id: &str| id == draft.id || draft.deployed().is_null() && !context.has_app(id);
    let mut risks = Vec::new();
    for (id, old) in context.surroundings.apps.iter().filter(|(id, _)| is_predecessor(id)) {
        for target in
            items(&old["container"]["volumes"]).filter_map(|it| it["containerPath"].as_str())
        {
            let Some(before) = source_at(old, target) else { continue };
            // An older checkout may lack a mount, and a new image a `VOLUME` of the old one.
            let is_dropped = *id == draft.id
                && !draft.targets.contains(target)
                && !mounted.contains(before.split('/').next().unwrap_or_default());
            let Some(after) = source_at(new, target).or(is_dropped.then_some("")) else { continue };
            let [before, after] =
                [before, after].map(|it| it.split('/').next().unwrap_or_default());
            let has_data = |volume: &str, app: &String| match volume.starts_with("path.") {
                true => context.surroundings.volumes.contains(&(app.clone(), volume.to_owned())),
                false => context.has_volume(volume),
            };
            let is_now_file = before.starts_with("folder.")
                && mount_at(draft, target)
                    .and_then(|it| it.text_at("source"))
                    .is_some_and(|it| Path::new(it).is_file());
            let is_split_off = id != &draft.id && mounted.contains(before);
            if has_data(before, id) && !has_data(after, &draft.id) && !is_now_file && !is_split_off
            {
                let loss = format!(
                    "{} would start without the data that {id} has in {target}",
                    draft.name
                );
                risks.push(Risk::new(
                    RiskKind::LeaveData,
                    loss,
                    if is_dropped {
                        format!("Add {target} to its `volumes`")
                    } else {
                        way_to_keep(draft, id, before, after)
                    },
                ));
            }
        }
    }
    risks
}

/// PostgreSQL takes an empty folder for its first start.
fn database_left_by(draft: &Draft) -> Option<Risk> {
    let of_image =
        items(&draft.image_config["Env"]).find_map(|it| it.as_str()?.strip_prefix("PGDATA="));
    let [before, after] = [draft.deployed(), draft.definition()]
        .map(|app| app["env"]["PGDATA"].as_str().or(of_image).map(Path::new));
    let has_data = draft.deployed().is_object()
        && draft.data.iter().any(|it| {
            let is_in = |folder: Option<&Path>| {
                it.mount
                    .as_ref()
                    .zip(folder)
                    .is_some_and(|((_, target), folder)| folder.starts_with(target))
            };
            draft.context.has_volume(&it.volume)
                && (is_in(before) || before.is_none() && is_in(after))
        });
    (has_data && before != after).then(|| {
        Risk::new(
            RiskKind::LeaveData,
            format!("{} would start with an empty database, since its PGDATA changes", draft.name),
            "Keep the earlier value",
        )
    })
}

/// The sent paths that become data. They start with the files of this machine, and not with those of the running instance.
fn writes_left_by(draft: &Draft) -> Vec<Risk> {
    let (id, old) = (&draft.id, draft.deployed());
    let writable = items(&old["container"]["volumes"])
        .filter(|it| it["mode"] == "RW" && old["instances"] != 0);
    let becomes_data = |target: &&str| {
        source_at(old, target).is_some_and(|it| it.starts_with("sent."))
            && draft.data.iter().filter_map(|it| it.mount.as_ref()).any(|(_, it)| it == target)
    };
    let risk = |target| {
        Risk::new(
            RiskKind::LeaveData,
            format!(
                "{target} becomes data, but without what {id} has written there since its start"
            ),
            format!(
                "Save that with `mesoform app exec {id} -- tar -c {target} >saved.tar`, and put it into this checkout before you accept this"
            ),
        )
    };
    writable.filter_map(|it| it["containerPath"].as_str()).filter(becomes_data).map(risk).collect()
}

fn mount_at<'a>(draft: &Draft<'a>, target: &str) -> Option<&'a Node> {
    draft
        .node
        .get("volumes")?
        .items()
        .iter()
        .find(|it| it.text_at("target").is_some_and(|it| Path::new(it) == Path::new(target)))
}

fn way_to_keep(draft: &Draft, app: &str, before: &str, after: &str) -> String {
    let shown = draft.data.iter().find(|it| it.volume == after).map_or("NEW", |it| &it.shown);
    match (before.split_once('.'), after.split_once('.')) {
        (Some(("volume", old)), Some(("volume", _))) => {
            format!("Give the volume {shown} the key `name: {}_{old}`", draft.context.project.name)
        }
        (Some(("folder" | "file", old)), Some(("folder" | "file" | "sent", new))) if old != new => {
            let old = old.replace('+', "/").replace("%7e%", "~");
            let start = if old.starts_with('~') || old.starts_with("../") { "" } else { "./" };
            format!(
                "Add `x-mesoform: {{renamed: {{{shown}: {start}{old}}}}}` at the top of the file"
            )
        }
        _ => format!(
            "Keep the earlier mount and name, or save the data with `mesoform volume export {app} FILE --path {before}` for an import"
        ),
    }
}
