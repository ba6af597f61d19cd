//! `mesoform app deploy` and `mesoform app convert` with Compose files. `mesoform-compose` translates them; this module
//! tells it what the cluster and the images have, and sends the result.

mod afterwards;
pub mod images;
pub mod jobs;
pub mod origin;
pub mod pull;
mod questions;

use super::release::{Mode, Outdated, Release};
use super::{lookup, unsent};
use crate::cli::{ComposeOptions, ConvertArgs, DeployArgs, OutputOptions};
use crate::commands::confirm::has_terminal;
use crate::commands::definitions::files::LocalFiles;
use crate::commands::definitions::{Definition, Mistake, read_text, report};
use crate::commands::session::{Session, print_warning};
use crate::exit::Exit;
use crate::render;
use anyhow::bail;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use mesoform_api::deploy::DeployPlan;
use mesoform_api::labels::FILL;
use mesoform_api::releases::{OnFailure, UnsentRelease};
use mesoform_api::risks::RiskKind;
use mesoform_api::routes::ListVolumes;
use mesoform_api::secrets::SecretValue;
use mesoform_api::{Route as _, Timestamp};
use mesoform_compose::{
    ImageFacts, PathUse, Project, Remarks, Sources, Surroundings, Translation, translate,
};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// How often the files are translated, while others keep changing the project.
const MAX_TRANSLATIONS: usize = 20;

pub fn is_meant(files: &[PathBuf]) -> bool {
    files
        .first()
        .filter(|file| file.is_file())
        .and_then(|file| read_text(Some(file)).ok())
        .is_some_and(|text| mesoform_compose::is_compose(&text))
}

pub fn convert(args: &ConvertArgs) -> anyhow::Result<Exit> {
    let remarks = Remarks::default();
    let (project, surroundings) = read(&args.files, &args.compose, args.output, &remarks);
    let translation = translate(&project, &surroundings, &remarks);
    finish_reading(&remarks, args.output)?;
    let builds = translation
        .images
        .iter()
        .filter(|(_, image)| image.build.is_some())
        .map(|(name, _)| format!("the image {name} must be built"));
    let secrets = translation.secrets.keys().map(|name| format!("the secret {name} must be set"));
    let images =
        "`mesoform app deploy` also adds the volumes and health checks that the images define"
            .to_owned();
    for note in translation.paths.iter().map(describe).chain(builds).chain(secrets).chain([images])
    {
        let _ = std::io::Write::write_all(
            &mut std::io::stderr(),
            format!("note: {}\n", render::one_line(&note)).as_bytes(),
        );
    }
    let apps = Vec::from_iter(translation.apps.into_iter().map(|app| app.definition));
    render::print_result(&format!("{:#}\n", json!({ "id": project.group(), "apps": apps })))?;
    Ok(Exit::Success)
}

pub async fn deploy(mut args: DeployArgs) -> anyhow::Result<Exit> {
    anyhow::ensure!(
        !args.suspended,
        "--suspended is for definitions of apps and jobs, not for Compose files"
    );
    let jobs = jobs::take(&mut args)?;
    let (remarks, output) = (Remarks::default(), args.api.output);
    let (project, mut surroundings) = read(&args.files, &args.compose, output, &remarks);
    surroundings.removes_orphans = args.remove_orphans;
    surroundings.allows_empty_volumes = allows(&args, RiskKind::EmptyVolumes);
    let session = Session::for_change(&args.api, &args.change, args.yes).await;
    let known = match &session {
        Ok(session) => add_deployed(session, &project, &mut surroundings).await,
        Err(_) => Ok(()),
    };
    let first = translate(&project, &surroundings, &remarks);
    let read = finish_reading(&remarks, output);
    let session = &match session {
        Ok(session) => session,
        Err(error) => return read.and(Err(error)),
    };
    let unsent =
        UnsentRelease { ids: vec![project.group()], on_failure: on_failure(&args, &first) };
    let result = match read.and(known) {
        Ok(()) => {
            deploy_project(session, &args, &project, jobs, surroundings, first, &remarks).await
        }
        Err(error) => Err(error),
    };
    unsent::report(session, &args, unsent, &result).await;
    result
}

fn allows(args: &DeployArgs, kind: RiskKind) -> bool {
    args.change.risks.allow.iter().any(|name| name == kind.as_str())
}

