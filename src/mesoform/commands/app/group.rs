//! `show`, `restart` and `rollback` for all apps of a group, such as a Compose project.

use super::compose::origin;
use super::history::{History, definition};
use super::release::{Mode, Release};
use super::status::{self, Detail, field};
use super::{list, lookup, rollback, scale, volumes};
use crate::cli::{ChangeOptions, RollbackArgs};
use crate::commands::definitions::Definition;
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render::{self, one_line};
use anyhow::{Context as _, ensure};
use mesoform_api::apps::AppStatus;
use serde_json::Value;

pub struct Group<'a> {
    session: &'a Session,
    id: String,
    apps: Vec<AppStatus>,
}

/// The last release of an app that has changed more than its number of instances.
struct LastChange<'a> {
    app: &'a AppStatus,
    history: History,
    current: Value,
    version: String,
    /// The version before it; `None` if the release has created the app.
    earlier: Option<String>,
}

impl<'a> Group<'a> {
    /// `None` if `id` is an app, the root group, or unknown.
    pub async fn find(session: &'a Session, id: &str) -> anyhow::Result<Option<Self>> {
        let id = lookup::absolute(&lookup::resolve(&session.client, id).await);
        let mut apps = status::read(&session.client, &[&id], Detail::Counts).await?;
        apps.retain(|app| app.version.is_some() && app.id.starts_with(&format!("{id}/")));
        Ok((!apps.is_empty()).then_some(Self { session, id, apps }))
    }

    pub async fn show(self) -> anyhow::Result<Exit> {
        let Self { session, id, .. } = self;
        let known = lookup::project(&session.client, &id).await?;
        match &known.project {
            Some(_) if session.is_json() => print_event("project", &known),
            Some(project) => {
                let mut text = one_line(&format!(
                    "{id} is a Compose project from {}",
                    origin::describe(&project.origin)
                )) + "\n";
                text.extend(self.apps.iter().filter_map(|app| {
                    Some(field(
                        "image",
                        &format!(
                            "{} {}",
                            app.id,
                            known.running_images.get(&app.id).or(app.image.as_ref())?
                        ),
                    ))
                }));
                text.extend(
                    known
                        .addresses
                        .iter()
                        .map(|(app, address)| field("address", &format!("{app} {address}"))),
                );
                text.extend(
                    project.paths.iter().map(|(path, choice)| {
                        field("path", &format!("{path}: {}", choice.meaning))
                    }),
                );
                render::print_result(&(text + "\n"))?;
            }
            None => {}
        }
        list::run(session, Some(id.clone())).await?;
        if volumes::read_if_supported(&session.client, &id).await?.is_empty() {
            return Ok(Exit::Success);
        }
        volumes::run(session, Some(id)).await
    }

    /// One app at a time, dependencies first. Apps that are suspended or have finished stay so.
    pub async fn restart(self, options: &ChangeOptions) -> anyhow::Result<Exit> {
        let mut left = Vec::new();
        for app in self.apps.iter().filter(|app| app.wanted > 0) {
            let needs: Vec<String> =
                serde_json::from_value(self.current(app).await?["dependencies"].take())
                    .unwrap_or_default();
            left.push((&app.id, needs));
        }
        ensure!(!left.is_empty(), "no app of {} runs; name one of them to start it again", self.id);
        while !left.is_empty() {
            let is_left = |needed: &String| left.iter().any(|(id, _)| lookup::is_at(id, needed));
            let next = left.iter().position(|(_, needs)| !needs.iter().any(is_left)).unwrap_or(0);
            scale::restart(self.session, left.remove(next).0, options).await?;
        }
        Ok(Exit::Success)
    }

    /// Undoes the group's last release, in one deployment.
    pub async fn roll_back(self, args: &RollbackArgs) -> anyhow::Result<Exit> {
        let (session, client) = (self.session, &self.session.client);
        ensure!(
            args.version.is_none(),
            "{} is a group, and only its apps have versions; name one of them, or deploy the earlier file",
            self.id
        );
        if let Some((app, deployment)) =
            self.apps.iter().find_map(|app| Some((app, app.deployment.as_ref()?)))
        {
            return rollback::undo_deployment(
                session,
                deployment,
                &History::read(client, &app.id).await?,
                args,
            )
            .await;
        }
        let project = lookup::project(client, &self.id).await?.project;
        let mut changes = Vec::new();
        for app in &self.apps {
            changes.push(self.last_change(app).await?);
        }
        let last = changes.iter().map(|it| it.version.clone()).max().unwrap_or_default();
        let (mut definitions, mut risk) = (Vec::new(), None);
        for LastChange { app, history, current, earlier, .. } in
            changes.into_iter().filter(|it| it.version == last)
        {
            let Some(version) = earlier else {
                ensure!(
                    project.as_ref().is_none_or(|it| !it.successors.contains(&app.id)),
                    "the last release has replaced a service with {}, which a rollback cannot undo; nothing was changed. Deploy the earlier file with --remove-orphans",
                    app.id
                );
                session.warn(&format!(
                    "{} is new in the last release, and stays; {} removes it",
                    app.id,
                    session.command(&format!("remove {}", app.id))
                ));
                continue;
            };
            let mut earlier = definition(client, &app.id, &version).await?;
            if args.keep_instances {
                rollback::keep_count(app, &current, &mut earlier);
            }
            let mut earlier = Definition::new(&version, earlier);
            earlier.is_translated = project.is_some();
            definitions.push(earlier);
            risk =
                risk.or(rollback::risk_of_repeating(session, &app.id, &current, &history).await?);
        }
        ensure!(
            !definitions.is_empty(),
            "the last release of {} has changed no earlier app; nothing was changed",
            self.id
        );
        let mut release = Release::new(session, Mode::of_rollback(args), definitions, 0);
        release.risks.extend(risk);
        release.apply().await
    }

    async fn current(&self, app: &AppStatus) -> anyhow::Result<Value> {
        definition(&self.session.client, &app.id, app.version.as_deref().unwrap_or_default()).await
    }

    async fn last_change<'b>(&self, app: &'b AppStatus) -> anyhow::Result<LastChange<'b>> {
        let client = &self.session.client;
        let (history, current, mut version) =
            (History::read(client, &app.id).await?, self.current(app).await?, None);
        let earlier = rollback::previous(self.session, app, &current, &history, true)
            .await?
            .map(str::to_owned);
        // Restarts, and releases that were undone, may have followed it.
        for later in history.versions().iter().take_while(|it| Some(*it) != earlier.as_ref()) {
            if rollback::settings(&definition(client, &app.id, later).await?, false)
                == rollback::settings(&current, false)
            {
                version = Some(later.clone());
            }
        }
        Ok(LastChange {
            app,
            history,
            current,
            version: version.with_context(|| format!("{} has just changed; try again", app.id))?,
            earlier,
        })
    }
}
