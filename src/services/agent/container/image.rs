use serde::{Deserialize, Serialize};
use std::fmt;

/// Docker Hub, the default registry.
pub const DOCKER_HUB: &str = "docker.io";

/// An image name as in Docker: `[REGISTRY/]REPOSITORY[:TAG][@DIGEST]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageName {
    /// `host[:port]`; `None`: Docker Hub.
    pub registry: Option<String>,
    pub repository: String,
    pub tag: Option<String>,
    /// `sha256:…`. It takes precedence over a tag.
    pub digest: Option<String>,
}

impl ImageName {
    /// Parses a name. The prefix `docker:///` of old apps is ignored.
    /// # Errors
    /// The name is invalid. The error is a message for users.
    pub fn parse(name: &str) -> Result<Self, String> {
        let invalid = |cause: &str| format!("'{name}' is not a valid image name: {cause}");
        let rest = name.trim();
        let rest = rest.strip_prefix("docker://").map_or(rest, |rest| rest.trim_start_matches('/'));
        let (rest, digest) = match rest.split_once('@') {
            Some((rest, digest)) => (rest, Some(digest)),
            None => (rest, None),
        };
        if digest.is_some_and(|digest| !is_digest(digest)) {
            return Err(invalid("the part after @ must be a digest, sha256:…"));
        }
        let (rest, tag) = match rest.rsplit_once(':') {
            // If a slash follows the colon, this is the registry's port, not a tag.
            Some((rest, tag)) if !tag.contains('/') => (rest, Some(tag)),
            _ => (rest, None),
        };
        if tag.is_some_and(|tag| !is_tag(tag)) {
            return Err(invalid("a tag has at most 128 letters, digits, '_', '.' and '-'"));
        }
        let (registry, repository) = match rest.split_once('/') {
            Some((first, rest)) if is_registry(first) => (Some(first), rest),
            _ => (None, rest),
        };
        if !repository.split('/').all(is_component) || repository.len() > 255 {
            return Err(invalid(
                "a repository has lower-case letters, digits, and '.', '_' or '-' between them",
            ));
        }
        let registry = registry.filter(|registry| !is_docker_hub(registry));
        // The engine records no digest for a loaded image, so the digest goes into the tag.
        let stored = mesoform_oci::image_digest(name.trim()).map(|digest| digest.hex());
        let (tag, digest) = (stored.as_deref().or(tag), digest.filter(|_| stored.is_none()));
        let owned = |text: Option<&str>| text.map(str::to_owned);
        Ok(Self {
            registry: owned(registry),
            repository: repository
                .strip_prefix("library/")
                .filter(|_| registry.is_none())
                .unwrap_or(repository)
                .to_owned(),
            tag: owned(tag),
            digest: owned(digest),
        })
    }

    /// The digest of its manifest, if it is in the cluster's store.
    pub fn stored_digest(&self) -> Option<mesoform_oci::Digest> {
        mesoform_oci::Digest::from_hex(
            self.tag.as_deref().filter(|_| self.registry() == mesoform_oci::REGISTRY)?,
        )
    }

    /// Registry and repository, without tag and digest.
    pub fn base(&self) -> String {
        match &self.registry {
            Some(registry) => format!("{registry}/{}", self.repository),
            None => self.repository.clone(),
        }
    }

    /// The digest, the tag, or `latest`.
    pub fn version(&self) -> &str {
        self.digest.as_deref().or(self.tag.as_deref()).unwrap_or("latest")
    }

    /// The registry whose credentials are needed.
    pub fn registry(&self) -> &str {
        self.registry.as_deref().unwrap_or(DOCKER_HUB)
    }

    /// The digest that this name's repository has for an image, from the image's `RepoDigests`.
    pub fn digest_among(&self, names: &[String]) -> Option<String> {
        let mut all = names.iter().filter_map(|name| Self::parse(name).ok());
        all.find(|it| it.base() == self.base() && self.registry() != mesoform_oci::REGISTRY)?.digest
    }
}

/// The format for requests to engines.
impl fmt::Display for ImageName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.digest.is_some() { '@' } else { ':' };
        write!(f, "{}{separator}{}", self.base(), self.version())
    }
}

/// Whether a registry's host is one of Docker Hub's names.
pub fn is_docker_hub(host: &str) -> bool {
    matches!(host, "docker.io" | "index.docker.io" | "registry-1.docker.io")
}

/// The rule by which Docker distinguishes `host/app` from `user/app`.
fn is_registry(first: &str) -> bool {
    first == "localhost" || first.contains(['.', ':'])
}

fn is_component(part: &str) -> bool {
    let is_alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    part.starts_with(is_alphanumeric)
        && part.ends_with(is_alphanumeric)
        && part.chars().all(|c| is_alphanumeric(c) || matches!(c, '.' | '_' | '-'))
}

fn is_tag(tag: &str) -> bool {
    let first = |c: char| c.is_ascii_alphanumeric() || c == '_';
    tag.len() <= 128
        && tag.starts_with(first)
        && tag.chars().all(|c| first(c) || matches!(c, '.' | '-'))
}

fn is_digest(digest: &str) -> bool {
    let Some((algorithm, hash)) = digest.split_once(':') else { return false };
    algorithm.starts_with("sha") && hash.len() >= 32 && hash.chars().all(|c| c.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_as_docker_reads_them() {
        let digest = format!("sha256:{}", "a".repeat(64));
        for (name, registry, reference) in [
            ("nginx", DOCKER_HUB, "nginx:latest".to_owned()),
            ("library/nginx:1.25", DOCKER_HUB, "nginx:1.25".into()),
            ("docker.io/library/nginx", DOCKER_HUB, "nginx:latest".into()),
            ("user/app", DOCKER_HUB, "user/app:latest".into()),
            ("docker:///user/app:2", DOCKER_HUB, "user/app:2".into()),
            ("localhost/app", "localhost", "localhost/app:latest".into()),
            ("reg.example:5000/a/b/c:v1", "reg.example:5000", "reg.example:5000/a/b/c:v1".into()),
            ("host:5000/app", "host:5000", "host:5000/app:latest".into()),
            (&format!("app:1@{digest}"), DOCKER_HUB, format!("app@{digest}")),
        ] {
            let image = ImageName::parse(name).unwrap();
            assert_eq!((image.registry(), image.to_string()), (registry, reference), "{name}");
        }
    }

    #[test]
    fn invalid_names_are_refused() {
        for name in
            ["", "Nginx", "a b", "app:", "app@latest", "-app", "a//b", "app:a/b:c d", "http://x/y"]
        {
            let error = ImageName::parse(name).unwrap_err();
            assert!(error.contains("is not a valid image name"), "{error}");
        }
    }
}
