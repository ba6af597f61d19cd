//! Decides which app has each persistent volume. Other apps mount it from there, and so run on its host.
//!
//! A volume that exists stays with its app. A new one belongs to its only user, or else to an app that only holds volumes.
//! An app that has a volume and gets several instances mounts it like the others, so that all instances have the same.

use super::draft::{DataMount, Draft, FirstContent, SINGLE_FILE, items};
use super::{Context, PathUse, Translation};
use mesoform_api::labels::{BACKUP, EXPOSE, FILL, VOLUMES_OF};
use mesoform_api::volumes::{ANCHOR, HOLDER};
use mesoform_mesos::CONTAINERIZERS;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The values of the label for backups that pass to the app that has a volume, safest first.
const FILE_METHODS: [&str; 5] = ["stop", "snapshot", "live", "", "none"];
const SAYS_NOTHING: usize = 3;
const SAYS_NONE: usize = 4;

/// The size of each volume, by its name.
type Sizes = BTreeMap<String, u64>;

/// Returns the holder, if the project needs one.
pub fn assign<'a>(
    context: Context<'a>,
    drafts: &mut [Draft<'a>],
    result: &mut Translation,
) -> Option<Draft<'a>> {
    let mut holder = Draft::new(context, HOLDER, &context.project.top, false);
    let (mut owners, mut owned) =
        (BTreeMap::<String, String>::new(), BTreeMap::<String, Sizes>::new());
    for draft in &*drafts {
        for data in draft.data.iter().filter(|data| data.is_shared) {
            let existing = context
                .surroundings
                .volumes
                .iter()
                .find(|(_, name)| *name == data.volume)
                .map(|(app, _)| app);
            let first_user = if draft.is_single() { &draft.id } else { &holder.id };
            let owner = owners
                .entry(data.volume.clone())
                .or_insert_with(|| existing.unwrap_or(first_user).clone());
            if existing.is_none() && *owner != draft.id {
                owner.clone_from(&holder.id);
            }
        }
    }
    let owner_of = |draft: &Draft, data: &DataMount| {
        owners.get(&data.volume).filter(|_| data.is_shared).unwrap_or(&draft.id).clone()
    };
    for draft in &*drafts {
        draft.data.iter().for_each(|data| {
            _ = owned
                .entry(owner_of(draft, data))
                .or_default()
                .insert(data.volume.clone(), data.mib)
        });
    }
    let mut backups = BTreeMap::<String, usize>::new();
    for draft in drafts.iter_mut().filter(|draft| !draft.data.is_empty()) {
        let label = draft.own_labels.get(BACKUP.name).copied().unwrap_or_default();
        let rank = FILE_METHODS.iter().position(|method| method.eq_ignore_ascii_case(label.trim()));
        // A dump runs in the service itself.
        let Some(rank) = rank else { continue };
        draft.own_labels.remove(BACKUP.name);
        if rank == SAYS_NONE {
            draft.label(BACKUP.name, FILE_METHODS[rank]);
        }
        for data in &draft.data {
            if data.mount.is_none() && data.is_shared && rank < SAYS_NOTHING {
                context.remarks.warn(&data.at, "is a path of the host, which no backup has");
            }
            let safest = backups.entry(owner_of(draft, data)).or_insert(rank);
            *safest = rank.min(*safest);
        }
    }
    pass_on_backups(backups, drafts, &mut holder);
    for draft in drafts.iter_mut() {
        let is_scaled = !draft.is_single() && owners.values().any(|it| *it == draft.id);
        if is_scaled {
            drop_new_anonymous(draft);
        }
        let mut others = BTreeSet::from_iter(is_scaled.then(|| draft.id.clone()));
        for data in draft.data.clone() {
            let owner = owner_of(draft, &data);
            check(draft, &data, &owner, &mut result.superseded);
            result.paths.extend((data.volume != ANCHOR).then(|| describe(draft, &data, &owner)));
            others.extend((owner != draft.id).then_some(owner));
        }
        mount_all(draft, &mut result.copies);
        follow(draft, &others, &mut holder);
        result
            .bindings
            .extend(binding(draft, others.first()).map(|text| (draft.name.to_owned(), text)));
        draft.volume_owners = others;
        if !is_scaled {
            declare(draft, owned.remove(&draft.id).unwrap_or_default(), &mut result.paths);
        }
    }
    let own = owned.remove(&holder.id)?;
    // A task keeps the reservation. It never touches the data.
    for (field, value) in [
        ("cmd", json!("while :; do sleep 86400; done")),
        ("cpus", json!(0.01)),
        ("mem", json!(16)),
        ("portDefinitions", json!([])),
        ("container/type", json!("MESOS")),
    ] {
        holder.set(field, value);
    }
    holder.add("constraints", json!([CONTAINERIZERS, "LIKE", "docker.*"]));
    holder.label(EXPOSE.name, "false");
    holder.label(mesoform_api::labels::MIN_RUN_SECONDS.name, "0");
    declare(&mut holder, own, &mut result.paths);
    Some(holder)
}

