//! Each service becomes the app `/PROJECT/SERVICE`. A file of this module reads the keys of one subject from the
//! service's [`Fields`], and writes to its [`Draft`].

mod app_ids;
mod choices;
mod command;
mod draft;
mod exposure;
mod host_ports;
mod image;
mod mounts;
mod network;
mod old_proxies;
mod options;
mod owners;
mod paths;
mod placement;
mod risks;
mod secrets;
mod selection;

pub use mounts::VOLUME_MIB;
pub use old_proxies::labels_for_old_proxy;
pub use paths::sandbox_name;

use crate::context::Build;
use crate::node::{Fields, Node};
use crate::read::Project;
use crate::remarks::{Place, Remarks};
use draft::Draft;
use mesoform_api::labels::{
    AWAITED, DRAIN_DELAY_SECONDS, LASTING_ADDRESS, MAY_END, PLAIN, PRE_DEPLOY,
};
use mesoform_api::projects::{self, PathMeaning, ProjectStatus};
use mesoform_api::risks::Risk;
use mesoform_oci::Digest;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const MAX_SERVICES: usize = 1000;
/// The ids of apps cannot end with these.
const RESERVED: [&str; 3] = ["restart", "tasks", "versions"];
/// Other services keep an address for a second.
const DRAIN_DELAY: &str = "2";
const RESTARTS_WITH: &str = "compose.restarts-with";
const IMAGE: &str = "/container/docker/image";

/// What is known beside the files. The default is an empty cluster, and no knowledge of images.
#[derive(Debug, Default)]
pub struct Surroundings {
    /// The definitions in the project's group, by id.
    pub apps: BTreeMap<String, Value>,
    /// The app and the `containerPath` of each persistent volume in that group, also of removed apps.
    pub volumes: BTreeSet<(String, String)>,
    /// The host of these volumes, by app.
    pub hosts: BTreeMap<String, String>,
    /// By the name in [`Translation::images`].
    pub images: BTreeMap<String, ImageFacts>,
    /// The services that the user publishes, perhaps with the port in the container.
    pub published: BTreeMap<String, Option<u16>>,
    pub removes_orphans: bool,
    /// The apps of which several instances have volumes.
    pub with_several_copies: BTreeSet<String>,
    /// What the cluster remembers; `None` without a cluster.
    pub status: Option<ProjectStatus>,
    /// The user's answers to [`Translation::guesses`].
    pub answers: BTreeMap<String, PathMeaning>,
    /// The services whose `ports` the user opens on their hosts.
    pub opened: BTreeSet<String>,
    /// The services to deploy, with those that they need. Empty: all.
    pub selected: BTreeSet<String>,
    /// Whether the selected services leave out those that they depend on.
    pub skips_dependencies: bool,
    /// Whether an external volume that the cluster lacks may start empty.
    pub allows_empty_volumes: bool,
    /// The definitions of all apps of the cluster that claim a host name.
    pub with_host_names: Vec<Value>,
    /// The apps that this deployment changes. Only needed if [`Self::may_have_old_proxies`].
    pub updated: BTreeSet<String>,
}

#[derive(Debug, Clone, Default)]
pub struct ImageFacts {
    /// The name with a digest, if the cluster stores the image.
    pub pinned: Option<String>,
    /// `Config` of `docker image inspect`.
    pub config: Value,
    /// The digest of the image in its registry.
    pub digest: Option<String>,
    /// Whether the registry was asked, so that the digest replaces those of the deployed services.
    pub is_latest: bool,
}

#[derive(Debug, Default)]
pub struct Translation {
    pub apps: Vec<App>,
    pub images: BTreeMap<String, Image>,
    pub secrets: BTreeMap<String, Secret>,
    pub paths: Vec<PathUse>,
    /// The services with `ports` that could get a name at the balancer, with their likely ports for HTTP, the best first.
    pub unpublished: BTreeMap<String, Vec<u16>>,
    /// The apps in the group whose services the files lack.
    pub orphans: Vec<String>,
    /// The orphans whose volumes or names services take over. They must end before these start.
    pub superseded: BTreeSet<String>,
    /// The apps that may still know the address of an instance which this release replaces.
    pub old_proxies: Vec<String>,
    /// The folders that were copied once, each with the entry of `fetch` that has their content of that time.
    pub copies: BTreeMap<String, Value>,
    /// The proposal for each writable path about which the user should decide.
    pub guesses: BTreeMap<String, PathMeaning>,
    pub risks: Vec<Risk>,
    /// A service has `failure_action: rollback`, so the release is all or nothing in each cluster.
    pub undoes_failure: bool,
    /// By service: what keeps it on one host, and how to free it.
    pub bindings: BTreeMap<String, String>,
    /// What the cluster is to remember. Origin and images are still those of the last deployment.
    pub record: projects::Project,
}

