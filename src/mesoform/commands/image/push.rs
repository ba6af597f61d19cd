use super::archive::{Archive, ArchivedImage, Layer, NotExported, Variant};
use super::engine::{self, BuildTag, LocalImage};
use super::receive::receive;
use super::upload::{self, Blob, keep, size};
use crate::commands::session::Session;
use crate::render::count;
use anyhow::{Context as _, bail};
use axum::http::{Request, header};
use futures::{StreamExt as _, stream};
use mesoform_api::deploy::DeployPlan;
use mesoform_api::images::StoredImage;
use mesoform_api::routes::{ListAgents, ListImages};
use mesoform_api::{MAX_LIMIT, Route as _};
use mesoform_oci::{
    API, Descriptor, Digest, LAYERS, Manifest, REGISTRY, Tag, architecture_of, media_type,
};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::OnceCell;

/// Further layers are compressed while one travels.
const PREPARED_LAYERS: usize = 3;

pub struct Pusher<'a> {
    session: &'a Session,
    stored: Vec<StoredImage>,
    /// Those of the agents.
    architectures: BTreeSet<String>,
    allows_any_architecture: bool,
    /// The engine does not reach this machine's loopback.
    is_engine_remote: AtomicBool,
}

/// An image of the local engine.
pub struct Found {
    name: String,
    tag: Tag,
    image: LocalImage,
    _build: Option<BuildTag>,
    /// Only an export tells all platforms and their ids.
    archive: OnceCell<Archive>,
    /// What the engine has pushed instead, if it could.
    received: OnceCell<Option<ArchivedImage>>,
}

impl Found {
    /// `Config` of `docker image inspect`.
    pub fn config(&self) -> &serde_json::Value {
        &self.image.config
    }

    /// The digest of an image is not known before its push.
    pub fn provisional_name(&self) -> String {
        self.tag.pinned(Digest::of(self.image.id.as_bytes()))
    }

    async fn saved(&self) -> anyhow::Result<&ArchivedImage> {
        let archive = self.archive.get_or_try_init(|| self.image.save(&self.name)).await?;
        archive.images.first().context("the archive has no image")
    }
}

#[derive(Default)]
struct Sent {
    layers: usize,
    bytes: u64,
}

impl<'a> Pusher<'a> {
    pub async fn new(session: &'a Session, allows_any_architecture: bool) -> anyhow::Result<Self> {
        let (images, agents) = (ListImages.call(), ListAgents.call().with("limit", MAX_LIMIT));
        let (images, agents) =
            tokio::try_join!(session.client.ask(images), session.client.ask(agents))?;
        let machines = agents.page.items.iter().filter_map(|agent| agent.attributes.get("arch"));
        let architectures = machines.map(|machine| architecture_of(machine).to_owned()).collect();
        Ok(Self {
            session,
            stored: images.images,
            architectures,
            allows_any_architecture,
            is_engine_remote: AtomicBool::new(false),
        })
    }

    pub async fn find(&self, name: &str) -> anyhow::Result<Option<Found>> {
        self.find_build(name, None).await
    }

    /// With a `build`, finds its image, even if another one has taken the name.
    pub async fn find_build(
        &self,
        name: &str,
        build: Option<BuildTag>,
    ) -> anyhow::Result<Option<Found>> {
        let tag = parse(name)?;
        let local_name = build.as_ref().map_or(name, |build| &build.name);
        let Some(image) = engine::find(local_name).await? else { return Ok(None) };
        Ok(Some(Found {
            name: name.to_owned(),
            tag,
            image,
            _build: build,
            archive: OnceCell::new(),
            received: OnceCell::new(),
        }))
    }

    pub fn has_tag(&self, name: &str) -> bool {
        Tag::meant_by(name)
            .is_some_and(|tag| self.stored.iter().any(|it| it.name == tag.to_string()))
    }