/// `methods` has an index into [`FILE_METHODS`] for each app that has the volumes of services.
fn pass_on_backups<'a>(
    mut methods: BTreeMap<String, usize>,
    drafts: &mut [Draft<'a>],
    holder: &mut Draft<'a>,
) {
    let Context { project, remarks, .. } = holder.context;
    for draft in drafts.iter_mut().chain([holder]) {
        match methods.remove(&draft.id) {
            Some(SAYS_NOTHING) => _ = draft.labels.remove(BACKUP.name),
            Some(rank) => draft.label(BACKUP.name, FILE_METHODS[rank]),
            None => {}
        }
    }
    for (owner, _) in methods.iter().filter(|(_, rank)| **rank < SAYS_NOTHING) {
        let message = format!(
            "the volumes of {owner} cannot get backups without its service; add --remove-orphans, or else export them, and import them into volumes with new names"
        );
        remarks.error(&project.top.at, message);
    }
}

impl Draft<'_> {
    fn is_single(&self) -> bool {
        !self.runs_once && matches!(self.instances, Some(0 | 1))
    }
}

fn check(draft: &Draft, data: &DataMount, owner: &str, superseded: &mut BTreeSet<String>) {
    let Context { surroundings, remarks, .. } = draft.context;
    let is_known = draft.context.has_app(owner);
    let shown = &data.shown;
    if draft.instances.is_none() {
        remarks.error(&data.at, format!("{shown} would be on one host, and the service runs on all; mount an absolute path, which each host has"));
    } else if data.is_shared
        && (owner != draft.id || !draft.is_single())
        && surroundings.with_several_copies.contains(owner)
    {
        remarks.error(
            &data.at,
            format!("several instances of {owner} have their own {shown}; `mesoform app volumes {owner}` lists them, and `mesoform app wipe {owner} INSTANCE` deletes one"),
        );
    } else if !is_known && surroundings.apps.contains_key(owner) {
        if surroundings.removes_orphans {
            return superseded.extend([owner.to_owned()]);
        }
        remarks.error(&data.at, format!("{owner} still uses {shown}, and the file lacks its service; add --remove-orphans, which stops it first and keeps the data"));
    }
}

fn describe(draft: &Draft, data: &DataMount, owner: &str) -> PathUse {
    let exists =
        draft.context.surroundings.volumes.contains(&(owner.to_owned(), data.volume.clone()));
    let place = if owner == draft.id { String::new() } else { format!(" in {owner}") };
    let outcome = match (&data.first_content, exists) {
        _ if data.mount.is_none() => {
            "is this path of the host, on which the service stays".to_owned()
        }
        (FirstContent::Folder(_) | FirstContent::File(_), true) => {
            format!(
                "is kept as data{place}; changes on this machine do not reach it, unless `x-mesoform.paths` says `send`"
            )
        }
        (_, true) => format!("is kept as data{place}"),
        (FirstContent::Folder(_) | FirstContent::File(_), false) => format!(
            "is kept as data{place}; its content is copied once. With `send` in `x-mesoform.paths`, each change would be sent"
        ),
        (FirstContent::Image, false) => {
            format!("is kept as data{place}; it starts with what the image has there")
        }
        (FirstContent::Nothing, false) => format!("is kept as data{place}; it starts empty"),
    };
    PathUse { service: draft.name.to_owned(), path: data.shown.clone(), is_kept: true, outcome }
}

fn mount_all(draft: &mut Draft, copies: &mut BTreeMap<String, Value>) {
    let (deployed, mut fills) = (draft.deployed(), BTreeMap::new());
    for DataMount { volume, mount, is_read_only, first_content, .. } in draft.data.clone() {
        let Some((subpath, target)) = mount else { continue };
        let (folder, seed) = (format!("{volume}/data"), format!("first.{volume}"));
        draft.mount(format!("{folder}/{subpath}").trim_end_matches('/'), &target, is_read_only);
        // Once a folder was copied, its changes on this machine must not change the definition.
        let was_mounted = deployed["labels"][FILL.name]
            .as_str()
            .is_some_and(|it| it.lines().any(|line| line.starts_with(&format!("{folder}="))));
        let file = format!("{seed}/{SINGLE_FILE}");
        let fetched = match &first_content {
            _ if was_mounted => items(&deployed["fetch"])
                .find(|it| it["destPath"] == format!("{seed}.tar") || it["destPath"] == file)
                .cloned(),
            FirstContent::File(path) => {
                Some(json!({ "uri": path, "destPath": file, "extract": false }))
            }
            FirstContent::Folder(path) => Some(json!({ "uri": path, "destPath": seed })),
            _ => None,
        };
        if let (Some(entry), FirstContent::Folder(path), true) =
            (&fetched, &first_content, was_mounted)
        {
            copies.insert(path.clone(), entry.clone());
        }
        let source = match (fetched, first_content) {
            (Some(entry), _) => {
                draft.add_once("fetch", entry);
                seed
            }
            (None, FirstContent::Image) if subpath.is_empty() => target,
            _ => String::new(),
        };
        fills.entry(folder).or_insert(source);
    }
    if !fills.is_empty() {
        draft.label(
            FILL.name,
            Vec::from_iter(fills.iter().map(|(folder, source)| format!("{folder}={source}")))
                .join("\n"),
        );
    }
}