#[derive(Debug)]
pub struct App {
    pub id: String,
    pub service: String,
    /// As in `compose.yaml:12`.
    pub place: String,
    pub runs_once: bool,
    /// Its `./paths` begin at the project's folder.
    pub definition: Value,
}

#[derive(Debug, Default)]
pub struct Image {
    pub build: Option<Build>,
    /// The ids of the apps that run it.
    pub apps: Vec<String>,
    pub pull: PullPolicy,
    /// The digest that one of them runs.
    pub running: Option<String>,
    /// The digest that one of them runs, if that is an image which the cluster stores.
    pub stored: Option<Digest>,
}

/// When a deployment looks a tag up in its registry.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum PullPolicy {
    Never,
    #[default]
    Once,
    AfterSeconds(u64),
}

pub struct Secret(pub Vec<u8>);

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Secret")
    }
}

/// What becomes of a mounted path or a volume.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct PathUse {
    pub service: String,
    pub path: String,
    /// Whether what the service writes there stays.
    pub is_kept: bool,
    pub outcome: String,
}

/// What all parts of the translation read.
#[derive(Clone, Copy)]
struct Context<'a> {
    project: &'a Project,
    surroundings: &'a Surroundings,
    remarks: &'a Remarks,
    /// The apps of the services that have kept the id of an earlier name.
    kept_ids: &'a BTreeMap<String, String>,
    choices: &'a choices::Choices,
}

impl Surroundings {
    pub fn record(&self) -> Option<&projects::Project> {
        self.status.as_ref()?.project.as_ref()
    }

    pub fn may_have_old_proxies(&self) -> bool {
        self.status.as_ref().is_some_and(|it| it.has_addresses)
            && self.apps.values().any(old_proxies::is_from_0_4)
    }
}

/// The id of the group of the project with this name.
pub fn group_of(project: &str) -> String {
    format!("/{}", id_part(project))
}

impl Project {
    /// The id of its group.
    pub fn group(&self) -> String {
        group_of(&self.name)
    }

    /// Whether `docker compose down -v` keeps the data in this persistent volume: a path, an external volume, or a
    /// volume that the files do not declare.
    pub fn outlives_down(project: Option<&Self>, volume: &str) -> bool {
        let is_foreign = |project: &Self| {
            project.own_volumes().iter().all(|name| sandbox_name("volume", name) != volume)
        };
        ["folder.", "file.", "host."].iter().any(|kind| volume.starts_with(kind))
            || volume.starts_with("volume.") && project.is_some_and(is_foreign)
    }

    fn app_id(&self, service: &str) -> String {
        let part = id_part(service);
        format!(
            "{}/{part}{}",
            self.group(),
            if RESERVED.contains(&part.as_str()) { "-app" } else { "" }
        )
    }

    /// The entry `name` of a list at the top, such as `volumes`.
    fn declared(
        &self,
        list: &str,
        name: &str,
        used_at: &Place,
        remarks: &Remarks,
    ) -> Option<&Node> {
        let found = self
            .top
            .get(list)
            .and_then(|all| all.entries(remarks).into_iter().find(|(key, _)| *key == name));
        remarks.check(
            used_at,
            found
                .map(|(_, node)| node)
                .ok_or(format!("'{name}' is missing in `{list}` at the top of the file")),
        )
    }
}

