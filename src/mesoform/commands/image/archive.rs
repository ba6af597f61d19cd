//! Reads the archives of `docker save` and `podman save`, and the OCI layout in a tar file.

use super::upload::Blob;
use anyhow::{Context as _, bail, ensure};
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use mesoform_files::{folder_of, normalize};
use mesoform_oci::{Config, Digest, Hasher, MAX_DOCUMENT_BYTES, Manifest, media_type};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Read, Seek as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const GZIP: &[u8] = b"\x1f\x8b";
const ZSTD: &[u8] = b"\x28\xb5\x2f\xfd";
pub const BUFFER_BYTES: usize = 1 << 20;
const MAX_ENTRIES: usize = 100_000;
const MAX_MANIFESTS: usize = 256;

pub struct Archive {
    pub images: Vec<ArchivedImage>,
}

pub struct ArchivedImage {
    pub names: Vec<String>,
    /// One for each platform.
    pub variants: Vec<Variant>,
}

pub struct Variant {
    pub config_bytes: Vec<u8>,
    pub config: Config,
    /// One for each diff id.
    pub layers: Vec<Layer>,
}

#[derive(Clone)]
pub enum Layer {
    /// As in the engine's archive.
    Exported(Entry),
    /// With gzip, while the engine's archive has it uncompressed.
    CompressedForPush(Entry),
    /// The engine has not pushed the blob with this digest.
    Skipped(Digest),
}

/// The cluster has lost a layer that the engine was told to skip.
#[derive(Debug, thiserror::Error)]
#[error("the engine has not exported a layer")]
pub struct NotExported;

/// A file in the archive, or a blob that the engine has pushed.
#[derive(Clone)]
pub struct Entry {
    file: Arc<File>,
    offset: u64,
    size: u64,
}

struct Entries(BTreeMap<PathBuf, Entry>);

/// An item of `manifest.json`.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SavedImage {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

impl Archive {
    pub async fn open(path: PathBuf) -> anyhow::Result<Self> {
        let context = format!("cannot read the archive {}", path.display());
        let open = move || match path.as_os_str() == "-" {
            true => Self::read(spool(io::stdin())?),
            false if path.is_file() => Self::read(File::open(path)?),
            false if path.is_dir() => {
                anyhow::bail!("it is a folder; pack it with `tar -cf image.tar -C FOLDER .`")
            }
            false => Self::read(spool(File::open(path)?)?),
        };
        tokio::task::spawn_blocking(open).await?.context(context)
    }

    pub fn read(mut file: File) -> anyhow::Result<Self> {
        file.rewind()?;
        if starts_with(&file, 0, GZIP) {
            file = spool(MultiGzDecoder::new(file))?;
        }
        let entries = Entries::of(file).context("it is not a tar file, or it is incomplete")?;
        let images = match (entries.get("manifest.json"), entries.get("index.json")) {
            // With containerd's store, manifest.json has only one platform.
            (Ok(list), Ok(index)) => {
                let saved = entries.saved_images(&list.content()?);
                match entries.layout_images(&index.content()?) {
                    Ok(all) if saved.is_err() || all.iter().any(|it| it.variants.len() > 1) => all,
                    _ => saved?,
                }
            }
            (Ok(list), _) => entries.saved_images(&list.content()?)?,
            (_, Ok(index)) => entries.layout_images(&index.content()?)?,
            _ => bail!(
                "it has neither manifest.json nor index.json; create it with `docker save`, not `docker export`"
            ),
        };
        ensure!(!images.is_empty(), "it has no image");
        Ok(Self { images })
    }
}

impl ArchivedImage {
    /// `root` is its manifest or index.
    pub fn of_blobs(
        root: Digest,
        blobs: &BTreeMap<Digest, Entry>,
        layer: impl Fn(Digest) -> Layer,
    ) -> anyhow::Result<Self> {
        let entries = blobs
            .iter()
            .map(|(digest, blob)| (normalize(Path::new(&blob_path(*digest))), blob.clone()))
            .collect();
        let variants = Entries(entries).variants(root, |digest| Ok(layer(digest)))?;
        Ok(Self { names: Vec::new(), variants })
    }

