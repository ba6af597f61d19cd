//! Docker and Podman on this machine. Their programs know the user's context, remote host or virtual machine.

use super::archive::Archive;
use super::endpoint::NAME_PREFIX;
use anyhow::{Context as _, bail};
use mesoform_compose::Build;
use mesoform_oci::Digest;
use serde::Deserialize;
use std::io::{BufWriter, ErrorKind, Seek as _};
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::{Child, Command};
use tokio::time::timeout;

const PROGRAMS: [&str; 2] = ["docker", "podman"];
const INSPECT_TIMEOUT: Duration = Duration::from_secs(60);
const BUILD_TIMEOUT: Duration = Duration::from_secs(4 * 3600);
const SAVE_TIMEOUT: Duration = Duration::from_secs(3600);
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// These scripts get the program, the image's id and the target. Their output ends with the push. At the end of their
/// input they stop the push and remove the temporary tag, so that also happens if mesoform is killed.
const DOCKER_PUSH: &str = r#"trap : HUP INT TERM
"$0" tag "$1" "$2" && { "$0" push "$2" & }
exec >/dev/null; read -r _; kill 0; wait
"$0" rmi --no-prune "$2""#;
const PODMAN_PUSH: &str = r#"trap : HUP INT TERM
"$0" push --tls-verify=false --remove-signatures --compression-format=gzip "$1" "docker://$2" &
exec >/dev/null; read -r _; kill 0; wait"#;
/// This one gets the program and a temporary tag, which it removes at the end of its input.
const REMOVE_TAG: &str = r#"trap : HUP INT TERM; read -r _; "$0" rmi "$1""#;

/// A name that only one build has, until this is dropped. Another build on the same engine can take the image's own name.
pub struct BuildTag {
    pub name: String,
    _remover: Child,
}

