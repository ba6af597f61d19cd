//! What is already decided about the mounted paths: by the file, by the user, or by an earlier deployment. So a path means
//! the same in each checkout. `paths.rs` guesses the rest.

use super::draft::{FirstContent, source_at};
use super::paths::{DATA_FILES, Folders, sandbox_name};
use super::{Context, Translation};
use crate::node::{Fields, Node};
use crate::read::{Paths, WRITTEN_SOURCE};
use mesoform_api::projects::{PathChoice, PathMeaning};
use mesoform_api::risks::{Risk, RiskKind};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// By the absolute path on this machine.
pub type Choices = BTreeMap<PathBuf, PathChoice>;

/// The mount of a path.
pub struct Bind<'a> {
    pub service: &'a str,
    pub source: &'a Path,
    pub mount: &'a Node,
    pub is_read_only: bool,
    pub is_global: bool,
}

impl<'a> Context<'a> {
    pub fn binds(self) -> impl Iterator<Item = Bind<'a>> {
        self.project.services.iter().flat_map(move |(service, node)| {
            let is_global = node.get("deploy").and_then(|it| it.text_at("mode")) == Some("global");
            let mounts = node.get("volumes").map_or(&[][..], Node::items).iter();
            mounts.filter(|it| it.text_at("type") == Some("bind")).filter_map(move |mount| {
                let is_read_only =
                    mount.get("read_only").and_then(|it| it.flag(self.remarks)) == Some(true);
                Some(Bind {
                    service,
                    source: Path::new(mount.text_at("source")?),
                    mount,
                    is_read_only,
                    is_global,
                })
            })
        })
    }

    /// The names under which the cluster stores a choice. An absolute path may be the same text in each checkout, or come from `$PWD`.
    fn keys(self, source: &Path, written: Option<&str>) -> Vec<String> {
        let written = written
            .filter(|it| it.starts_with(['/', '~']))
            .map(|it| it.trim_end_matches('/').to_owned());
        written.into_iter().chain(self.is_near(source).then(|| self.shown(source))).collect()
    }

    fn stored(self, source: &Path, written: Option<&str>) -> Option<PathChoice> {
        self.keys(source, written)
            .iter()
            .find_map(|key| self.surroundings.record()?.paths.get(key).cloned())
    }
}

/// `ours` is the `x-mesoform` at the top of the file.
pub fn find(context: Context, mut ours: Fields) -> Choices {
    let Context { project, surroundings, remarks, .. } = context;
    let mut choices = Choices::from_iter(
        context.binds().filter_map(|bind| Some((bind.source.to_owned(), earlier(context, &bind)?))),
    );
    let sources = BTreeSet::from_iter(context.binds().map(|bind| bind.source));
    let paths = Paths { folder: &project.folder, home: project.variables.get("HOME") };
    let mounted = |path: &str, node: &Node| {
        remarks.check(
            &node.at,
            sources.get(&*paths.absolute(path)).copied().ok_or("no service mounts this path"),
        )
    };
    for (new, node) in ours.entries("renamed") {
        let Some((new, written)) = mounted(new, node).zip(node.text(remarks)) else { continue };
        let old = paths.absolute(written);
        let volume = context
            .stored(&old, Some(written))
            .and_then(|it| it.volume)
            .unwrap_or_else(|| context.volume_of(&old));
        if context.has_volume(&volume) {
            choices.insert(
                new.to_owned(),
                PathChoice { meaning: PathMeaning::Copy, is_chosen: true, volume: Some(volume) },
            );
        } else if !surroundings.volumes.is_empty() && !choices.contains_key(new) {
            remarks.warn(&node.at, format!("has no effect: the cluster has no data of {written}"));
        }
    }
    let answers = context.binds().filter_map(|it| {
        Some((it.source, *surroundings.answers.get(&context.shown(it.source))?, it.mount))
    });
    let in_file = ours.entries("paths").into_iter().filter_map(|(path, node)| {
        let meaning = PathMeaning::ALL
            .iter()
            .find(|it| node.as_text().is_some_and(|text| text.eq_ignore_ascii_case(it.as_str())));
        Some((
            mounted(path, node)?,
            *remarks.check(&node.at, meaning.ok_or("must be send, copy, empty or host"))?,
            node,
        ))
    });
    for (path, meaning, node) in answers.chain(in_file) {
        let volume = choices.remove(path).and_then(|it| it.volume);
        match meaning {
            PathMeaning::Empty if path.is_file() => {
                remarks.error(&node.at, "is a single file, which cannot start empty; choose `copy`")
            }
            PathMeaning::Copy if !path.starts_with(&project.folder) && volume.is_none() => remarks
                .error(
                    &node.at,
                    "is outside of the project's folder, so it is not copied; move it there",
                ),
            _ => {}
        }
        choices.insert(path.to_owned(), PathChoice { meaning, is_chosen: true, volume });
    }
    for (path, choice) in
        choices.iter_mut().filter(|(path, it)| it.meaning == PathMeaning::Copy && path.is_file())
    {
        choice.volume.get_or_insert(sandbox_name("file", &context.shown(path)));
    }
    choices
}