    pub fn architectures(&self) -> Vec<&String> {
        self.variants.iter().map(|it| &it.config.platform.architecture).collect()
    }

    /// The digests of its configurations.
    pub fn ids(&self) -> Vec<String> {
        self.variants.iter().map(|it| Digest::of(&it.config_bytes).to_string()).collect()
    }
}

impl Entries {
    fn of(file: File) -> anyhow::Result<Self> {
        let (length, file) = (file.metadata()?.len(), Arc::new(file));
        let (mut entries, mut links) = (BTreeMap::new(), Vec::new());
        for entry in tar::Archive::new(&*file).entries_with_seek()?.take(MAX_ENTRIES) {
            let entry = entry?;
            let (path, offset, size) =
                (normalize(&entry.path()?), entry.raw_file_position(), entry.size());
            ensure!(offset.saturating_add(size) <= length, "it ends within {}", path.display());
            // Equal layers are links.
            match entry.link_name()? {
                Some(target) if entry.header().entry_type().is_symlink() => {
                    links.push((normalize(&folder_of(&path).join(target)), path))
                }
                Some(target) => links.push((normalize(&target), path)),
                None => drop(entries.insert(path, Entry { file: file.clone(), offset, size })),
            }
        }
        for (target, path) in links {
            entries.extend(entries.get(&target).cloned().map(|entry| (path, entry)));
        }
        Ok(Self(entries))
    }

    fn get(&self, path: &str) -> anyhow::Result<Entry> {
        let missing = || {
            format!(
                "it lacks {path}; pull or build the image for this platform again, and save it anew"
            )
        };
        self.0.get(&normalize(Path::new(path))).cloned().with_context(missing)
    }

    fn blob(&self, digest: Digest) -> anyhow::Result<Entry> {
        self.get(&blob_path(digest))
    }

    fn saved_images(&self, list: &[u8]) -> anyhow::Result<Vec<ArchivedImage>> {
        let image = |SavedImage { config, repo_tags, layers }| {
            let layers = layers
                .iter()
                .flatten()
                .map(|path| self.get(path).map(Layer::Exported))
                .collect::<anyhow::Result<_>>()?;
            Ok(ArchivedImage {
                names: repo_tags.unwrap_or_default(),
                variants: vec![Variant::new(&self.get(&config)?, layers)?],
            })
        };
        serde_json::from_slice::<Vec<_>>(list)
            .context("manifest.json is invalid")?
            .into_iter()
            .map(image)
            .collect()
    }

    fn layout_images(&self, index: &[u8]) -> anyhow::Result<Vec<ArchivedImage>> {
        let index: Value = serde_json::from_slice(index).context("index.json is invalid")?;
        let image = |item: &Value| {
            // The second annotation may have only a tag.
            let name = item["annotations"]["io.containerd.image.name"].as_str();
            let name = name.or(item["annotations"]["org.opencontainers.image.ref.name"]
                .as_str()
                .filter(|it| it.contains([':', '/'])));
            let variants = self.variants(Digest::deserialize(&item["digest"])?, |digest| {
                self.blob(digest).map(Layer::Exported)
            })?;
            Ok(ArchivedImage { names: name.map(str::to_owned).into_iter().collect(), variants })
        };
        index["manifests"].as_array().into_iter().flatten().map(image).collect()
    }

    /// Leaves out attestations, and the platforms that an index only names.
    fn variants(
        &self,
        root: Digest,
        layer: impl Fn(Digest) -> anyhow::Result<Layer>,
    ) -> anyhow::Result<Vec<Variant>> {
        let (mut variants, mut pending) = (Vec::new(), vec![self.blob(root)?]);
        for _ in 0..MAX_MANIFESTS {
            let Some(entry) = pending.pop() else { break };
            let manifest = Manifest::parse(&entry.content()?).map_err(anyhow::Error::msg)?;
            let parts = manifest
                .manifests
                .iter()
                .filter(|it| it.platform.as_ref().is_none_or(|it| it.os == "linux"));
            pending.extend(parts.rev().filter_map(|part| self.blob(part.digest).ok()));
            if let Some(config) = &manifest.config {
                let layers = manifest
                    .layers()
                    .iter()
                    .map(|descriptor| layer(descriptor.digest))
                    .collect::<anyhow::Result<_>>()?;
                variants.push(Variant::new(&self.blob(config.digest)?, layers)?);
            }
        }
        ensure!(!variants.is_empty(), "it has no image for Linux");
        Ok(variants)
    }
}

