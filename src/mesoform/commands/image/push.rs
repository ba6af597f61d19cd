use super::archive::{Archive, ArchivedImage, Variant};
use super::engine::{self, LocalImage};
use super::upload::{self, Blob, keep, size};
use crate::commands::app::session::Session;
use crate::render::count;
use anyhow::{Context as _, bail};
use axum::http::{Request, header};
use futures::{StreamExt as _, stream};
use mesoform_api::images::StoredImage;
use mesoform_api::routes::{ListAgents, ListImages};
use mesoform_api::{MAX_LIMIT, Route as _};
use mesoform_oci::{API, Descriptor, Digest, LAYERS, Manifest, Tag, architecture_of, media_type};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;

/// Further layers are compressed while one travels.
const PREPARED_LAYERS: usize = 3;

pub struct Pusher<'a> {
    session: &'a Session,
    stored: Vec<StoredImage>,
    /// Those of the agents.
    architectures: BTreeSet<String>,
    allows_any_architecture: bool,
}

/// An image of the local engine that an agent can run.
pub struct Found {
    name: String,
    tag: Tag,
    image: LocalImage,
}

impl Found {
    /// `Config` of `docker image inspect`.
    pub fn config(&self) -> &serde_json::Value {
        &self.image.config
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
        Ok(Self { session, stored: images.images, architectures, allows_any_architecture })
    }

    pub async fn find(&self, name: &str) -> anyhow::Result<Option<Found>> {
        let tag = parse(name)?;
        let Some(image) = engine::find(name).await? else { return Ok(None) };
        self.check_architectures(name, &[&image.architecture])?;
        Ok(Some(Found { name: name.to_owned(), tag, image }))
    }

    /// Sends nothing unless all are found.
    pub async fn push_all(&self, names: &[String]) -> anyhow::Result<()> {
        let mut all = Vec::new();
        for name in names {
            let hint = if std::path::Path::new(name).is_file() {
                "for a file, use --archive"
            } else {
                "build or pull it first"
            };
            all.push(self.find(name).await?.with_context(|| {
                format!("no engine on this machine has the image {name}; {hint}")
            })?);
        }
        for found in &all {
            self.push(found).await?;
        }
        Ok(())
    }

    /// Returns the name for a definition, with the digest.
    pub async fn push(&self, Found { name, tag, image }: &Found) -> anyhow::Result<String> {
        if let Some(pinned) = self.keep_if_stored(tag, &[&image.id]).await? {
            return Ok(pinned);
        }
        let archive = image.save(name).await?;
        self.push_image(tag, archive.images.first().context("the archive has no image")?).await
    }

    /// Like [`Self::push`], without sending. The digest of an image that would travel is not known yet.
    pub fn preview(&self, Found { tag, image, .. }: &Found) -> anyhow::Result<String> {
        if let Some(stored) = self.same_as(tag, &[&image.id]) {
            return Ok(tag.pinned(&stored.digest));
        }
        self.session.say(
            &format!("{tag}: would be pushed"),
            "image",
            json!({ "name": tag.to_string(), "check": true }),
        )?;
        Ok(tag.pinned(Digest::of(image.id.as_bytes())))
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
            self.check_architectures(
                &tag.to_string(),
                &Vec::from_iter(image.variants.iter().map(|it| &it.config.platform.architecture)),
            )?;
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
        let ids = Vec::from_iter(
            image.variants.iter().map(|it| Digest::of(&it.config_bytes).to_string()),
        );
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
        let prepare = |(diff_id, entry): (Digest, super::archive::Entry)| {
            tokio::task::spawn_blocking(move || {
                entry.to_layer(diff_id).map(|layer| (diff_id, layer))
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