    /// With safeguards, a copy that this machine has only pulled does not replace a registry's image. Says so.
    pub fn leaves_to_registry(
        &self,
        name: &str,
        found: &Found,
        plan: &DeployPlan,
    ) -> anyhow::Result<bool> {
        let mut running =
            plan.registry_images.iter().filter_map(|it| Tag::parse(it.split('@').next()?));
        let is_left = plan.safeguards
            && !name.starts_with(REGISTRY)
            && found.image.was_pulled()
            && running.any(|it| it.repository == found.tag.repository);
        if is_left {
            let line = format!(
                "{name}: not pushed, since it is from a registry; `mesoform image push {name}` sends this machine's copy"
            );
            self.session.say(
                &line,
                "image",
                json!({ "name": name, "local": true, "pulled": true }),
            )?;
        }
        Ok(is_left)
    }

    /// Sends nothing unless agents can run all. Returns the name with the digest for each key.
    pub async fn push_found(
        &self,
        images: BTreeMap<String, Found>,
        is_check: bool,
    ) -> anyhow::Result<BTreeMap<String, String>> {
        for found in images.values() {
            let own = &found.image.architecture;
            // With containerd's store, `inspect` shows only the platform of this machine.
            let may_have_others =
                found.image.has_index() && self.architectures.iter().any(|it| it != own);
            let all = if !may_have_others {
                vec![own]
            } else if is_check {
                found.saved().await?.architectures()
            } else {
                self.export(found).await?.architectures()
            };
            self.check_architectures(&found.name, &all)?;
        }
        let mut pinned = BTreeMap::new();
        for (key, found) in images {
            pinned.insert(
                key,
                if is_check { self.preview(&found).await? } else { self.push(&found).await? },
            );
        }
        Ok(pinned)
    }

    /// Sends nothing unless all are found.
    pub async fn push_all(&self, names: &[String]) -> anyhow::Result<()> {
        let mut all = BTreeMap::new();
        for name in names {
            let hint = if std::path::Path::new(name).is_file() {
                "for a file, use --archive"
            } else {
                "build or pull it first"
            };
            all.insert(
                name.clone(),
                self.find(name).await?.with_context(|| {
                    format!("no engine on this machine has the image {name}; {hint}")
                })?,
            );
        }
        self.push_found(all, false).await.map(drop)
    }

    /// Returns the name for a definition, with the digest.
    async fn push(&self, found @ Found { tag, image, .. }: &Found) -> anyhow::Result<String> {
        if let Some(pinned) = self.keep_if_stored(tag, &[&image.id]).await? {
            return Ok(pinned);
        }
        match self.push_image(tag, self.export(found).await?).await {
            Err(error) if error.is::<NotExported>() => {
                self.push_image(tag, found.saved().await?).await
            }
            result => result,
        }
    }

