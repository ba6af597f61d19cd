//! The entries of `volumes` and `tmpfs`, and the `VOLUME`s of the image.

use super::PathUse;
use super::draft::{DataMount, Draft, FirstContent, SINGLE_FILE, source_at};
use super::paths::{CLOCK, Folders, sandbox_name};
use crate::node::{Fields, Node};
use crate::remarks::Place;
use mesoform_api::volumes::ANCHOR_MIB;
use serde_json::json;
use std::path::Path;

/// What a volume sets aside. It is no limit.
pub const VOLUME_MIB: u64 = 100;

struct Mount<'a, 'b> {
    draft: &'b mut Draft<'a>,
    paths: &'b mut Vec<PathUse>,
    at: &'a Place,
    target: String,
    is_read_only: bool,
}

pub fn read<'a>(
    draft: &mut Draft<'a>,
    fields: &mut Fields<'a>,
    folders: &Folders,
    paths: &mut Vec<PathUse>,
) {
    let remarks = draft.context.remarks;
    for text in fields.texts("tmpfs") {
        draft.targets.insert(clean(text.split(':').next().unwrap_or_default()));
        draft.parameter("tmpfs", text);
    }
    let mut entries = Vec::from_iter(
        fields.items("volumes").iter().filter(|node| !node.entries(remarks).is_empty()),
    );
    entries.sort_by_key(|node| node.text_at("target"));
    for node in entries {
        let mut entry = Fields::of(Some(node), remarks);
        entry.skip("bind consistency");
        let (kind, source, target) = (
            entry.text("type"),
            entry.text("source"),
            clean(entry.text("target").unwrap_or_default()),
        );
        let (volume, tmpfs, is_read_only) =
            (entry.inner("volume"), entry.inner("tmpfs"), entry.flag("read_only") == Some(true));
        if !target.starts_with('/') || !draft.targets.insert(target.clone()) {
            remarks.error(
                &node.at,
                format!(
                    "{target:?} must be an absolute path in the container that no other mount has"
                ),
            );
        }
        if let Some(path) = source.filter(|it| {
            folders.is_of_host(Path::new(it))
                && node.get("bind").is_some_and(|it| it.get("selinux").is_some())
        }) {
            remarks.warn(
                &node.at,
                format!("mesoform labels no path of a host; where SELinux is on, run `chcon -Rt container_file_t {path}` there"),
            );
        }
        let mount = Mount { draft, paths, at: &node.at, target, is_read_only };
        mount.add(kind, source, (volume, tmpfs), folders);
    }
    for target in draft.image_config["Volumes"]
        .as_object()
        .into_iter()
        .flat_map(|all| all.keys())
        .map(|path| clean(path))
    {
        if target.starts_with('/') && draft.targets.insert(target.clone()) {
            Mount { at: &draft.node.at, draft, paths, target, is_read_only: false }
                .anonymous(FirstContent::Image);
        }
    }
}