fn on_failure(args: &DeployArgs, translation: &Translation) -> Option<OnFailure> {
    Mode::of(args).on_failure.or(translation.undoes_failure.then_some(OnFailure::Undo))
}

/// `first` was translated before any image was pulled or built, so it lacks their digests, volumes and health checks.
async fn deploy_project(
    session: &Session,
    args: &DeployArgs,
    project: &Project,
    jobs: Vec<Definition>,
    mut surroundings: Surroundings,
    mut first: Translation,
    remarks: &Remarks,
) -> anyhow::Result<Exit> {
    let output = session.output;
    if args.example.is_some() {
        bail!("--example excludes a Compose file");
    }
    let engines = images::Engines::find(session).await?;
    let mut deployment = Deployment {
        session,
        args,
        project,
        engines,
        jobs,
        commit: origin::commit(&project.folder).await,
        pushed: BTreeMap::new(),
        ticket: None,
    };
    let mut plan = deployment.release_of(&first).validate(|_| {}).await?;
    if has_terminal() && !args.check && !args.yes && !args.change.force && !session.is_json() {
        surroundings.answers = questions::choose_paths(first.guesses.clone()).await?;
        questions::choose_ports(&first, &mut surroundings).await;
    } else if allows(args, RiskKind::SendWritable) {
        surroundings.answers.clone_from(&first.guesses);
    }
    let mut attempts = 1..MAX_TRANSLATIONS;
    let (exit, translation) = loop {
        let translation = deployment.translate(&first, &plan, &mut surroundings, remarks).await?;
        match deployment.send(&translation, &surroundings).await.map_err(anyhow::Error::downcast) {
            Ok(exit) => break (exit, translation),
            Err(Ok(Outdated(ticket))) if attempts.next().is_some() => deployment.ticket = ticket,
            Err(Ok(outdated)) => bail!(outdated),
            Err(Err(error)) => return Err(error),
        }
        let line = "the project has changed meanwhile; translating the files again";
        session.say(line, "step", json!({ "message": line }))?;
        add_deployed(session, project, &mut surroundings).await?;
        surroundings.images.clear();
        first = translate(project, &surroundings, remarks);
        finish_reading(remarks, output)?;
        plan = deployment.release_of(&first).validate(|_| {}).await?;
    };
    if exit == Exit::Success
        && !args.check
        && let Err(error) = afterwards::remove_old_configs(session, &translation).await
    {
        session.warn(&format!("{error:#}"));
    }
    for (service, port) in
        translation.unpublished.iter().filter_map(|(service, all)| Some((service, all.first()?)))
    {
        let line = format!(
            "{service}: only the other services reach its port {port}; `--publish {service}` gives it a domain, and `--open {service}` opens its ports as written"
        );
        session.say(&line, "private", json!({ "service": service, "port": port }))?;
    }
    match (&translation.orphans[..], args.remove_orphans, args.check) {
        ([], ..) | (_, true, false) => {}
        (ids, true, true) => session.say(
            &format!("{} would be removed; volumes stay", ids.join(", ")),
            "orphans",
            json!({ "apps": ids }),
        )?,
        (ids, ..) => session.warn(&format!(
            "the files have no service for {}; --remove-orphans removes such apps",
            ids.join(", ")
        )),
    }
    Ok(exit)
}

fn read(
    files: &[PathBuf],
    options: &ComposeOptions,
    output: OutputOptions,
    remarks: &Remarks,
) -> (Project, Surroundings) {
    let mut sources = sources(files, options);
    if let Some(file) = sources.find_override().filter(|_| !options.no_override) {
        print_warning(
            output,
            &format!("{} is merged, as by Compose; --no-override leaves it out", file.display()),
        );
        sources.files.push(file);
    }
    (Project::read(&sources, remarks), surroundings(options))
}

/// Without the override.
pub fn sources(files: &[PathBuf], options: &ComposeOptions) -> Sources {
    let environment = std::env::vars_os()
        .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
        .chain(
            options
                .docker
                .ignores_file_variable
                .then(|| ("COMPOSE_FILE".to_owned(), String::new())),
        )
        .collect();
    Sources {
        files: files.to_vec(),
        folder: options.docker.folder.clone(),
        replicas: options.docker.replicas.clone(),
        env_files: options.env_file.clone(),
        name: options.project_name.clone(),
        profiles: options.profile.clone(),
        services: options.service.clone(),
        environment,
    }
}