impl BuildTag {
    fn new(program: &str) -> std::io::Result<Self> {
        let name = format!("{NAME_PREFIX}{:016x}", rand::random::<u64>());
        let remover = Command::new("sh")
            .args(["-c", REMOVE_TAG, program, &name])
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        Ok(Self { name, _remover: remover })
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct LocalImage {
    /// The digest of its configuration, or with containerd's store of its index. Podman omits `sha256:`.
    pub id: String,
    pub architecture: String,
    /// The time of its build, in RFC 3339.
    #[serde(default)]
    created: Option<String>,
    /// Only Docker has it.
    #[serde(default)]
    metadata: serde_json::Value,
    #[serde(default)]
    pub config: serde_json::Value,
    /// Podman has it here.
    #[serde(default)]
    healthcheck: serde_json::Value,
    /// Where it is in registries. containerd's store also lists its own images here, and Podman below `localhost/`.
    repo_digests: Option<Vec<String>>,
    repo_tags: Option<Vec<String>>,
    #[serde(default, rename = "RootFS")]
    root_fs: serde_json::Value,
    /// Only with containerd's store.
    descriptor: Option<serde_json::Value>,
    /// Recent versions of Docker say here whether they have built or pulled it.
    #[serde(default)]
    identity: serde_json::Value,
    #[serde(default)]
    graph_driver: serde_json::Value,
    #[serde(skip)]
    program: &'static str,
}

/// `None` if an engine has answered, and none has the image. `name` must not begin with a dash.
pub async fn find(name: &str) -> anyhow::Result<Option<LocalImage>> {
    let (mut has_answered, mut failures) = (false, Vec::new());
    for program in PROGRAMS {
        let inspect =
            Command::new(program).args(["image", "inspect", name]).kill_on_drop(true).output();
        let output = match timeout(INSPECT_TIMEOUT, inspect)
            .await
            .with_context(|| format!("{program} does not answer"))?
        {
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            output => output.with_context(|| format!("cannot run {program}"))?,
        };
        if let Ok([mut image]) = serde_json::from_slice::<[LocalImage; 1]>(&output.stdout) {
            if let Some(config) = image.config.as_object_mut() {
                config.entry("Healthcheck").or_insert(image.healthcheck.take());
            }
            return Ok(Some(LocalImage { program, ..image }));
        }
        let message = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        has_answered |= ["no such image", "image not known"]
            .iter()
            .any(|text| message.to_lowercase().contains(text));
        failures.push(format!("{program}: {message}"));
    }
    match failures.is_empty() {
        _ if has_answered => Ok(None),
        true => bail!(
            "neither docker nor podman is installed here; `mesoform image push --archive FILE` needs neither"
        ),
        false => bail!("cannot look for the image {name}: {}", failures.join("; ")),
    }
}

/// The engine's output goes to standard error. `secrets` is a folder that the build must not see.
pub async fn build(
    name: &str,
    build: &Build,
    platform: Option<String>,
    secrets: Option<&Path>,
) -> anyhow::Result<BuildTag> {
    let mut working = None;
    for program in PROGRAMS {
        let info = Command::new(program)
            .arg("info")
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .status();
        if timeout(INSPECT_TIMEOUT, info)
            .await
            .is_ok_and(|status| status.is_ok_and(|it| it.success()))
        {
            working = Some(program);
            break;
        }
    }
    let program = working.with_context(|| format!("the image {name} must be built, and neither Docker nor Podman runs on this machine; start one"))?;
    let tag = BuildTag::new(program).context("cannot run sh")?;
    let mut command = Command::new(program);
    command.args(["build", &format!("--tag={name}"), &format!("--tag={}", tag.name)]);
    command.arg("--file").arg(build.dockerfile_name());
    command
        .args(
            platform
                .filter(|_| !build.options.iter().any(|it| it.starts_with("--platform=")))
                .map(|it| format!("--platform={it}")),
        )
        .args(&build.options);
    // Podman looks for the Dockerfile in the current folder first, and its own format has no health checks.
    let empty = tempfile::tempdir()
        .context("cannot create a temporary folder; TMPDIR selects its place")?;
    if program == "podman" {
        command.current_dir(empty.path()).arg("--format=docker");
    }
    if build.is_remote() {
        command.args(["--", &build.context]).stdin(Stdio::null());
    } else {
        let mut context = tempfile::tempfile()
            .context("cannot create a temporary file; TMPDIR selects its folder")?;
        build
            .pack(secrets, BufWriter::new(&mut context))
            .with_context(|| format!("cannot read the files for the image {name}"))?;
        context.rewind()?;
        command.arg("-").stdin(context);
    }
    let status = command.stdout(std::io::stderr()).kill_on_drop(true).status();
    let status = timeout(BUILD_TIMEOUT, status)
        .await
        .with_context(|| format!("the build of {name} has timed out"))??;
    anyhow::ensure!(
        status.success(),
        "`{program} build` has failed for the image {name}; nothing was changed"
    );
    Ok(tag)
}

impl LocalImage {
    /// The time of the last build. A build from the cache does not change `created`, so the time of the last tag counts, too.
    pub fn built_at(&self) -> Option<jiff::Timestamp> {
        let times = [self.created.as_deref(), self.metadata["LastTagTime"].as_str()];
        times.into_iter().filter_map(|time| time?.parse().ok()).max()
    }

    /// The list of an archive's parts comes last, so it goes to a temporary file.
    /// It exports the image by its id, since another build may have taken `name`.
    pub async fn save(&self, name: &str) -> anyhow::Result<Archive> {
        let file = tempfile::tempfile()
            .context("cannot create a temporary file; TMPDIR selects its folder")?;
        let mut save = Command::new(self.program);
        let child = save
            .args(["save", &self.id])
            .stdout(file.try_clone()?)
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        let output = timeout(SAVE_TIMEOUT, child.wait_with_output())
            .await
            .context("saving the image has timed out")??;
        if !output.status.success() {
            bail!(
                "`{} save {name}` has failed: {}",
                self.program,
                String::from_utf8_lossy(&output.stderr).trim()
            );
        }
        tokio::task::spawn_blocking(|| Archive::read(file))
            .await?
            .with_context(|| format!("cannot read the image {name}"))
    }

    /// Makes the engine send one request to `repository`, without the repetitions of a push. Another server at that
    /// address gets nothing of the image, and cannot have content with this digest.
    pub async fn probe(&self, repository: &str) {
        let mut command = Command::new(self.program);
        if self.program == "podman" {
            command.args(["search", "--tls-verify=false", "--list-tags", repository]);
        } else {
            command.args(["pull", &format!("{repository}@sha256:{}", "0".repeat(64))]);
        }
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let _ = timeout(PROBE_TIMEOUT, command.kill_on_drop(true).status()).await;
    }

    /// Returns when the push has ended, with any result, or `stop` has. The receiver knows whether it is complete.
    pub async fn push(
        &self,
        repository: &str,
        stop: impl Future<Output = ()>,
    ) -> anyhow::Result<()> {
        let script = if self.program == "podman" { PODMAN_PUSH } else { DOCKER_PUSH };
        let mut child = Command::new("sh")
            .args(["-c", script, self.program, &self.id, &format!("{repository}:image")])
            // Docker would sign the image.
            .env_remove("DOCKER_CONTENT_TRUST")
            // Ctrl-C does not reach this group, and `kill 0` reaches no other.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()?;
        let (mut output, mut sink) = (child.stdout.take().context("no output")?, tokio::io::sink());
        tokio::select! {
            _ = timeout(SAVE_TIMEOUT, tokio::io::copy(&mut output, &mut sink)) => {}
            () = stop => {}
        }
        drop(child.stdin.take());
        timeout(INSPECT_TIMEOUT, child.wait()).await??;
        Ok(())
    }

    /// Those of the platform that `inspect` shows.
    pub fn diff_ids(&self) -> impl Iterator<Item = Digest> {
        let layers = self.root_fs["Layers"].as_array().into_iter().flatten();
        layers.filter_map(|layer| layer.as_str()?.parse().ok())
    }

    /// Docker deletes an image with its last tag, so only an image with a tag may get a temporary one.
    pub fn has_own_tag(&self) -> bool {
        self.repo_tags.iter().flatten().any(|it| !it.contains(NAME_PREFIX))
    }

    pub fn was_pulled(&self) -> bool {
        let is_registry =
            |name: &String| !name.starts_with("localhost/") && !name.contains(NAME_PREFIX);
        self.identity.get("Build").is_none() && self.repo_digests.iter().flatten().any(is_registry)
    }

    /// Whether it is certainly in containerd's store, which keeps the blobs as they were pulled or built.
    pub fn has_descriptor(&self) -> bool {
        self.descriptor.is_some()
    }

    /// Whether it is in containerd's store, where it may have further platforms. Before Docker 28, only the driver shows that.
    pub fn has_index(&self) -> bool {
        self.has_descriptor() || self.graph_driver["Data"].is_null()
    }
}
