//! Compares this scheduler's disk with the content that the leader names as used.

use crate::error::{ContentError, Result};
use crate::peers::read_json;
use crate::store::Store;
use futures::future::join_all;
use http::Method;
use mesoform_api::Route as _;
use mesoform_api::images::{ContentUsage, PruneResult, PrunedHost};
use mesoform_api::routes::ListUsedContent;
use mesoform_oci::{Descriptor, Digest};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

/// `POST` with the query of `PruneContent`: prunes only the scheduler that answers.
pub(crate) const PRUNE: &str = "/mesoform/content/_prune";
const INTERVAL: Duration = Duration::from_secs(20);
const MAX_NAMED: usize = 20;
const RETRY_PAUSE: Duration = Duration::from_secs(2);

#[derive(Default)]
struct Used {
    blobs: BTreeSet<Digest>,
    /// Why the blobs of an image are unknown, although a scheduler may have its manifest.
    doubt: Option<ContentError>,
    /// Who needs a blob now.
    users: BTreeMap<Digest, BTreeSet<String>>,
}

impl Store {
    /// Copies missing content from the other schedulers. Never returns.
    pub async fn keep_filled(self: Arc<Self>) {
        loop {
            let result = self.fill().await;
            if let Err(error) = &result {
                tracing::debug!(%error, "cannot compare the stored content with the definitions");
            }
            tokio::time::sleep(if result.is_ok() { INTERVAL } else { RETRY_PAUSE }).await;
        }
    }

    pub(crate) async fn fill(self: &Arc<Self>) -> Result<()> {
        self.disk.remove_abandoned_uploads()?;
        self.disk.take_in_copies()?;
        let (used, mut missing) = (self.used(None).await?, Vec::new());
        for digest in &used.blobs {
            missing.extend(self.obtain(*digest).await.err().map(|_| digest));
        }
        let incomplete = BTreeSet::from_iter(
            missing.iter().filter_map(|digest| used.users.get(digest)).flatten().cloned(),
        );
        self.measure(&used.blobs, missing.len(), incomplete.into_iter().take(MAX_NAMED).collect())
    }

    /// The files of all used blobs that the cluster has, by their digests.
    ///
    /// # Errors
    /// A scheduler that may have some does not answer.
    /// A lost blob has no path.
    pub async fn used_files(
        self: &Arc<Self>,
    ) -> Result<BTreeMap<String, Option<std::path::PathBuf>>> {
        let (Used { blobs, doubt, .. }, mut files) = (self.used(None).await?, BTreeMap::new());
        doubt.map_or(Ok(()), Err)?;
        for digest in blobs {
            let path = match self.obtain(digest).await {
                Err(ContentError::UnknownBlob(_)) => None,
                result => result.map(|()| Some(self.disk.path(digest)))?,
            };
            files.insert(digest.to_string(), path);
        }
        Ok(files)
    }

    fn measure(
        &self,
        used: &BTreeSet<Digest>,
        missing: usize,
        incomplete: Vec<String>,
    ) -> Result<()> {
        let unused = self.disk.blobs()?.into_iter().filter(|(digest, _)| !used.contains(digest));
        let (unused_bytes, (bytes, limit_bytes)) =
            (unused.map(|(_, size)| size).sum(), self.disk.usage()?);
        self.usage.send_replace(Some(ContentUsage {
            bytes,
            limit_bytes,
            unused_bytes,
            missing,
            incomplete,
        }));
        Ok(())
    }

    /// Unused tags that are older than `tag_age` seconds do not count.
    async fn used(self: &Arc<Self>, tag_age: Option<u64>) -> Result<Used> {
        let named =
            self.peers.ask_leader(ListUsedContent.call().with_each("tagAge", tag_age)).await?;
        let users = named
            .users
            .iter()
            .filter_map(|(digest, users)| Some((digest.parse().ok()?, users.clone())))
            .collect();
        let mut used = Used {
            blobs: parse(&named.files).chain(parse(&named.images)).collect(),
            doubt: None,
            users,
        };
        for root in parse(&named.images) {
            match self.image(root).await {
                Ok(image) => {
                    let users = used.users.get(&root).cloned().unwrap_or_default();
                    image.blobs.iter().for_each(|blob| {
                        used.users.entry(*blob).or_default().extend(users.clone())
                    });
                    used.blobs.extend(image.blobs);
                }
                Err(ContentError::UnknownBlob(_) | ContentError::Invalid(_)) => {}
                Err(error) => used.doubt = Some(error),
            }
        }
        Ok(used)
    }

    /// The layers of the used images that this scheduler has, by their diff ids.
    pub(crate) async fn layers(self: &Arc<Self>) -> Result<BTreeMap<Digest, Descriptor>> {
        let mut layers = BTreeMap::new();
        for root in parse(&self.peers.ask_leader(ListUsedContent.call()).await?.images) {
            for manifest in self.image(root).await.unwrap_or_default().platforms {
                let Some((_, config)) = self.config_of(&manifest).await else { continue };
                let pairs =
                    config.diff_ids().iter().copied().zip(manifest.layers().iter().cloned());
                layers.extend(
                    pairs.filter(|(_, layer)| self.disk.size(layer.digest) == Some(layer.size)),
                );
            }
        }
        Ok(layers)
    }

    pub(crate) async fn prune_all(&self, query: &str) -> PruneResult {
        let prune = async |address: &String| {
            let request = self.peers.request(Method::POST, address, &format!("{PRUNE}?{query}"));
            let failed = |error: ContentError| PrunedHost {
                error: Some(error.to_string()),
                ..PrunedHost::default()
            };
            PrunedHost {
                address: address.clone(),
                ..read_json(address, request).await.unwrap_or_else(failed)
            }
        };
        PruneResult {
            hosts: join_all([&self.peers.own].into_iter().chain(&self.peers.others).map(prune))
                .await,
        }
    }

    /// An upload confirms its blobs before a tag or a definition names them. So a blob that is unused now, and
    /// was not confirmed shortly before this question, belongs to no upload that is about to end.
    pub(crate) async fn prune(
        self: &Arc<Self>,
        min_age: Duration,
        tag_age: Option<u64>,
        is_dry_run: bool,
    ) -> Result<PrunedHost> {
        let cutoff = SystemTime::now().checked_sub(min_age).unwrap_or(SystemTime::UNIX_EPOCH);
        let Used { blobs: used, doubt, .. } = self.used(tag_age.filter(|_| is_dry_run)).await?;
        doubt.map_or(Ok(()), Err)?;
        let mut result = PrunedHost::default();
        for (digest, size) in
            self.disk.blobs()?.into_iter().filter(|(digest, _)| !used.contains(digest))
        {
            match self.disk.remove_if_older(digest, cutoff, is_dry_run)? {
                true => result.freed_bytes += size,
                false => result.recent_bytes += size,
            }
        }
        let ContentUsage { missing, incomplete, .. } =
            self.usage.borrow().clone().unwrap_or_default();
        self.measure(&used, missing, incomplete).map(|()| result)
    }
}

fn parse(digests: &BTreeSet<String>) -> impl Iterator<Item = Digest> + use<> {
    Vec::from_iter(digests.iter().filter_map(|text| text.parse().ok())).into_iter()
}