/// What the options say, without a cluster.
pub fn surroundings(options: &ComposeOptions) -> Surroundings {
    Surroundings {
        published: options.publish.iter().cloned().collect(),
        opened: options.open.iter().cloned().collect(),
        selected: options.service.iter().cloned().collect(),
        skips_dependencies: options.docker.skips_dependencies,
        ..Surroundings::default()
    }
}

/// Prints the warnings, and fails with all errors.
pub fn finish_reading(remarks: &Remarks, output: OutputOptions) -> anyhow::Result<()> {
    remarks
        .take_warnings()
        .into_iter()
        .for_each(|warning| print_warning(output, &Mistake::from(warning).to_string()));
    let mistakes = Vec::from_iter(remarks.take_errors().into_iter().map(Mistake::from));
    if mistakes.is_empty() { Ok(()) } else { Err(report(output, mistakes)) }
}

async fn add_deployed(
    session: &Session,
    project: &Project,
    surroundings: &mut Surroundings,
) -> anyhow::Result<()> {
    let (group, path) = (project.group(), format!("/v2/apps?id={}/", project.group()));
    // Its revision must not be later than anything else that is read.
    surroundings.status = Some(lookup::project(&session.client, &group).await?);
    let (mut apps, volumes) = tokio::try_join!(
        session.client.get::<Value>(&path),
        session.client.ask(ListVolumes.call())
    )?;
    let is_member = |id: &str| id.rsplit_once('/').is_some_and(|(parent, _)| parent == group);
    let apps = apps["apps"].as_array_mut().map(std::mem::take).unwrap_or_default();
    surroundings.apps = apps
        .into_iter()
        .filter_map(|app| Some((app["id"].as_str().filter(|id| is_member(id))?.to_owned(), app)))
        .collect();
    let volumes = volumes.volumes.into_iter().filter(|it| is_member(&it.app) && it.is_current());
    (surroundings.hosts, surroundings.volumes, surroundings.with_several_copies) =
        Default::default();
    for volume in volumes {
        surroundings.hosts.insert(volume.app.clone(), volume.host);
        if !surroundings.volumes.insert((volume.app.clone(), volume.container_path)) {
            surroundings.with_several_copies.insert(volume.app);
        }
    }
    let mut named = session.client.get::<Value>("/v2/apps?label=HAPROXY_0_VHOST").await?;
    surroundings.with_host_names =
        named["apps"].as_array_mut().map(std::mem::take).unwrap_or_default();
    Ok(())
}

/// What the attempts of one command have in common.
struct Deployment<'a> {
    session: &'a Session,
    args: &'a DeployArgs,
    project: &'a Project,
    engines: images::Engines<'a>,
    jobs: Vec<Definition>,
    commit: Option<String>,
    pushed: BTreeMap<String, ImageFacts>,
    ticket: Option<Timestamp>,
}