fn earlier(context: Context, bind @ &Bind { source, mount, .. }: &Bind) -> Option<PathChoice> {
    let found = match context.surroundings.record() {
        Some(_) => context.stored(source, mount.text_at(WRITTEN_SOURCE)),
        None => of_deployed(context, bind),
    };
    // A file that was missing at first has become an empty folder, as under Compose.
    let is_outdated = |it: &PathChoice| {
        source.is_file() && it.volume.as_ref().is_some_and(|it| it.starts_with("folder."))
    };
    let is_database = !bind.is_read_only
        && source.is_file()
        && source.starts_with(&context.project.folder)
        && DATA_FILES.iter().any(|end| source.to_string_lossy().ends_with(end));
    found.filter(|it| !is_outdated(it)).or_else(|| {
        is_database.then(|| PathChoice { meaning: PathMeaning::Copy, ..PathChoice::default() })
    })
}

/// What version 0.4 has made of the mount. It stored no choices.
fn of_deployed(
    context: Context,
    &Bind { service, source, mount, .. }: &Bind,
) -> Option<PathChoice> {
    let deployed = source_at(
        context.surroundings.apps.get(&context.app_id(service))?,
        mount.text_at("target")?,
    )?;
    let choice = |meaning, volume| Some(PathChoice { meaning, is_chosen: false, volume });
    if Path::new(deployed) == source {
        return choice(PathMeaning::Host, None);
    }
    if deployed == sandbox_name("sent", &context.shown(source)) {
        return choice(PathMeaning::Send, None);
    }
    // The name of the volume has the end of the path, as the operator of that time saw it.
    let volume = deployed.strip_suffix("/data")?;
    let end = volume.strip_prefix("folder.")?.trim_start_matches("%7e%+").trim_start_matches("..+");
    let is_same = sandbox_name("", mount.text_at(WRITTEN_SOURCE)?).ends_with(&format!("+{end}"));
    choice(PathMeaning::Copy, Some(volume.to_owned())).filter(|_| is_same)
}

/// Notes what has become of each path, and which of that nobody has chosen.
pub fn record(context: Context, folders: &Folders, result: &mut Translation) {
    let (mut current, mut unchosen) = (BTreeMap::new(), BTreeSet::new());
    for Bind { source, mount, is_read_only, .. } in context.binds() {
        let (meaning, volume) = match folders.find(source) {
            _ if folders.is_of_host(source) => (PathMeaning::Host, None),
            Some((folder, _)) if folder != source => continue,
            Some((_, FirstContent::Nothing)) => {
                (PathMeaning::Empty, Some(context.volume_of(source)))
            }
            Some(_) => (PathMeaning::Copy, Some(context.volume_of(source))),
            None => (PathMeaning::Send, None),
        };
        let (is_chosen, written) = (
            context.choices.get(source).is_some_and(|it| it.is_chosen),
            mount.text_at(WRITTEN_SOURCE),
        );
        if !is_chosen
            && !is_read_only
            && meaning != PathMeaning::Host
            && !volume.as_ref().is_some_and(|it| context.has_volume(it))
        {
            result.guesses.insert(context.shown(source), meaning);
            unchosen.extend((meaning == PathMeaning::Send).then(|| context.shown(source)));
        }
        if !is_read_only || written.is_some() || context.stored(source, written).is_some() {
            let choice = PathChoice { meaning, is_chosen, volume };
            current
                .extend(context.keys(source, written).into_iter().map(|key| (key, choice.clone())));
        }
    }
    // The paths of other profiles stay, but not the absolute paths of other checkouts.
    let is_replaced = |old: &PathChoice| {
        old.meaning != PathMeaning::Host
            && current.values().any(|it: &PathChoice| it.volume == old.volume)
    };
    result.record.paths.retain(|key, old| !(key.starts_with('/') && is_replaced(old)));
    result.record.paths.extend(current);
    if let Some(first) = unchosen.first() {
        let all = Vec::from_iter(unchosen.iter().map(String::as_str)).join(", ");
        result.risks.push(Risk::new(
            RiskKind::SendWritable,
            format!("what a service writes to {all} would be lost at each start, and hidden from other services"),
            format!("Add `:ro` to the mount, or keep it as data with `x-mesoform: {{paths: {{{first}: copy}}}}` at the top of the file"),
        ));
    }
}