fn follow(draft: &mut Draft, owners: &BTreeSet<String>, holder: &mut Draft) {
    if owners.is_empty() {
        return;
    }
    let known = &draft.context.surroundings.hosts;
    let hosts = BTreeMap::from_iter(
        owners.iter().chain([&draft.id]).filter_map(|app| Some((known.get(app)?, app.clone()))),
    );
    if hosts.len() > 1 {
        let all = Vec::from_iter(hosts.iter().map(|(host, app)| format!("{app} on {host}")))
            .join(" and of ");
        draft.context.remarks.error(
            &draft.node.at,
            format!("would need the volumes of {all}; it can mount only those of one host"),
        );
    }
    draft.label(VOLUMES_OF.name, Vec::from_iter(owners.iter().map(String::as_str)).join(" "));
    if owners.contains(&holder.id) {
        draft.dependencies.insert(holder.id.clone());
        draft
            .list("constraints")
            .into_iter()
            .filter(|it| it[1] != "MAX_PER")
            .for_each(|it| holder.add_once("constraints", it));
    }
    // Two versions of a program must not write at once.
    if draft.data.iter().any(|data| !data.is_read_only) {
        super::placement::stop_first(draft);
        draft.set("unreachableStrategy", json!("disabled"));
    }
}

/// An app also keeps the volumes that it no longer needs.
fn declare(draft: &mut Draft, mut sizes: Sizes, paths: &mut Vec<PathUse>) {
    let deployed = items(&draft.deployed()["container"]["volumes"])
        .filter_map(|it| Some((it["containerPath"].as_str()?, it["persistent"]["size"].as_u64()?)));
    for (name, mib) in Vec::from_iter(deployed.filter(|(name, _)| !sizes.contains_key(*name))) {
        let outcome = "is no longer mounted; it keeps its data".to_owned();
        paths.push(PathUse {
            service: draft.name.to_owned(),
            path: name.to_owned(),
            is_kept: true,
            outcome,
        });
        sizes.insert(name.to_owned(), mib);
    }
    for (name, mib) in sizes {
        draft.add(
            "container/volumes",
            json!({ "containerPath": name, "mode": "RW", "persistent": { "size": mib } }),
        );
    }
}

/// Instances that share their app's volumes cannot get further ones.
fn drop_new_anonymous(draft: &mut Draft) {
    let (known, id) = (&draft.context.surroundings.volumes, draft.id.clone());
    let new =
        Vec::from_iter(draft.data.extract_if(.., |it| {
            !it.is_shared && !known.contains(&(id.clone(), it.volume.clone()))
        }));
    for (at, (_, target)) in new.into_iter().filter_map(|it| Some((it.at, it.mount?))) {
        draft.context.remarks.warn(
            &at,
            format!("{target} ends with each container; to keep it, mount a named volume there"),
        );
        draft.parameter("volume", target);
    }
}

/// What keeps a service on one host, and how to free it.
fn binding(draft: &Draft, other_owner: Option<&String>) -> Option<String> {
    let causes = Vec::from_iter(BTreeSet::from_iter(draft.data.iter().map(|it| it.shown.as_str())))
        .join(", ");
    let owner = other_owner.unwrap_or(&draft.id);
    let cure = if draft.data.iter().all(|it| !it.is_shared && it.mount.is_some()) {
        let first = if draft.deployed().is_null() {
            String::new()
        } else {
            format!(", and deploy after `mesoform app remove {owner}`")
        };
        format!("if that data may be lost, add `tmpfs: [{causes}]` to let it move{first}")
    } else if draft.data.iter().any(|it| it.is_shared && it.mount.is_none()) {
        format!("copy the paths of the host yourself before `mesoform volume move {owner}`")
    } else {
        format!("`mesoform volume move {owner}` moves it")
    };
    (!causes.is_empty() && !draft.runs_once)
        .then(|| format!("stays on one host for {causes}, and is down while that is; {cure}"))
}
