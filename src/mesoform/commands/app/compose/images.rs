//! Builds and pushes the images of a project, and learns which volumes and health checks all its images define.

use crate::cli::{DeployArgs, DockerOptions};
use crate::commands::image::engine;
use crate::commands::image::push::Pusher;
use crate::commands::session::Session;
use anyhow::{Context as _, bail};
use futures::{StreamExt as _, stream};
use mesoform_api::Timestamp;
use mesoform_api::agents::{AgentRow, AgentState, EngineReport};
use mesoform_api::deploy::DeployPlan;
use mesoform_api::projects::ResolvedImage;
use mesoform_api::routes::{ListAgents, ListImages, ListTasks, ShowEngine};
use mesoform_api::{MAX_LIMIT, Route as _};
use mesoform_compose::{Image, ImageFacts, PullPolicy};
use mesoform_mesos::CONTAINERIZERS;
use mesoform_oci::{BLOBS, Manifest, Tag, architecture_of};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const CONCURRENT_PULLS: usize = 4;
/// Above the agent's own limit.
const PULL_TIMEOUT: Duration = Duration::from_secs(3700);

/// Whether one of the `deployed` apps has this tag, outside the project that needs `image`.
fn is_used_elsewhere(tag: &Tag, image: &Image, deployed: &Value) -> bool {
    let group_of = |id: &str| id.rsplit_once('/').map(|(group, _)| group.to_owned());
    let project = image.apps.first().and_then(|id| group_of(id));
    deployed["apps"].as_array().into_iter().flatten().any(|app| {
        let used = app["container"]["docker"]["image"].as_str().and_then(Tag::of_pinned);
        used.as_ref() == Some(tag) && app["id"].as_str().and_then(group_of) != project
    })
}

/// The agents that run containers.
pub struct Engines<'a> {
    session: &'a Session,
    agents: Vec<AgentRow>,
}

impl<'a> Engines<'a> {
    /// There may be none.
    pub async fn list(session: &'a Session) -> anyhow::Result<Self> {
        let mut agents =
            session.client.ask(ListAgents.call().with("limit", MAX_LIMIT)).await?.page.items;
        agents.retain(|agent| {
            agent.state == AgentState::Active
                && agent.attributes.get(CONTAINERIZERS).is_some_and(|it| it.contains("docker"))
        });
        agents.sort_by(|a, b| a.host.cmp(&b.host));
        Ok(Self { session, agents })
    }

    /// Fails with the setting that the cluster lacks.
    pub async fn find(session: &'a Session) -> anyhow::Result<Self> {
        let Self { agents, .. } = Self::list(session).await?;
        let first = agents.first().context(
            "no agent can run containers; nothing was changed. Set mesoform_docker=yes in the inventory and run `mesoform up`; for a local cluster, start Docker or Podman",
        )?;
        let report = session.client.ask(ShowEngine.at(&[&first.id])).await;
        let report = report.with_context(|| {
            format!(
                "cannot ask the agent on {}; if its version is older, run `mesoform up`",
                first.host
            )
        })?;
        if let Some(obstacle) = report.obstacle {
            bail!("{}: {obstacle}; nothing was changed", first.host);
        }
        Ok(Self { session, agents })
    }

