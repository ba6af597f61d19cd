//! Each service becomes the app `/PROJECT/SERVICE`. A file of this module reads the keys of one subject from the
//! service's [`Fields`], and writes to its [`Draft`].

mod command;
mod draft;
mod image;
mod mounts;
mod network;
mod options;
mod owners;
mod paths;
mod placement;
mod secrets;

use crate::context::Build;
use crate::node::{Fields, Node};
use crate::read::Project;
use crate::remarks::{Place, Remarks};
use draft::Draft;
use mesoform_api::labels::{AWAITED, DRAIN_DELAY_SECONDS, PLAIN, PRE_DEPLOY};
use mesoform_oci::Digest;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const MAX_SERVICES: usize = 1000;
/// The ids of apps cannot end with these.
const RESERVED: [&str; 3] = ["restart", "tasks", "versions"];
/// Other services keep an address for a second.
const DRAIN_DELAY: &str = "2";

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
}

#[derive(Debug, Clone, Default)]
pub struct ImageFacts {
    /// The name with a digest, if the cluster stores the image.
    pub pinned: Option<String>,
    /// `Config` of `docker image inspect`.
    pub config: Value,
}

#[derive(Debug, Default)]
pub struct Translation {
    pub apps: Vec<App>,
    pub images: BTreeMap<String, Image>,
    pub secrets: BTreeMap<String, Secret>,
    pub paths: Vec<PathUse>,
    /// The services with `ports` that could get a name at the balancer, with the port in the container.
    pub unpublished: BTreeMap<String, u16>,
    /// The apps in the group whose services the files lack.
    pub orphans: Vec<String>,
    /// The orphans whose volumes services take over. They must end before these start.
    pub superseded: BTreeSet<String>,
    /// The folders that were copied once, each with the entry of `fetch` that has their content of that time.
    pub copies: BTreeMap<String, Value>,
}

#[derive(Debug)]
pub struct App {
    pub service: String,
    /// As in `compose.yaml:12`.
    pub place: String,
    pub runs_once: bool,
    /// Whether Compose would not restart it after an end with status 0.
    pub may_end: bool,
    /// Its `./paths` begin at the project's folder.
    pub definition: Value,
}

#[derive(Debug, Default)]
pub struct Image {
    pub build: Option<Build>,
    /// The ids of the apps that run it.
    pub apps: Vec<String>,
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
}

impl Project {
    /// The id of its group.
    pub fn group(&self) -> String {
        format!("/{}", id_part(&self.name))
    }

    pub fn app_id(&self, service: &str) -> String {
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
    let (context, mut result) =
        (Context { project, surroundings, remarks }, Translation::default());
    if check_project(context).is_none() {
        return result;
    }
    let mut top = Fields::of(Some(&project.top), remarks);
    top.skip("version name volumes networks secrets configs");
    top.ignore("models", "has no effect");
    let folders = paths::Folders::classify(context, top.inner("x-mesoform").entries("paths"));
    network::warn_merged(context);

    let awaited = BTreeSet::from_iter(
        project
            .services
            .values()
            .filter_map(|it| it.get("depends_on"))
            .flat_map(|it| it.entries(remarks))
            .filter_map(|(name, entry)| {
                (entry.text_at("condition") == Some("service_completed_successfully"))
                    .then_some(name)
            }),
    );
    let mut drafts = Vec::from_iter(project.services.iter().map(|(name, node)| {
        service(
            Draft::new(context, name, node, awaited.contains(name.as_str())),
            &folders,
            &mut result,
        )
    }));
    network::add_links(&mut drafts);
    let holder = owners::assign(context, &mut drafts, &mut result);
    // A deployment proceeds in steps, and a service may need one of a later step to become healthy.
    let needed = BTreeSet::from_iter(drafts.iter().flat_map(|draft| draft.dependencies.clone()));
    drafts
        .iter_mut()
        .filter(|draft| !needed.contains(&draft.id))
        .for_each(|draft| draft.label(AWAITED.name, "false"));
    let mut apps = Vec::from_iter(
        holder.into_iter().chain(drafts).map(|draft| (draft.restarts_with.clone(), finish(draft))),
    );
    let digests = BTreeMap::from_iter(apps.iter().map(|(_, app)| {
        (app.service.clone(), Digest::of(app.definition.to_string().as_bytes()).short())
    }));
    for (services, app) in apps.iter_mut().filter(|(services, _)| !services.is_empty()) {
        app.definition["labels"]["compose.restarts-with"] =
            Vec::from_iter(services.iter().filter_map(|it| digests.get(it).cloned()))
                .join(" ")
                .into();
    }
    result.apps = apps.into_iter().map(|(_, app)| app).collect();
    let known = project
        .services
        .keys()
        .chain(&project.inactive)
        .map(String::as_str)
        .chain([owners::HOLDER]);
    let known = BTreeSet::from_iter(known.map(|name| project.app_id(name)));
    result.orphans = surroundings.apps.keys().filter(|id| !known.contains(*id)).cloned().collect();
    result.paths.sort();
    result.paths.dedup();
    result
}

fn check_project(Context { project, surroundings, remarks }: Context) -> Option<()> {
    let mut ids = BTreeMap::from([(
        project.app_id(owners::HOLDER),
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
    let unpublished = network::read(&mut draft, &mut fields, &mut ours);
    result.unpublished.extend(unpublished.map(|port| (draft.name.to_owned(), port)));
    secrets::read(&mut draft, &mut fields, result);
    mounts::read(&mut draft, &mut fields, folders, &mut result.paths);
    for (name, value) in ours.entries("labels") {
        draft.own_labels.extend(value.text(remarks).map(|text| (name, text)));
    }
    draft
}

fn finish(mut draft: Draft) -> App {
    if draft.runs_once {
        // It has no instance, and its own command runs before the services that depend on it.
        draft.label(PRE_DEPLOY.name, "[]");
        draft.set("instances", json!(0));
    }
    if draft.image.is_some() {
        draft.label(PLAIN.name, "true");
    }
    if draft.context.project.services.len() > 1
        && !draft.runs_once
        && draft.data.is_empty()
        && draft.image.is_some()
    {
        draft.label(DRAIN_DELAY_SECONDS.name, DRAIN_DELAY);
    }
    let (service, place) =
        (draft.name.to_owned(), format!("{}:{}", draft.node.at.file, draft.node.at.line));
    let may_end = !draft.runs_once
        && !matches!(draft.node.text_at("restart"), Some("always" | "unless-stopped"));
    App { service, place, may_end, runs_once: draft.runs_once, definition: draft.into_definition() }
}

fn id_part(name: &str) -> String {
    name.to_lowercase()
        .replace(|c: char| !c.is_ascii_alphanumeric(), "-")
        .trim_matches('-')
        .to_owned()
}