/// The result is incomplete if `remarks` has errors.
pub fn translate(project: &Project, surroundings: &Surroundings, remarks: &Remarks) -> Translation {
    let mut result = Translation {
        record: surroundings.record().cloned().unwrap_or_default(),
        ..Translation::default()
    };
    let mut kept_ids = app_ids::kept(project, surroundings);
    let context = Context {
        project,
        surroundings,
        remarks,
        kept_ids: &kept_ids.clone(),
        choices: &choices::Choices::new(),
    };
    if check_project(context).is_none() {
        return result;
    }
    let mut top = Fields::of(Some(&project.top), remarks);
    top.skip("version name volumes networks secrets configs");
    top.ignore("models", "has no effect");
    let context = Context { choices: &choices::find(context, top.inner("x-mesoform")), ..context };
    let folders = paths::Folders::classify(context);
    choices::record(context, &folders, &mut result);
    network::warn_merged(context);
    if surroundings.volumes.iter().any(|(app, _)| !context.has_app(app)) {
        app_ids::inherit(
            &services(context, &folders, &mut Translation::default()),
            &mut kept_ids,
            &mut result.superseded,
        );
    }
    let context = Context { kept_ids: &kept_ids, ..context };
    let mut drafts = services(context, &folders, &mut result);
    let holder = owners::assign(context, &mut drafts, &mut result);
    let mut selected = selection::with_needed(context, &drafts);
    result.old_proxies = old_proxies::restart_once(&mut drafts);
    selected.extend(result.old_proxies.clone());
    risks::find(context, &drafts, &selected, &mut result);
    result.undoes_failure = drafts.iter().any(|draft| draft.undoes_failure);
    let is_not_restarted = |draft: &&Draft| {
        !draft.runs_once && matches!(draft.node.text_at("restart"), Some("no" | "false"))
    };
    result.record.not_restarted =
        drafts.iter().filter(is_not_restarted).map(|it| it.id.clone()).collect();
    result.record.ports =
        drafts.iter().filter_map(|draft| Some((draft.id.clone(), draft.main_port?))).collect();
    let numbers = BTreeMap::from_iter(
        drafts.iter().filter_map(|draft| Some((draft.id.clone(), placement::kept_number(draft)?))),
    );
    result.apps = finish_all(surroundings, holder, drafts);
    // Last, since a number must not restart the services that depend on this one.
    for app in &mut result.apps {
        numbers
            .get(&app.id)
            .into_iter()
            .for_each(|count| app.definition["instances"] = json!(count));
    }
    result.orphans = surroundings.apps.keys().filter(|id| !context.has_app(id)).cloned().collect();
    result.record.group = project.group();
    result.record.services = project
        .services
        .keys()
        .chain(&project.inactive)
        .map(|name| (name.clone(), context.app_id(name)))
        .collect();
    result.paths.sort();
    result.paths.dedup();
    selection::restrict(&mut result, &selected);
    exposure::record(&mut result);
    let risks = [
        exposure::risk_of_rename(surroundings, &result),
        exposure::risk_of_copy(surroundings, &result),
        exposure::risk_of_handover(surroundings, &result),
    ];
    result.risks.extend(risks.into_iter().flatten());
    result.record.successors.retain(|id| surroundings.apps.contains_key(id));
    if surroundings.removes_orphans && !result.orphans.is_empty() {
        network::supersede_by_names(surroundings, &mut result);
        result
            .record
            .successors
            .extend(selected.into_iter().filter(|id| !surroundings.apps.contains_key(id)));
    }
    result
}

fn services<'a>(
    context: Context<'a>,
    folders: &paths::Folders,
    result: &mut Translation,
) -> Vec<Draft<'a>> {
    let all = &context.project.services;
    let dependencies = all
        .values()
        .filter_map(|it| it.get("depends_on"))
        .flat_map(|it| it.entries(context.remarks));
    let awaited = dependencies
        .filter(|(_, entry)| entry.text_at("condition") == Some("service_completed_successfully"));
    let awaited = BTreeSet::from_iter(awaited.map(|(name, _)| name));
    let drafts = all
        .iter()
        .map(|(name, node)| Draft::new(context, name, node, awaited.contains(name.as_str())));
    let mut drafts = Vec::from_iter(drafts.map(|draft| service(draft, folders, result)));
    network::add_links(&mut drafts);
    drafts
}

fn finish_all<'a>(
    surroundings: &Surroundings,
    holder: Option<Draft<'a>>,
    mut drafts: Vec<Draft<'a>>,
) -> Vec<App> {
    // A deployment proceeds in steps, and a service may need one of a later step to become healthy.
    let needed = BTreeSet::from_iter(drafts.iter().flat_map(|draft| draft.dependencies.clone()));
    drafts
        .iter_mut()
        .filter(|draft| !needed.contains(&draft.id))
        .for_each(|draft| draft.label(AWAITED.name, "false"));
    let tags = BTreeMap::from_iter(drafts.iter().map(|it| (it.name, it.image.clone())));
    let mut apps = Vec::from_iter(
        holder.into_iter().chain(drafts).map(|draft| (draft.restarts_with.clone(), finish(draft))),
    );
    // Version 0.4 took the digest with the tag of a stored image. That one holds while the image is the same.
    let with_tag = |app: &App| {
        let mut definition = app.definition.clone();
        let image = std::mem::replace(
            definition.pointer_mut(IMAGE)?,
            json!(tags.get(app.service.as_str())),
        );
        (surroundings.apps.get(&app.id)?.pointer(IMAGE)? == &image).then(|| digest_of(definition))
    };
    let digests =
        BTreeMap::from_iter(apps.iter().map(|(_, app)| {
            (app.service.clone(), (digest_of(app.definition.clone()), with_tag(app)))
        }));
    for (services, app) in apps.iter_mut().filter(|(services, _)| !services.is_empty()) {
        let before = surroundings
            .apps
            .get(&app.id)
            .and_then(|it| it["labels"][RESTARTS_WITH].as_str())
            .unwrap_or_default();
        let all = services.iter().filter_map(|it| digests.get(it));
        let all =
            all.map(|(new, old)| old.as_deref().filter(|it| before.contains(it)).unwrap_or(new));
        app.definition["labels"][RESTARTS_WITH] = Vec::from_iter(all).join(" ").into();
    }
    apps.into_iter().map(|(_, app)| app).collect()
}