    /// With `--push`, also pushes those without `build`, if this machine has them. `resolved` gets the digests of the others.
    /// An image that is in `pushed` is not built again.
    pub async fn provide(
        &self,
        images: &BTreeMap<String, Image>,
        plan: &DeployPlan,
        args: &DeployArgs,
        pushed: &mut BTreeMap<String, ImageFacts>,
        resolved: &mut BTreeMap<String, ResolvedImage>,
    ) -> anyhow::Result<BTreeMap<String, ImageFacts>> {
        let (session, pusher, mut local) =
            (self.session, Pusher::new(self.session, false).await?, BTreeMap::new());
        for (name, image) in images.iter().filter(|(name, _)| !pushed.contains_key(*name)) {
            let DockerOptions { skips_build, is_build_quiet, .. } = args.compose.docker;
            if let Some(build) = image.build.as_ref().filter(|_| !skips_build) {
                session.say(&format!("{name}: building"), "build", json!({ "name": name }))?;
                let mut build = build.clone();
                build.options.extend(args.pull.then(|| "--pull".to_owned()));
                build.options.extend(is_build_quiet.then(|| "--quiet".to_owned()));
                let tag = engine::build(
                    name,
                    &build,
                    self.foreign_platform(),
                    session.client.secrets_folder(),
                )
                .await?;
                let found = pusher.find_build(name, Some(tag)).await?;
                local.extend(found.map(|found| (name.clone(), found)));
            } else if (image.build.is_some() || image.pull == PullPolicy::Never)
                && Tag::parse(name).is_some()
            {
                // Compose would take it from this machine, which may have no engine.
                local.extend(
                    pusher.find(name).await.ok().flatten().map(|found| (name.clone(), found)),
                );
            } else if args.push
                && Tag::parse(name).is_some()
                && let Some(found) = pusher.find(name).await?
                && !pusher.leaves_to_registry(name, &found, plan)?
            {
                local.insert(name.clone(), found);
            }
        }
        let stored = session.client.ask(ListImages.call()).await?.images;
        let deployed: Value = match plan.safeguards && images.len() > local.len() {
            true => session.client.get("/v2/apps").await?,
            false => Value::Null,
        };
        let ask = async |(name, image): (&String, &Image)| {
            let own = Tag::meant_by(name)
                .and_then(|tag| Some((stored.iter().find(|it| it.name == tag.to_string())?, tag)));
            // Another project may have moved the tag.
            let wants_latest = args.pull || matches!(image.pull, PullPolicy::AfterSeconds(_));
            let follows_tag = wants_latest
                || own.as_ref().is_none_or(|(_, tag)| !is_used_elsewhere(tag, image, &deployed));
            let warn = || {
                session.warn(&format!("the cluster stores another {name}; this project keeps its own until you add --pull"))
            };
            let facts = match own {
                Some(_) if image.running.is_some() && !wants_latest => {
                    warn();
                    self.resolve(name, image, resolved.get(name), false).await?
                }
                Some((latest, tag)) => {
                    let digest = image
                        .stored
                        .filter(|_| !follows_tag)
                        .map_or(latest.digest.clone(), String::from);
                    if digest != latest.digest {
                        warn();
                    }
                    ImageFacts {
                        config: self.stored_config(&digest).await?,
                        pinned: Some(tag.pinned(digest)),
                        ..ImageFacts::default()
                    }
                }
                None => self.resolve(name, image, resolved.get(name), args.pull).await?,
            };
            anyhow::Ok((name.clone(), facts))
        };
        let is_other = |name: &String| !local.contains_key(name) && !pushed.contains_key(name);
        let others = stream::iter(images.iter().filter(|(name, _)| is_other(name)))
            .map(ask)
            .buffered(CONCURRENT_PULLS);
        let (mut facts, mut failures) = (BTreeMap::new(), Vec::new());
        for result in others.collect::<Vec<_>>().await {
            facts.extend(result.map_err(|error| failures.push(format!("{error:#}"))));
        }
        if !failures.is_empty() {
            bail!(
                "{}; nothing was changed. --push sends an image that only this machine has",
                failures.join("; ")
            );
        }
        let configs = Vec::from_iter(local.values().map(|found| found.config().clone()));
        for ((name, stored), config) in
            pusher.push_found(local, args.check).await?.into_iter().zip(configs)
        {
            pushed
                .insert(name, ImageFacts { pinned: Some(stored), config, ..ImageFacts::default() });
        }
        facts.extend(pushed.clone());
        resolved.retain(|name, _| images.contains_key(name) || !args.compose.service.is_empty());
        for (name, digest, is_latest) in
            facts.iter().filter_map(|(name, it)| Some((name, it.digest.clone()?, it.is_latest)))
        {
            let resolved_at = resolved
                .get(name)
                .filter(|_| !is_latest)
                .map_or_else(Timestamp::now, |it| it.resolved_at);
            // The services that this release leaves out still get a pulled image later.
            let is_pulled = resolved.get(name).is_some_and(|it| it.is_pulled)
                && !args.compose.service.is_empty();
            resolved.insert(name.clone(), ResolvedImage { digest, resolved_at, is_pulled });
        }
        Ok(facts)
    }

    async fn stored_config(&self, digest: &str) -> anyhow::Result<Value> {
        let client = &self.session.client;
        let mut manifest: Manifest = client.get(&format!("{BLOBS}{digest}")).await?;
        if let Some(first) = manifest.manifests.first().map(|it| it.digest) {
            manifest = client.get(&format!("{BLOBS}{first}")).await?;
        }
        let config =
            manifest.config.context("a stored image has no configuration; push it again")?;
        Ok(client.get::<Value>(&format!("{BLOBS}{}", config.digest)).await?["config"].take())
    }

    /// That of all agents, if this machine has another one.
    pub fn foreign_platform(&self) -> Option<String> {
        let all = BTreeSet::from_iter(
            self.agents
                .iter()
                .filter_map(|agent| agent.attributes.get("arch"))
                .map(|it| architecture_of(it)),
        );
        all.first()
            .filter(|only| all.len() == 1 && **only != architecture_of(std::env::consts::ARCH))
            .map(|only| format!("linux/{only}"))
    }

