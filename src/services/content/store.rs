use crate::disk::Disk;
use crate::error::{ContentError, Result};
use crate::peers::{self, Peers, QUICK_TIMEOUT};
use futures::stream::{self, FuturesUnordered};
use futures::{StreamExt as _, TryStreamExt as _};
use http::Method;
use mesoform_api::images::ContentUsage;
use mesoform_oci::{BLOBS, Config, Digest, MAX_DOCUMENT_BYTES, Manifest};
use mesoform_settings::StoreSettings;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// `POST` with a digest: a peer gets the blob, unless it has it.
pub(crate) const COPY: &str = "/mesoform/content/_copy/";
const STALL_TIMEOUT: Duration = Duration::from_secs(20);
const CONCURRENT_BLOBS: usize = 4;
/// Limit for the manifests below one index.
const MAX_MANIFESTS: usize = 256;

/// The images and files of the cluster, as one scheduler serves them.
#[derive(Debug)]
pub struct Store {
    pub(crate) disk: Arc<Disk>,
    pub(crate) peers: Peers,
    pub(crate) usage: watch::Sender<Option<ContentUsage>>,
    /// A lock for each blob that is being copied to this scheduler.
    copies: Mutex<BTreeMap<Digest, Weak<tokio::sync::Mutex<()>>>>,
}

/// An image with all that it refers to.
#[derive(Debug, Default)]
pub(crate) struct Image {
    /// With the manifests.
    pub blobs: BTreeSet<Digest>,
    /// One manifest for each platform.
    pub platforms: Vec<Manifest>,
}

impl Store {
    /// `address` is that of this scheduler's API. `tls` has its certificate, and accepts only schedulers.
    ///
    /// # Errors
    /// The folder cannot be used.
    pub fn open(
        settings: &StoreSettings,
        address: &str,
        tls: &rustls::ClientConfig,
    ) -> Result<Arc<Self>> {
        Ok(Arc::new(Self {
            disk: Arc::new(Disk::open(&settings.dir, settings.limit_mib.saturating_mul(1 << 20))?),
            peers: Peers::new(tls, address.to_owned(), settings.peers.clone())?,
            usage: watch::Sender::default(),
            copies: Mutex::default(),
        }))
    }

    /// `None` until the first measurement.
    pub fn usage(&self) -> watch::Receiver<Option<ContentUsage>> {
        self.usage.subscribe()
    }

    /// Copies the blob to this scheduler, unless it has it. The copy goes on if the caller leaves.
    pub(crate) async fn obtain(self: &Arc<Self>, digest: Digest) -> Result<()> {
        if self.disk.size(digest).is_some() {
            return Ok(());
        }
        let (store, lock) = (self.clone(), self.lock_of(digest));
        let copy = tokio::spawn(async move {
            let _copying = lock.lock().await;
            store.disk.take_in_copies()?;
            if store.disk.size(digest).is_some() {
                Ok(())
            } else {
                store.copy_from_any(digest).await
            }
        });
        copy.await.map_err(io::Error::other)?
    }

    fn lock_of(&self, digest: Digest) -> Arc<tokio::sync::Mutex<()>> {
        let mut copies = self.copies.lock().unwrap_or_else(PoisonError::into_inner);
        copies.retain(|_, lock| lock.strong_count() > 0);
        let lock = copies.get(&digest).and_then(Weak::upgrade).unwrap_or_default();
        copies.insert(digest, Arc::downgrade(&lock));
        lock
    }

    /// A blob that a majority lacks was never acknowledged, so silent peers are then not awaited.
    async fn copy_from_any(&self, digest: Digest) -> Result<()> {
        let target = &format!("{BLOBS}{digest}");
        let ask = |peer| {
            let request = self.peers.request(Method::HEAD, peer, target).timeout(QUICK_TIMEOUT);
            async move { (peer, peers::send(peer, request).await) }
        };
        let mut answers =
            FuturesUnordered::from_iter(self.peers.others.iter().map(String::as_str).map(ask));
        let (mut lacking, mut failure, mut copy_failure) = (1, None, None);
        let patience = |lacking| {
            if self.is_majority(lacking) { QUICK_TIMEOUT / 10 } else { 2 * QUICK_TIMEOUT }
        };
        while let Ok(Some((peer, answer))) = timeout(patience(lacking), answers.next()).await {
            match answer {
                Ok(Some(_)) => match self.copy_from(peer, target, digest).await {
                    Ok(()) => return Ok(()),
                    Err(error) => copy_failure = Some(error),
                },
                Ok(None) => lacking += 1,
                Err(error) => failure = Some(error),
            }
        }
        Err(copy_failure
            .or(failure.filter(|_| !self.is_majority(lacking)))
            .unwrap_or(ContentError::UnknownBlob(digest)))
    }

