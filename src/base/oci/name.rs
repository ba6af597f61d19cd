//! How definitions name stored content.

use crate::Digest;
use std::fmt;

/// Stands for the cluster's store in the name of an image. The domain is reserved, and never resolves.
pub const REGISTRY: &str = "mesoform.internal";
const FILE_SCHEME: &str = "mesoform://";
/// Engines allow 255 characters with [`REGISTRY`].
const MAX_REPOSITORY: usize = 200;
/// Engines add these to short names.
const IMPLIED: [&str; 4] = ["docker.io/", "index.docker.io/", "localhost/", "library/"];

/// The name of an image in the store: `REPOSITORY:TAG`. Another registry is a part of the repository.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tag {
    pub repository: String,
    pub tag: String,
}

impl Tag {
    /// `None` if the name is invalid, or has a digest.
    pub fn parse(image: &str) -> Option<Self> {
        let image = in_store(image.trim()).unwrap_or(image.trim());
        let (name, tag) = image
            .rsplit_once(':')
            .filter(|(_, tag)| !tag.contains('/'))
            .unwrap_or((image, "latest"));
        let name =
            IMPLIED.iter().fold(name, |name, start| name.strip_prefix(start).unwrap_or(name));
        let repository = name.replacen(':', "-", 1);
        let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
        let is_part = |part: &str| {
            part.starts_with(is_plain)
                && part.ends_with(is_plain)
                && part.chars().all(|c| is_plain(c) || "._-".contains(c))
        };
        let is_tag = (1..=128).contains(&tag.len())
            && !tag.starts_with(['.', '-'])
            && tag.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        (is_tag && repository.len() <= MAX_REPOSITORY && repository.split('/').all(is_part))
            .then(|| Self { repository, tag: tag.to_owned() })
    }

    /// The stored image that a definition means, if the store has it. A name with another registry means that registry.
    pub fn meant_by(image: &str) -> Option<Self> {
        let first = image.split_once('/').map_or("", |(first, _)| first);
        Self::parse(image).filter(|_| first == REGISTRY || !first.contains(['.', ':']))
    }

    /// The shortest name by which a definition means this image.
    pub fn for_definitions(&self) -> String {
        let name = self.to_string();
        if Self::meant_by(&name).is_some() { name } else { format!("{REGISTRY}/{name}") }
    }

    /// The name that a version of an app has.
    pub fn pinned(&self, digest: impl fmt::Display) -> String {
        format!("{REGISTRY}/{self}@{digest}")
    }

    /// The tag in a [pinned](Self::pinned) name.
    pub fn of_pinned(image: &str) -> Option<Self> {
        Self::parse(in_store(image)?.split_once('@')?.0)
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.repository, self.tag)
    }
}

fn in_store(image: &str) -> Option<&str> {
    image.strip_prefix(REGISTRY)?.strip_prefix('/')
}

/// The digest in a [pinned](Tag::pinned) name.
pub fn image_digest(image: &str) -> Option<Digest> {
    in_store(image)?.split_once('@')?.1.parse().ok()
}

/// The `uri` with which a task fetches a stored file.
pub fn file_uri(digest: Digest) -> String {
    format!("{FILE_SCHEME}{digest}")
}

pub fn file_digest(uri: &str) -> Option<Digest> {
    uri.strip_prefix(FILE_SCHEME)?.parse().ok()
}

/// A sent folder that fills a volume may have a file with its name and this suffix beside it, with [`Owners`] as JSON.
pub const OWNERS_SUFFIX: &str = ".mesoform-owners";

/// The user and the group of each file that is not root's. The paths begin with the name of the folder.
pub type Owners = std::collections::BTreeMap<String, (u32, u32)>;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn names_of_both_engines_lead_to_one_tag() {
        for (name, stored, in_definitions) in [
            ("web", "web:latest", "web:latest"),
            ("docker.io/library/web:1", "web:1", "web:1"),
            ("localhost/shop/web:V1.2", "shop/web:V1.2", "shop/web:V1.2"),
            ("mesoform.internal/shop/web", "shop/web:latest", "shop/web:latest"),
            (
                "hub.example:5000/web",
                "hub.example-5000/web:latest",
                "mesoform.internal/hub.example-5000/web:latest",
            ),
        ] {
            let tag = Tag::parse(name).unwrap();
            assert_eq!([tag.to_string(), tag.for_definitions()], [stored, in_definitions]);
        }
        assert_eq!(Tag::meant_by("hub.example/web"), None);
        for invalid in ["", "Web", "-web", "a//b", "../web", "web:", "web@sha256:00"] {
            assert_eq!(Tag::parse(invalid), None, "{invalid}");
        }
    }

    proptest! {
        #[test]
        fn a_definition_finds_the_tag_and_the_digest(name in "[a-c1./:@_-]{0,12}") {
            if let Some(tag) = Tag::parse(&name) {
                prop_assert_eq!(Tag::meant_by(&tag.for_definitions()), Some(tag.clone()));
                prop_assert_eq!(image_digest(&tag.pinned(Digest::of(b""))), Some(Digest::of(b"")));
            }
        }
    }
}
