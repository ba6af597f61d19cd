//! Parses URIs, and derives file names from them.

use reqwest::Url;
use std::path::PathBuf;

/// Maximum length of a file name on Linux, in bytes.
const MAX_NAME: usize = 255;

/// The location of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    Http(Url),
    /// A file of this host.
    File(PathBuf),
    /// A file that the cluster stores.
    Stored(mesoform_oci::Digest),
}

impl Source {
    /// The error is a message for users. It contains no part of the URI except the scheme.
    pub fn parse(uri: &str) -> Result<Self, String> {
        if let Some(digest) = mesoform_oci::file_digest(uri) {
            return Ok(Self::Stored(digest));
        }
        let Some((scheme, rest)) = uri.split_once("://") else {
            return if uri.starts_with('/') {
                Ok(Self::File(uri.into()))
            } else {
                Err("is neither a URL nor an absolute path".to_owned())
            };
        };
        match scheme.to_ascii_lowercase().as_str() {
            "http" | "https" => Url::parse(uri)
                .map(Self::Http)
                .map_err(|error| format!("is not a valid URL: {error}")),
            "file" => {
                let path = rest.strip_prefix("localhost").unwrap_or(rest);
                let absolute = path.starts_with('/').then(|| Self::File(path.into()));
                absolute.ok_or_else(|| "needs an absolute path: file:///path".to_owned())
            }
            "ftp" | "ftps" | "sftp" => Err(format!(
                "{scheme} is not supported; serve the file over HTTPS, or fetch it in the command"
            )),
            "s3" | "s3a" | "s3n" | "gs" => Err(format!(
                "{scheme} is not supported; use a signed https URL of the object, or fetch it in the command"
            )),
            "hdfs" | "hftp" | "webhdfs" => Err(format!(
                "{scheme} is not supported; use the http URL of WebHDFS, or fetch it in the command"
            )),
            _ => Err(format!("the scheme {scheme} is not supported; use https, http or file")),
        }
    }
}

/// The file name as in Mesos: everything after the last slash, including the query. If that is too
/// long for a file name, as with signed URLs, the query is removed.
pub fn file_name(uri: &str) -> Result<&str, String> {
    let path = uri.split_once("://").map_or(uri, |(_, rest)| rest);
    let name = path.rsplit_once('/').map(|(_, name)| name).unwrap_or_default();
    let name = if name.len() <= MAX_NAME {
        name
    } else {
        let path = path.split(['?', '#']).next().unwrap_or_default();
        path.rsplit_once('/').map(|(_, name)| name).unwrap_or_default()
    };
    match name {
        "" | "." | ".." => {
            Err("ends without the name of a file; set one (\"destPath\")".to_owned())
        }
        _ if name.len() > MAX_NAME => {
            Err("the name of its file is too long; set another one (\"destPath\")".to_owned())
        }
        _ => Ok(name),
    }
}

/// The URI without user, password, query and fragment, which may be credentials. For messages.
pub fn redact(uri: &str) -> String {
    let Some((scheme, _)) = uri.split_once("://") else {
        return uri.to_owned();
    };
    if scheme.eq_ignore_ascii_case("file") || mesoform_oci::file_digest(uri).is_some() {
        return uri.to_owned();
    }
    // Show only the scheme of an invalid URL, since it is unknown where its password ends.
    let Ok(mut url) = Url::parse(uri) else { return format!("{scheme}://…") };
    let has_query = url.query().is_some();
    url.set_query(None);
    url.set_fragment(None);
    // These setters fail only for URLs that cannot have a user, so there is nothing to remove.
    let _ = url.set_username("");
    let _ = url.set_password(None);
    format!("{url}{}", if has_query { "?…" } else { "" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn files_are_named_as_by_mesos() {
        let long = format!("https://h/a/app.tgz?X-Signature={}", "x".repeat(400));
        let names = [
            "https://h/a/app.tgz",
            "https://h/app.tgz?token=x",
            "https://h/get?file=a/b.tgz",
            "/etc/docker.tar.gz",
            "file:///etc/docker.tar.gz",
            &long,
        ]
        .map(|uri| file_name(uri).unwrap());
        assert_eq!(
            names,
            ["app.tgz", "app.tgz?token=x", "b.tgz", "docker.tar.gz", "docker.tar.gz", "app.tgz"]
        );
        for uri in ["https://h", "https://h/", "https://h/a/", "https://h/..", "/", "x"] {
            assert!(file_name(uri).is_err(), "{uri}");
        }
    }

    #[test]
    fn unsupported_uris_are_refused_with_an_alternative() {
        let cause = |uri| Source::parse(uri).unwrap_err();
        assert!(cause("hdfs://n/app.tgz").starts_with("hdfs is not supported; use the http URL"));
        assert!(cause("s3://b/app.tgz").starts_with("s3 is not supported; use a signed https URL"));
        assert!(cause("ftp://h/app.tgz").starts_with("ftp is not supported; serve the file over"));
        assert!(cause("app.tgz").contains("absolute path"));
        assert!(cause("file://app.tgz").contains("absolute path"));
        assert!(cause("https://").starts_with("is not a valid URL"));
        assert_eq!(Source::parse("file://localhost/a b").unwrap(), Source::File("/a b".into()));
    }

    #[test]
    fn credentials_are_not_shown() {
        let redacted = [
            "https://bob:secret@h:8443/a/app.tgz?token=secret#secret",
            "https://bob:sec/ret@h/app.tgz",
            "s3://secret:secret@b/app.tgz?x=secret",
            "/etc/docker.tar.gz",
        ]
        .map(redact);
        assert_eq!(
            redacted,
            ["https://h:8443/a/app.tgz?…", "https://…", "s3://b/app.tgz?…", "/etc/docker.tar.gz"]
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

        #[test]
        fn no_uri_causes_a_panic(uri in "(https?://|file://|/)?[a-z:/@?#%.é]{0,40}") {
            let _ = (Source::parse(&uri), redact(&uri));
            if let Ok(name) = file_name(&uri) {
                prop_assert!(!name.is_empty() && !name.contains('/') && name != "..");
            }
        }

        #[test]
        fn no_password_is_ever_shown(user in "[a-z]{1,5}", rest in "[a-z/.]{0,12}") {
            let redacted = redact(&format!("https://{user}:SECRET@host/{rest}?key=SECRET"));
            prop_assert!(!redacted.contains("SECRET"), "{}", redacted);
        }
    }
}