    async fn copy_from(&self, peer: &str, target: &str, digest: Digest) -> Result<()> {
        let response = timeout(
            STALL_TIMEOUT,
            peers::send(peer, self.peers.request(Method::GET, peer, target)),
        )
        .await;
        let response = response.map_err(|error| peers::failure(peer, &error))??;
        let response = response.ok_or(ContentError::UnknownBlob(digest))?;
        let mut upload = self.disk.upload(random_id(), true)?;
        upload.require_room(response.content_length().unwrap_or(0))?;
        let chunks = stream::try_unfold(response, async |mut response| {
            let chunk =
                timeout(STALL_TIMEOUT, response.chunk()).await.map_err(drop)?.map_err(drop)?;
            Ok::<_, ()>(chunk.map(|chunk| (chunk, response)))
        });
        match upload.append(chunks).await {
            Ok(()) => upload.finish(digest).await,
            Err(ContentError::Cut(_)) => {
                upload.delete()?;
                Err(ContentError::Peer {
                    address: peer.to_owned(),
                    cause: "the copy was cut".into(),
                })
            }
            Err(error) => Err(error),
        }
    }

    fn is_majority(&self, count: usize) -> bool {
        2 * count > self.peers.others.len() + 1
    }

    /// Obtains the blob, and renews its time.
    pub(crate) async fn confirm(self: &Arc<Self>, digest: Digest) -> Result<()> {
        self.obtain(digest).await?;
        self.disk.confirm(digest).then_some(()).ok_or(ContentError::UnknownBlob(digest))
    }

    /// Returns when a majority has confirmed the blob. The others go on copying.
    pub(crate) async fn keep(self: &Arc<Self>, digest: Digest) -> Result<()> {
        self.confirm(digest).await?;
        let ask = |peer: &String| {
            let (peer, request) =
                (peer.clone(), self.peers.request(Method::POST, peer, &format!("{COPY}{digest}")));
            tokio::spawn(async move { peers::read_json::<()>(&peer, request).await })
        };
        let mut answers = FuturesUnordered::from_iter(self.peers.others.iter().map(ask));
        let (mut copies, mut causes) = (1, Vec::new());
        while !self.is_majority(copies) {
            let Some(answer) = answers.next().await else {
                let schedulers = self.peers.others.len() + 1;
                return Err(ContentError::NoMajority {
                    copies,
                    schedulers,
                    causes: causes.join("; "),
                });
            };
            match answer.map_err(io::Error::other)? {
                Ok(()) => copies += 1,
                Err(error) => causes.push(error.to_string()),
            }
        }
        Ok(())
    }

    pub(crate) async fn keep_all(self: &Arc<Self>, blobs: BTreeSet<Digest>) -> Result<()> {
        stream::iter(blobs)
            .map(Ok)
            .try_for_each_concurrent(CONCURRENT_BLOBS, |digest| self.keep(digest))
            .await
    }

    /// A manifest or a configuration.
    pub(crate) async fn document(self: &Arc<Self>, digest: Digest) -> Result<Vec<u8>> {
        self.obtain(digest).await?;
        if self.disk.size(digest) > Some(MAX_DOCUMENT_BYTES as u64) {
            return Err(ContentError::Invalid(format!(
                "{digest} is too large for a manifest or a configuration"
            )));
        }
        Ok(tokio::fs::read(self.disk.path(digest)).await?)
    }

    pub(crate) async fn image(self: &Arc<Self>, root: Digest) -> Result<Image> {
        let (mut image, mut manifests) = (Image::default(), vec![root]);
        let mut next = 0;
        while let Some(digest) = manifests.get(next).copied() {
            let manifest =
                Manifest::parse(&self.document(digest).await?).map_err(ContentError::Invalid)?;
            manifests.extend(manifest.manifests.iter().map(|it| it.digest));
            if manifests.len() > MAX_MANIFESTS {
                return Err(ContentError::Invalid(format!(
                    "an image has at most {MAX_MANIFESTS} manifests"
                )));
            }
            image.blobs.extend(
                manifest.config.iter().chain(manifest.layers()).map(|it| it.digest).chain([digest]),
            );
            image.platforms.extend(manifest.config.is_some().then_some(manifest));
            next += 1;
        }
        Ok(image)
    }

    /// `None` for a manifest of something else than an image, such as an attestation.
    pub(crate) async fn config_of(
        self: &Arc<Self>,
        manifest: &Manifest,
    ) -> Option<(Digest, Config)> {
        let digest = manifest.config.as_ref()?.digest;
        let config = Config::parse(&self.document(digest).await.ok()?).ok()?;
        (!matches!(config.platform.architecture.as_str(), "" | "unknown"))
            .then_some((digest, config))
    }

    /// Whether a file, or a part of an image, is certainly gone. Otherwise pruning spares it like a new upload.
    pub async fn lacks(self: &Arc<Self>, digest: Digest, is_image: bool) -> bool {
        let keep = async {
            let blobs = if is_image { self.image(digest).await?.blobs } else { [digest].into() };
            self.keep_all(blobs).await
        };
        matches!(timeout(QUICK_TIMEOUT, keep).await, Ok(Err(ContentError::UnknownBlob(_))))
    }

    /// `None` if the image cannot be read.
    pub async fn has_entry_point(self: &Arc<Self>, image: Digest) -> Option<bool> {
        let config = self.image(image).await.ok()?.platforms.pop()?.config?;
        let config: serde_json::Value =
            serde_json::from_slice(&self.document(config.digest).await.ok()?).ok()?;
        Some(config["config"]["Entrypoint"][0].is_string())
    }
}

pub(crate) fn random_id() -> Digest {
    Digest::of(&rand::random::<[u8; 32]>())
}