impl Variant {
    fn new(config: &Entry, layers: Vec<Layer>) -> anyhow::Result<Self> {
        let config_bytes = config.content()?;
        let config = Config::parse(&config_bytes).map_err(anyhow::Error::msg)?;
        ensure!(
            config.diff_ids().len() == layers.len(),
            "the image's configuration has another number of layers"
        );
        Ok(Self { config_bytes, config, layers })
    }
}

impl Layer {
    /// The blob for the cluster, and its media type. It is the same after a push and from an archive.
    pub fn to_blob(&self, diff_id: Digest) -> anyhow::Result<(Blob, &'static str)> {
        match self {
            Self::Exported(entry) => entry.to_layer(diff_id),
            Self::CompressedForPush(entry) => {
                Entry::of_file(spool(MultiGzDecoder::new(entry.clone()))?)?.to_layer(diff_id)
            }
            Self::Skipped(_) => bail!(NotExported),
        }
    }
}

impl Entry {
    pub fn of_file(file: File) -> io::Result<Self> {
        Ok(Self { size: file.metadata()?.len(), offset: 0, file: Arc::new(file) })
    }

    pub fn size(&self) -> u64 {
        self.size
    }

    pub fn is_gzip(&self) -> bool {
        starts_with(&self.file, self.offset, GZIP)
    }

    pub fn content(&self) -> anyhow::Result<Vec<u8>> {
        ensure!(self.size <= MAX_DOCUMENT_BYTES as u64, "one of its JSON files is too large");
        let mut bytes = Vec::new();
        self.clone().read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Compresses a layer, unless it is compressed. The same content gives the same blob. Also returns the media type.
    fn to_layer(&self, diff_id: Digest) -> anyhow::Result<(Blob, &'static str)> {
        let reader = || BufReader::with_capacity(BUFFER_BYTES, self.clone());
        let copy = || Blob::write(|blob| io::copy(&mut reader(), blob).map(drop));
        if starts_with(&self.file, self.offset, ZSTD) {
            return Ok((copy()?, media_type::ZSTD_LAYER));
        }
        let mut found = None;
        let blob = if self.is_gzip() {
            let mut hasher = Hasher::new(io::sink());
            found = io::copy(&mut MultiGzDecoder::new(reader()), &mut hasher)
                .ok()
                .map(|_| hasher.finish().0);
            copy()?
        } else {
            Blob::write(|blob| {
                let mut hasher = Hasher::new(GzEncoder::new(blob, Compression::new(3)));
                io::copy(&mut reader(), &mut hasher)?;
                let (digest, _, encoder) = hasher.finish();
                found = Some(digest);
                encoder.finish().map(drop)
            })?
        };
        ensure!(
            found == Some(diff_id),
            "the layer {} is damaged in the archive; save the image again",
            diff_id.short()
        );
        Ok((blob, media_type::GZIP_LAYER))
    }
}

impl Read for Entry {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let wanted = buffer.len().min(self.size.try_into().unwrap_or(usize::MAX));
        let count = self.file.read_at(&mut buffer[..wanted], self.offset)?;
        (self.offset, self.size) = (self.offset + count as u64, self.size - count as u64);
        Ok(count)
    }
}

fn blob_path(digest: Digest) -> String {
    format!("blobs/sha256/{}", digest.hex())
}

fn starts_with(file: &File, offset: u64, magic: &[u8]) -> bool {
    let mut start = vec![0; magic.len()];
    file.read_exact_at(&mut start, offset).is_ok() && start == magic
}

fn spool(mut source: impl Read) -> io::Result<File> {
    let mut writer = BufWriter::with_capacity(BUFFER_BYTES, tempfile::tempfile()?);
    io::copy(&mut source, &mut writer)?;
    let mut file = writer.into_inner()?;
    file.rewind().map(|()| file)
}