/// Without the labels that version 0.4 did not write, so that an upgrade repeats no migration.
fn digest_of(mut definition: Value) -> String {
    if let Some(labels) = definition["labels"].as_object_mut() {
        labels.retain(|name, _| ![MAY_END.name, LASTING_ADDRESS.name].contains(&name.as_str()));
    }
    Digest::of(definition.to_string().as_bytes()).short()
}

fn check_project(Context { project, surroundings, remarks, .. }: Context) -> Option<()> {
    let mut ids = BTreeMap::from([(
        project.app_id(mesoform_api::volumes::HOLDER),
        "the volumes that services share".to_owned(),
    )]);
    for (name, node) in &project.services {
        if let Some(other) = ids.insert(project.app_id(name), format!("the service {name}")) {
            remarks.error(
                &node.at,
                format!("would be the app {}, like {other}; rename it", project.app_id(name)),
            );
        }
    }
    for name in surroundings.published.keys().filter(|name| !project.services.contains_key(*name)) {
        remarks.error(&project.top.at, format!("has no service '{name}' to publish"));
    }
    for name in surroundings
        .opened
        .union(&surroundings.selected)
        .filter(|name| !project.services.contains_key(*name))
    {
        let cure = if project.inactive.contains(name) {
            " in the selected profiles; add its own with --profile"
        } else {
            ""
        };
        remarks.error(&project.top.at, format!("has no service '{name}'{cure}"));
    }
    let defect = match project.services.len() {
        0 if remarks.has_errors() => return None,
        0 if project.inactive.is_empty() => Err("has no services".to_owned()),
        0 => Err("has only services with profiles; choose one with --profile".to_owned()),
        count if count > MAX_SERVICES => {
            Err(format!("has more than {MAX_SERVICES} services; split it"))
        }
        _ if id_part(&project.name).is_empty() => {
            Err("needs a name for the project; add `name: shop`, or use --project-name".to_owned())
        }
        _ => Ok(()),
    };
    remarks.check(&project.top.at, defect)
}

fn service<'a>(
    mut draft: Draft<'a>,
    folders: &paths::Folders,
    result: &mut Translation,
) -> Draft<'a> {
    let remarks = draft.context.remarks;
    let mut fields = Fields::of(Some(draft.node), remarks);
    let (mut ours, mut deploy) = (fields.inner("x-mesoform"), fields.inner("deploy"));
    draft.runs_once = ours.flag("once").unwrap_or(draft.runs_once);
    fields.skip("profiles");
    image::read(&mut draft, &mut fields, &mut result.images);
    command::read(&mut draft, &mut fields);
    options::read(&mut draft, &mut fields);
    placement::read(&mut draft, &mut fields, &mut deploy);
    command::restart_policy(&mut draft, &mut fields, &mut deploy);
    let unpublished = network::read(&mut draft, &mut fields, &mut ours);
    result.unpublished.extend(unpublished.map(|ports| (draft.name.to_owned(), ports)));
    secrets::read(&mut draft, &mut fields, result);
    secrets::read_variables(&mut draft, &mut ours);
    mounts::read(&mut draft, &mut fields, folders, &mut result.paths);
    for (name, value) in ours.entries("labels") {
        draft.own_labels.extend(value.text(remarks).map(|text| (name, text)));
    }
    draft
}

fn finish(mut draft: Draft) -> App {
    placement::order_of_updates(&mut draft);
    if draft.runs_once {
        // It has no instance, and its own command runs before the services that depend on it.
        draft.label(PRE_DEPLOY.name, "[]");
        draft.set("instances", json!(0));
    }
    if draft.image.is_some() {
        draft.label(PLAIN.name, "true");
    }
    // The choice of profiles changes no running service.
    let Project { services, inactive, .. } = draft.context.project;
    let has_profiles =
        !inactive.is_empty() || services.values().any(|it| it.get("profiles").is_some());
    let has_clients = match has_profiles && draft.deployed().is_object() {
        true => draft.deployed()["labels"][DRAIN_DELAY_SECONDS.name].is_string(),
        false => services.len() > 1,
    };
    if has_clients && !draft.runs_once && draft.data.is_empty() && draft.image.is_some() {
        draft.label(DRAIN_DELAY_SECONDS.name, DRAIN_DELAY);
    }
    let (service, place) =
        (draft.name.to_owned(), format!("{}:{}", draft.node.at.file, draft.node.at.line));
    App {
        id: draft.id.clone(),
        service,
        place,
        runs_once: draft.runs_once,
        definition: draft.into_definition(),
    }
}

fn id_part(name: &str) -> String {
    name.to_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "-")
        .trim_matches('-')
        .to_owned()
}