    /// Asks the registry only if the digest is unknown, or if the user or the file wants the latest one.
    pub(super) async fn resolve(
        &self,
        name: &str,
        image: &Image,
        earlier: Option<&ResolvedImage>,
        wants_latest: bool,
    ) -> anyhow::Result<ImageFacts> {
        let is_latest = match image.pull {
            PullPolicy::Never => {
                let all = futures::future::try_join_all(
                    self.agents.iter().map(|agent| self.ask_agent(agent, name, "never")),
                )
                .await?;
                return all.into_iter().next().context("there is no agent");
            }
            PullPolicy::Once => wants_latest,
            PullPolicy::AfterSeconds(age) => {
                wants_latest
                    || earlier.is_none_or(|it| {
                        it.resolved_at.seconds_until(Timestamp::now()).max(0.0) >= age as f64
                    })
            }
        };
        let agent = self.agent_for(image.apps.first().map(String::as_str)).await?;
        if let Some(pulled) = earlier.filter(|it| it.is_pulled && !is_latest && !name.contains('@'))
        {
            let facts =
                self.ask_agent(agent, &format!("{name}@{}", pulled.digest), "missing").await?;
            return Ok(ImageFacts {
                digest: Some(pulled.digest.clone()),
                is_latest: true,
                ..facts
            });
        }
        Ok(
            match image
                .running
                .as_ref()
                .or(earlier.map(|it| &it.digest))
                .filter(|_| !name.contains('@'))
            {
                _ if is_latest => {
                    ImageFacts { is_latest, ..self.ask_agent(agent, name, "always").await? }
                }
                Some(digest) => ImageFacts {
                    digest: Some(digest.clone()),
                    ..self.ask_agent(agent, &format!("{name}@{digest}"), "missing").await?
                },
                None => self.ask_agent(agent, name, "missing").await?,
            },
        )
    }

    /// The `VOLUME`s of an image for `app`. `None` if no agent can read it within about this time.
    pub async fn volumes_of(
        &self,
        app: &str,
        image: &str,
        pull: &str,
        wait: Duration,
    ) -> Option<BTreeSet<String>> {
        let (agent, deadline) = (self.agent_for(Some(app)).await.ok()?, Instant::now() + wait);
        loop {
            let call = ShowEngine.at(&[&agent.id]).with("image", image).with("pull", pull);
            let report = self.session.client.ask(call).await.ok()?;
            if let Some(config) = report.image {
                let paths = config["Volumes"].as_object().into_iter().flat_map(|all| all.keys());
                let paths = paths.map(|path| path.trim_end_matches('/').to_owned());
                return Some(paths.filter(|path| path.starts_with('/')).collect());
            }
            if report.error.is_some() || Instant::now() >= deadline {
                return None;
            }
        }
    }

    /// Prefers an agent that runs the app, and so need not pull its image.
    async fn agent_for(&self, app: Option<&str>) -> anyhow::Result<&AgentRow> {
        let tasks = self
            .session
            .client
            .ask(ListTasks.call().with_each("app", app))
            .await
            .map(|list| list.page.items)
            .unwrap_or_default();
        let running = self
            .agents
            .iter()
            .find(|agent| tasks.iter().any(|task| task.host.as_ref() == Some(&agent.host)));
        running.or(self.agents.first()).context("there is no agent")
    }

    async fn ask_agent(
        &self,
        agent: &AgentRow,
        name: &str,
        pull: &str,
    ) -> anyhow::Result<ImageFacts> {
        let deadline = Instant::now() + PULL_TIMEOUT;
        for round in (0..).take_while(|_| Instant::now() < deadline) {
            // The agent waits for some seconds before it answers without a result.
            match self
                .session
                .client
                .ask(ShowEngine.at(&[&agent.id]).with("image", name).with("pull", pull))
                .await?
            {
                EngineReport { image: Some(config), digest, .. } => {
                    return Ok(ImageFacts { config, digest, ..ImageFacts::default() });
                }
                EngineReport { error: Some(cause), .. }
                | EngineReport { obstacle: Some(cause), .. } => {
                    bail!("{} cannot pull {name}: {cause}", agent.host)
                }
                _ if round == 0 => self.session.say(
                    &format!("{name}: {} pulls it", agent.host),
                    "pull",
                    json!({ "name": name, "host": agent.host }),
                )?,
                _ => {}
            }
        }
        bail!("{} has not pulled {name} in an hour", agent.host)
    }
}