impl Deployment<'_> {
    /// Provides the images that the `first` translation names, and translates the files with what these define.
    async fn translate(
        &mut self,
        first: &Translation,
        plan: &DeployPlan,
        surroundings: &mut Surroundings,
        remarks: &Remarks,
    ) -> anyhow::Result<Translation> {
        let (project, args, mut resolved) = (self.project, self.args, first.record.images.clone());
        surroundings.images = self
            .engines
            .provide(&first.images, plan, args, &mut self.pushed, &mut resolved)
            .await?;
        let mut translation = translate(project, surroundings, remarks);
        finish_reading(remarks, args.api.output)?;
        if surroundings.may_have_old_proxies() {
            let plan = self.release_of(&translation).validate(|_| {}).await?;
            surroundings.updated = plan
                .apps
                .into_iter()
                .filter(|it| !it.differences.is_empty())
                .map(|it| it.id)
                .collect();
            translation = translate(project, surroundings, remarks);
        }
        translation.record.images = resolved;
        let found = origin::find(project).await;
        if let Some(risk) = origin::replace(&mut translation.record.origin, found, &project.name) {
            translation.risks.insert(0, risk);
        }
        Ok(translation)
    }

    async fn send(
        &self,
        translation: &Translation,
        surroundings: &Surroundings,
    ) -> anyhow::Result<Exit> {
        let session = self.session;
        translation.paths.iter().try_for_each(|path| session.say(&describe(path), "path", path))?;
        explain_what_stays(session, self.project, surroundings, translation)?;
        let mut jobs = self.jobs.clone();
        jobs::pin_images(&mut jobs, surroundings);
        let mut release = self.release_with(translation, jobs);
        release.base = surroundings.status.as_ref().and_then(|status| status.revision.clone());
        (release.commit, release.ticket) = (self.commit.clone(), self.ticket);
        release.apply().await
    }

    fn release_of(&self, translation: &Translation) -> Release<'_> {
        self.release_with(translation, Vec::new())
    }

    fn release_with(&self, translation: &Translation, jobs: Vec<Definition>) -> Release<'_> {
        let Self { session, args, project, .. } = self;
        let here = std::env::current_dir().unwrap_or_default();
        let folder = project
            .folder
            .strip_prefix(here)
            .map_or(project.folder.clone(), |rest| PathBuf::from(".").join(rest));
        let mut definitions = Vec::from_iter(translation.apps.iter().map(|app| {
            let mut definition =
                Definition::new(&format!("{}: {}", app.place, app.service), app.definition.clone());
            (definition.folder, definition.is_translated) = (Some(folder.clone()), true);
            definition
        }));
        let job_count = jobs.len();
        definitions.extend(jobs);
        let mode = Mode { on_failure: on_failure(args, translation), ..Mode::of(args) };
        let mut release = Release::new(session, mode, definitions, job_count);
        for (name, secret) in &translation.secrets {
            let value =
                SecretValue { value: None, base64: Some(BASE64_STANDARD.encode(&secret.0)) };
            release.request.secrets.insert(name.clone(), value);
        }
        release.risks.clone_from(&translation.risks);
        release.restart_first.clone_from(&translation.old_proxies);
        release.request.project = Some(translation.record.clone());
        release.request.remove_first.extend(translation.superseded.clone());
        let orphans = translation
            .orphans
            .iter()
            .filter(|id| args.remove_orphans && !translation.superseded.contains(*id));
        release.request.remove_last.extend(orphans.cloned());
        release
    }
}

/// Names what Compose would do again, and this deployment may not.
fn explain_what_stays(
    session: &Session,
    project: &Project,
    surroundings: &Surroundings,
    translation: &Translation,
) -> anyhow::Result<()> {
    if project.is_named_by_folder && surroundings.apps.is_empty() && surroundings.volumes.is_empty()
    {
        let line = format!(
            "{} is a new project, named after its folder; with `name:` in the file, all checkouts mean the same one",
            project.name
        );
        session.say(&line, "step", json!({ "message": line }))?;
    }
    for (path, entry) in &translation.copies {
        let name = entry["destPath"].as_str().unwrap_or_default().trim_end_matches(".tar");
        // Version 0.5 has copied folders without their owners.
        let mut now = [format!("volume/folder={name}"), String::new()].map(|fill| {
            let fetch = json!([{ "uri": path, "destPath": name }]);
            let mut copy =
                Definition::new(path, json!({ "fetch": fetch, "labels": { FILL.name: fill } }));
            copy.folder = Some(project.folder.clone());
            copy
        });
        let is_unchanged = now.chunks_mut(1).any(|copy| {
            LocalFiles::default().attach(session, copy);
            copy.iter().all(|it| it.value["fetch"][0]["uri"] == entry["uri"])
        });
        if !is_unchanged {
            session.warn(&format!("{path} has changed since it was copied, and is not sent again, since it is data; if it is none, choose `send` for it in `x-mesoform.paths`"));
        }
    }
    for (service, text) in &translation.bindings {
        session.say(
            &format!("{service}: {text}"),
            "bound",
            json!({ "service": service, "reason": text }),
        )?;
    }
    for app in translation.apps.iter().filter(|app| app.runs_once) {
        let id = &app.id;
        if surroundings.apps.contains_key(id) {
            let line = format!(
                "{}: runs again only if it or a dependency has changed, or with {}",
                app.service,
                session.command(&format!("run {id} --migration"))
            );
            session.say(&line, "once", json!({ "service": app.service }))?;
        }
    }
    Ok(())
}

fn describe(PathUse { service, path, outcome, .. }: &PathUse) -> String {
    format!("{service}: {path} {outcome}")
}
