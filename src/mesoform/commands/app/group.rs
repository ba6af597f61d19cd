//! `show` and `restart` for all apps of a group, such as a Compose project.

use super::compose::origin;
use super::history::{self, definition};
use super::status::{self, Detail, field};
use super::{list, lookup, scale, volumes};
use crate::cli::ChangeOptions;
use crate::commands::session::{Session, print_event};
use crate::exit::Exit;
use crate::render::{self, one_line};
use anyhow::ensure;
use mesoform_api::apps::AppStatus;
use serde_json::Value;

pub struct Group<'a> {
    session: &'a Session,
    id: String,
    apps: Vec<AppStatus>,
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
        history::print_releases(session, &id).await?;
        if volumes::read_if_supported(&session.client, &id).await?.is_empty() {
            return Ok(Exit::Success);
        }
        volumes::run(session, Some(id)).await
    }

    /// One app at a time, dependencies first. Apps that are suspended or have finished stay so.
    pub async fn restart(self, options: &ChangeOptions) -> anyhow::Result<Exit> {
        let running = self.apps.iter().filter(|app| app.wanted > 0);
        let members = dependencies_first(self.session, running).await?;
        ensure!(
            !members.is_empty(),
            "no app of {} runs; name one of them to start it again",
            self.id
        );
        for member in members {
            scale::restart(self.session, &member.id, options).await?;
        }
        Ok(Exit::Success)
    }
}

pub struct Member {
    pub id: String,
    pub definition: Value,
    /// The ids of apps and groups.
    pub dependencies: Vec<String>,
}

/// Reads the current definitions, and puts each app after those that it depends on.
pub async fn dependencies_first(
    session: &Session,
    apps: impl Iterator<Item = &AppStatus>,
) -> anyhow::Result<Vec<Member>> {
    let (mut left, mut sorted) = (Vec::new(), Vec::new());
    for AppStatus { id, version, .. } in apps {
        let definition =
            definition(&session.client, id, version.as_deref().unwrap_or_default()).await?;
        let dependencies =
            serde_json::from_value(definition["dependencies"].clone()).unwrap_or_default();
        left.push(Member { id: id.clone(), definition, dependencies });
    }
    while !left.is_empty() {
        let is_left = |needed: &String| left.iter().any(|it| lookup::is_at(&it.id, needed));
        let next = left.iter().position(|it| !it.dependencies.iter().any(is_left)).unwrap_or(0);
        sorted.push(left.remove(next));
    }
    Ok(sorted)
}