    /// Without the layers that the cluster has, if the engine can push to this machine. Sends nothing.
    async fn export<'f>(&self, found: &'f Found) -> anyhow::Result<&'f ArchivedImage> {
        match found.received.get_or_init(|| self.try_receive(&found.image)).await {
            Some(image) => Ok(image),
            None => found.saved().await,
        }
    }

    /// Reports no error, since a lasting cause also stops the archive's way, with a better message.
    async fn try_receive(&self, image: &LocalImage) -> Option<ArchivedImage> {
        // On other systems, engines run in virtual machines.
        if !cfg!(target_os = "linux")
            || self.is_engine_remote.load(Ordering::Relaxed)
            || !image.has_own_tag()
        {
            return None;
        }
        let stored: BTreeMap<Digest, Descriptor> = self.session.client.get(LAYERS).await.ok()?;
        // The archive is quicker if all layers travel. Only a built image gains from a push then: Docker learns the
        // digests by which it asks for the layers next time.
        if image.was_pulled() && !image.diff_ids().any(|it| stored.contains_key(&it)) {
            return None;
        }
        let received = receive(image, &stored)
            .await
            .inspect_err(|error| tracing::debug!("saving the image instead: {error:#}"))
            .ok()?;
        self.is_engine_remote.store(received.is_none(), Ordering::Relaxed);
        received
    }

    /// Like [`Self::push`], without sending.
    async fn preview(&self, found @ Found { tag, image, .. }: &Found) -> anyhow::Result<String> {
        let ids = match image.has_index() && self.has_tag(&tag.for_definitions()) {
            true => found.saved().await?.ids(),
            false => vec![image.id.clone()],
        };
        if let Some(stored) = self.same_as(tag, &Vec::from_iter(&ids)) {
            return Ok(tag.pinned(&stored.digest));
        }
        self.session.say(
            &format!("{tag}: would be pushed"),
            "image",
            json!({ "name": tag.to_string(), "check": true }),
        )?;
        Ok(found.provisional_name())
    }

    pub async fn push_archive(&self, archive: Archive, names: &[String]) -> anyhow::Result<()> {
        let mut wanted = Vec::new();
        for name in names {
            let tag = parse(name)?;
            let named = archive
                .images
                .iter()
                .find(|image| image.names.iter().any(|own| Tag::parse(own).as_ref() == Some(&tag)));
            let image = named.or(archive.images.first().filter(|_| archive.images.len() == 1));
            wanted.push((
                tag,
                image.with_context(|| {
                    format!("the archive has several images, and none is {name}")
                })?,
            ));
        }
        for image in archive.images.iter().filter(|_| names.is_empty()) {
            if image.names.is_empty() {
                bail!(
                    "an image in the archive has no name; run `mesoform image push NAME --archive FILE`"
                );
            }
            wanted.extend(
                image
                    .names
                    .iter()
                    .map(|name| Ok((parse(name)?, image)))
                    .collect::<anyhow::Result<Vec<_>>>()?,
            );
        }
        for (tag, image) in &wanted {
            self.check_architectures(&tag.to_string(), &image.architectures())?;
        }
        for (tag, image) in wanted {
            self.push_image(&tag, image).await?;
        }
        Ok(())
    }

    fn check_architectures(&self, name: &str, own: &[&String]) -> anyhow::Result<()> {
        let others = Vec::from_iter(
            self.architectures.iter().filter(|it| !own.contains(it)).map(String::as_str),
        );
        let Some(other) = others.first() else { return Ok(()) };
        let built = format!(
            "the image {name} is for {}",
            Vec::from_iter(own.iter().map(|it| it.as_str())).join(" and ")
        );
        if others.len() == self.architectures.len() && !self.allows_any_architecture {
            bail!(
                "{built}, and the agents are {}; nothing was sent. Build or pull it with `--platform linux/{other}`",
                others.join(" and ")
            );
        }
        self.session.warn(&format!("{built}, and does not run on the agents with {other}; give its apps a constraint on `arch`"));
        Ok(())
    }

    fn same_as(&self, tag: &Tag, ids: &[&String]) -> Option<&StoredImage> {
        let hex = |id: &str| id.trim_start_matches("sha256:").to_owned();
        self.stored.iter().find(|it| {
            it.name == tag.to_string()
                && it.ids.iter().map(|id| hex(id)).eq(ids.iter().map(|id| hex(id)))
        })
    }

    /// An unchanged image keeps its digest, even if another tool has compressed its layers.
    async fn keep_if_stored(&self, tag: &Tag, ids: &[&String]) -> anyhow::Result<Option<String>> {
        match self.same_as(tag, ids) {
            Some(StoredImage { digest, .. })
                if keep(self.session, &format!("{digest}?image")).await? =>
            {
                self.report(tag, digest, "unchanged", &Sent::default()).map(Some)
            }
            _ => Ok(None),
        }
    }

    async fn push_image(&self, tag: &Tag, image: &ArchivedImage) -> anyhow::Result<String> {
        let ids = image.ids();
        if let Some(pinned) = self.keep_if_stored(tag, &Vec::from_iter(&ids)).await? {
            return Ok(pinned);
        }
        let (mut known, mut sent, mut platforms) =
            (self.session.client.get(LAYERS).await?, Sent::default(), Vec::new());
        for variant in &image.variants {
            platforms.push((
                self.push_variant(tag, variant, &mut known, &mut sent).await?,
                variant.config.platform.clone(),
            ));
        }
        let mut parts = Vec::new();
        for (manifest, platform) in platforms.iter().filter(|_| platforms.len() > 1) {
            parts.push(Descriptor {
                platform: Some(platform.clone()),
                ..self.put_manifest(manifest, None).await?
            });
        }
        let root = match &platforms[..] {
            [(only, _)] => only.clone(),
            _ => Manifest::of_platforms(parts),
        };
        let digest = self.put_manifest(&root, Some(tag)).await?.digest;
        let layers = count(image.variants.iter().map(|it| it.layers.len()).sum::<usize>(), "layer");
        self.report(
            tag,
            &digest.to_string(),
            &format!("sent {} of {layers}, {}", sent.layers, size(sent.bytes)),
            &sent,
        )
    }

    /// `known` has the cluster's layers by their diff ids.
    async fn push_variant(
        &self,
        tag: &Tag,
        variant: &Variant,
        known: &mut BTreeMap<Digest, Descriptor>,
        sent: &mut Sent,
    ) -> anyhow::Result<Manifest> {
        let (diff_ids, mut missing, mut seen) =
            (variant.config.diff_ids(), Vec::new(), BTreeSet::new());
        for (diff_id, entry) in diff_ids
            .iter()
            .copied()
            .zip(variant.layers.iter().cloned())
            .filter(|(id, _)| seen.insert(*id))
        {
            match known.get(&diff_id) {
                Some(layer) if keep(self.session, &layer.digest.to_string()).await? => {}
                _ => missing.push((diff_id, entry)),
            }
        }
        let total = missing.len();
        let prepare = |(diff_id, entry): (Digest, Layer)| {
            tokio::task::spawn_blocking(move || {
                entry.to_blob(diff_id).map(|layer| (diff_id, layer))
            })
        };
        let mut prepared = stream::iter(missing).map(prepare).buffered(PREPARED_LAYERS).enumerate();
        while let Some((index, layer)) = prepared.next().await {
            let (diff_id, (blob, media_type)) =
                layer?.with_context(|| format!("cannot prepare the image {tag}"))?;
            let bytes = blob
                .upload(self.session, &format!("{tag}, layer {} of {total}", index + 1))
                .await?;
            (sent.layers, sent.bytes) = (sent.layers + usize::from(bytes > 0), sent.bytes + bytes);
            known.insert(diff_id, Descriptor::new(media_type, blob.digest, blob.size));
        }
        let config = Blob::write(|blob| blob.write_all(&variant.config_bytes))?;
        sent.bytes += config.upload(self.session, &tag.to_string()).await?;
        let layers = diff_ids.iter().filter_map(|diff_id| known.get(diff_id).cloned()).collect();
        Ok(Manifest::of_image(
            Descriptor::new(media_type::CONFIG, config.digest, config.size),
            layers,
        ))
    }

    async fn put_manifest(
        &self,
        manifest: &Manifest,
        tag: Option<&Tag>,
    ) -> anyhow::Result<Descriptor> {
        let bytes = serde_json::to_vec(manifest)?;
        let descriptor =
            Descriptor::new(manifest.media_type(), Digest::of(&bytes), bytes.len() as u64);
        let target = match tag {
            Some(Tag { repository, tag }) => format!("{API}{repository}/manifests/{tag}"),
            None => format!("{API}any/manifests/{}", descriptor.digest),
        };
        upload::send(
            self.session,
            Request::put(target).header(header::CONTENT_TYPE, manifest.media_type()),
            bytes,
        )
        .await?;
        Ok(descriptor)
    }

    fn report(
        &self,
        tag: &Tag,
        digest: &str,
        outcome: &str,
        sent: &Sent,
    ) -> anyhow::Result<String> {
        let short = digest.parse().map(|digest: Digest| digest.short()).unwrap_or_default();
        let fields = json!({ "name": tag.for_definitions(), "digest": digest, "sentLayers": sent.layers, "sentBytes": sent.bytes });
        self.session.say(
            &format!("{}: {outcome}; its digest is {short}", tag.for_definitions()),
            "image",
            fields,
        )?;
        Ok(tag.pinned(digest))
    }
}

fn parse(name: &str) -> anyhow::Result<Tag> {
    Tag::parse(name).with_context(|| {
        format!("{name:?} is not a name such as shop/web:1, in lower case and without a digest")
    })
}