impl<'a> Mount<'a, '_> {
    fn add(
        self,
        kind: Option<&str>,
        source: Option<&str>,
        (mut volume, mut tmpfs): (Fields, Fields),
        folders: &Folders,
    ) {
        let remarks = self.draft.context.remarks;
        let first_content = if volume.flag("nocopy") == Some(true) {
            FirstContent::Nothing
        } else {
            FirstContent::Image
        };
        volume.ignore("labels", "has no effect");
        let subpath = volume.text("subpath").unwrap_or_default();
        let size =
            tmpfs.take("size").and_then(|it| it.bytes(remarks)).map(|size| format!("size={size}"));
        let mode = tmpfs
            .take("mode")
            .and_then(|it| it.number::<u32>(remarks))
            .map(|mode| format!("mode={mode:o}"));
        match (kind, source) {
            (Some("bind"), Some(source)) => self.bind(Path::new(source), folders),
            (Some("volume"), Some(name)) => self.named(name, subpath, first_content),
            (Some("volume"), None) => self.anonymous(first_content),
            (Some("tmpfs"), None) => {
                self.tmpfs(&Vec::from_iter(size.into_iter().chain(mode)).join(","))
            }
            _ => remarks.error(self.at, "needs the `type` bind with a `source`, volume, or tmpfs"),
        }
    }

    fn tmpfs(self, options: &str) {
        self.draft.parameter("tmpfs", format!("{}:{options}", self.target).trim_end_matches(':'));
    }

    fn say(&mut self, path: &str, is_kept: bool, outcome: &str) {
        self.paths.push(PathUse {
            service: self.draft.name.to_owned(),
            path: path.to_owned(),
            is_kept,
            outcome: outcome.to_owned(),
        });
    }

    fn data(
        &self,
        volume: String,
        shown: String,
        subpath: &str,
        first_content: FirstContent,
    ) -> DataMount {
        let (at, mount) = (self.at.clone(), Some((subpath.to_owned(), self.target.clone())));
        DataMount {
            volume,
            shown,
            at,
            mount,
            is_read_only: self.is_read_only,
            is_shared: true,
            first_content,
            mib: VOLUME_MIB,
        }
    }

    fn anonymous(mut self, first_content: FirstContent) {
        if self.draft.runs_once || self.draft.instances.is_none() {
            self.draft.parameter("volume", &self.target);
            return self.say(
                &self.target.clone(),
                false,
                "starts with what the image has there, and ends with each container",
            );
        }
        let data =
            self.data(sandbox_name("path", &self.target), self.target.clone(), "", first_content);
        self.draft.data.push(DataMount { is_shared: false, ..data });
    }

    fn named(mut self, name: &str, subpath: &str, first_content: FirstContent) {
        let (project, remarks) = (self.draft.context.project, self.draft.context.remarks);
        let Some(declared) = project.declared("volumes", name, self.at, remarks) else { return };
        let mut fields = Fields::of(Some(declared), remarks);
        fields.ignore("labels", "has no effect");
        let mib = fields
            .inner("x-mesoform")
            .take("size")
            .and_then(|it| it.bytes(remarks))
            .map_or(VOLUME_MIB, |bytes| bytes.div_ceil(1 << 20));
        let (driver, options, own_name) = (
            fields.text("driver").unwrap_or("local"),
            fields.entries("driver_opts"),
            fields.take("name"),
        );
        let default_name = format!("{}_{name}", project.name);
        let option = |key| {
            options
                .iter()
                .find(|(name, _)| *name == key)
                .and_then(|(_, node)| node.as_text())
                .unwrap_or_default()
        };
        let external = fields.take("external").filter(|it| it.as_text() != Some("false"));
        let own_name = own_name.or(external.and_then(|it| it.get("name")));
        if option("type") == "tmpfs" {
            return self
                .tmpfs(Vec::from_iter(["exec", option("o")]).join(",").trim_end_matches(','));
        }
        if driver == "local" && options.is_empty() {
            // As in Compose, a volume keeps its data under another key if it keeps its name.
            let own_name = own_name.and_then(|node| Some((node.as_text()?, node)));
            let in_project = own_name
                .map(|(text, _)| text.strip_prefix(&format!("{}_", project.name)).ok_or(text));
            if let Some(((_, node), Err(_))) = own_name.zip(in_project) {
                remarks.warn(&node.at, "does not share the volume: each project has its own");
            }
            let identity = in_project.map_or(name, |it| it.unwrap_or_else(|whole| whole));
            let subpath = clean(&format!("/{subpath}"));
            let data = self.data(
                sandbox_name("volume", identity),
                name.to_owned(),
                subpath.trim_start_matches('/'),
                first_content,
            );
            let context = self.draft.context;
            if let Some(node) = external.filter(|_| !context.has_volume(&data.volume)) {
                let message = "the cluster does not have this volume of your engine. `--allow empty-volumes` creates an empty one, which `mesoform volume import` can fill";
                match context.surroundings.status.is_none()
                    || context.surroundings.allows_empty_volumes
                {
                    true => remarks.warn(&node.at, message),
                    false => remarks.error(&node.at, message),
                }
            }
            return self.draft.data.push(DataMount { mib, ..data });
        }
        let options =
            options.iter().map(|(key, node)| (format!("dvdi/{key}"), json!(node.as_text())));
        let options =
            serde_json::Map::from_iter(options.chain([("dvdi/driver".to_owned(), json!(driver))]));
        let external = json!({ "name": own_name.and_then(Node::as_text).unwrap_or(&default_name), "provider": "dvdi", "options": options, "shared": true });
        self.draft.add("container/volumes", json!({ "containerPath": self.target, "mode": if self.is_read_only { "RO" } else { "RW" }, "external": external }));
        self.draft.set(
            "upgradeStrategy",
            json!({ "minimumHealthCapacity": 0, "maximumOverCapacity": 0 }),
        );
        self.say(
            name,
            true,
            &format!("is kept by the volume driver {driver}, which each host needs"),
        );
    }

    fn bind(mut self, source: &Path, folders: &Folders) {
        let (context, shown) = (self.draft.context, self.draft.context.shown(source));
        if folders.is_of_host(source) || source.ends_with("docker.sock") {
            return self.of_host(&source.display().to_string(), folders);
        }
        if let Some((folder, first_content)) = folders.find(source) {
            let subpath = match first_content {
                FirstContent::File(_) => SINGLE_FILE.to_owned(),
                _ => source.strip_prefix(folder).unwrap_or(source).display().to_string(),
            };
            let data = self.data(
                context.volume_of(folder),
                context.shown(folder),
                &subpath,
                first_content.clone(),
            );
            return self.draft.data.push(data);
        }
        let defect = match () {
            () if !source.starts_with(&context.project.folder) => Some(
                "is outside of the project's folder, so it is not sent; copy it there, or choose `host` for it in `x-mesoform.paths`",
            ),
            () if !source.exists() => Some("does not exist; create it, or remove the mount"),
            () => None,
        };
        if let Some(defect) = defect {
            return context.remarks.error(self.at, format!("{shown} {defect}"));
        }
        self.add_inner_data(source, folders);
        let name = sandbox_name("sent", &shown);
        self.draft.add_once("fetch", json!({ "uri": shown, "destPath": name, "extract": false }));
        self.draft.mount(&name, &self.target, self.is_read_only);
        let lost =
            "is sent; what the service writes there is lost, unless `x-mesoform.paths` says `copy`";
        self.say(&shown, false, if self.is_read_only { "is sent" } else { lost });
    }

    /// Lets a service see the data that others keep within its sent folder.
    fn add_inner_data(&mut self, source: &Path, folders: &Folders) {
        let (context, deployed) = (self.draft.context, self.draft.deployed());
        let own = self.draft.node.get("volumes").map_or(&[][..], Node::items);
        let has = |key, path: &Path| {
            own.iter().any(|it| it.text_at(key).is_some_and(|it| Path::new(it) == path))
        };
        for inner in folders.below(source) {
            let target = Path::new(&self.target).join(inner.strip_prefix(source).unwrap_or(inner));
            if has("source", inner) || has("target", &target) {
                continue;
            }
            let target = target.display().to_string();
            // An engine cannot create a folder in a read-only mount.
            let is_possible =
                self.draft.instances.is_some() && (!self.is_read_only || inner.exists());
            if source_at(deployed, &target).is_some()
                || is_possible && source_at(deployed, &self.target).is_none()
            {
                self.draft.targets.insert(target.clone());
                Mount {
                    draft: self.draft,
                    paths: self.paths,
                    at: self.at,
                    target,
                    is_read_only: self.is_read_only,
                }
                .bind(inner, folders);
            } else {
                let (shown, inner) = (context.shown(source), context.shown(inner));
                context.remarks.warn(self.at, format!("{shown} is sent as it is on this machine, not with the data that other services keep in {inner}; to share that, mount {inner} here, too"));
            }
        }
    }

    fn of_host(mut self, path: &str, folders: &Folders) {
        if path.ends_with("docker.sock") || path.ends_with("podman.sock") {
            let message = "needs Docker's socket, which shows one host only, and gives control of it. Remove the mount or the service; \
                           in place of Traefik, `x-mesoform: {host: NAME}` gives a service a name at the load balancer";
            return self.draft.context.remarks.error(self.at, message);
        }
        self.is_read_only |= CLOCK.contains(&path);
        self.draft.mount(path, &self.target, self.is_read_only);
        let with_data = folders.host_data_at(self.draft.context, Path::new(path));
        if with_data.is_empty() || self.draft.instances.is_none() {
            return self.say(
                path,
                !self.is_read_only,
                "is this path of the host on which the service runs",
            );
        }
        for other in with_data {
            let data = self.data(
                sandbox_name("host", &other.to_string_lossy()),
                path.to_owned(),
                "",
                FirstContent::Nothing,
            );
            self.draft.data.push(DataMount { mount: None, mib: ANCHOR_MIB, ..data });
        }
    }
}

fn clean(path: &str) -> String {
    if path.starts_with('/') {
        mesoform_files::normalize(Path::new(path)).display().to_string()
    } else {
        path.to_owned()
    }
}
