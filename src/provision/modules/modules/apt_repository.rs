use super::apt_get::update_cache;
use super::apt_key::AptKey;
use crate::error::Result;
use crate::http::Request;
use crate::system::{Attributes, Mode};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Pattern, System};
use mesoform_hostfiles::OsRelease;
use mesoform_value::text::{from_bytes, to_bytes};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Adds or removes an apt repository, which is one line in any of the `.list` source files.
pub struct AptRepository;

impl Module for AptRepository {
    fn names(&self) -> &'static [&'static str] {
        &["apt_repository"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("repo").required(),
            Argument::text("state").default("present").one_of(&["present", "absent"]),
            Argument::text("filename"),
            Argument::any("mode"),
            Argument::flag("update_cache").default("yes").aliases(&["update-cache"]),
            Argument::integer("update_cache_retries"),
            Argument::integer("update_cache_retry_max_delay"),
            Argument::flag("validate_certs").default("yes"),
            Argument::text("codename"),
            // Ignored: this module needs no Python.
            Argument::flag("install_python_apt").default("yes"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        apply(Path::new("/etc/apt"), arguments, system)
    }
}

/// A pending change to a source file.
struct Change {
    path: PathBuf,
    /// `None`: the file is new.
    old: Option<Vec<u8>>,
    new: Vec<u8>,
}

/// Adds the repository to the source files in `folder`, or removes it.
fn apply(folder: &Path, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
    let repo = arguments.value("repo");
    let line = match repo.strip_prefix("ppa:") {
        Some(archive) => ppa_source_line(archive, arguments)?,
        None => repo.clone(),
    };
    let wanted = normalized(&line)
        .ok_or_else(|| ModuleError::new(format!("Invalid repository string: {repo}")))?;
    let sources_dir = folder.join("sources.list.d");
    let (changes, mode) = match arguments.value("state").as_str() {
        "absent" => (removals(&wanted, folder, &sources_dir, system)?, None),
        _ => {
            let mode = arguments.any("mode").map(Mode::parse).transpose()?;
            let change = addition(&line, &wanted, folder, &sources_dir, arguments, system)?;
            if let (Some(_), Some(archive)) = (&change, repo.strip_prefix("ppa:")) {
                let validates = arguments.flag("validate_certs");
                trust_ppa("https://api.launchpad.net", archive, validates, system)?;
            }
            // An existing file keeps its mode, since its URLs may have passwords.
            let default = change.as_ref().filter(|it| it.old.is_none()).map(|_| Mode::Exact(0o644));
            (change.into_iter().collect(), mode.or(default))
        }
    };
    let mut outcome = Outcome::new(!changes.is_empty());
    let attributes = Attributes { mode, ..Attributes::default() };
    for change in &changes {
        let write_result =
            system.write(&system.real_path(&change.path)?, &change.new, &attributes)?;
        outcome = outcome.with_diff(write_result.diff);
    }
    if outcome.changed
        && let Err(error) = update_cache(arguments, system)
    {
        // Undo the changes. Otherwise, the next run would find nothing to change, and would not
        // update the package lists.
        for change in changes {
            match change.old {
                Some(old) => drop(system.write(
                    &system.real_path(&change.path)?,
                    &old,
                    &Attributes::default(),
                )?),
                None => system.remove(&change.path)?,
            }
        }
        return Err(error);
    }
    let (mut added, mut removed) = (Vec::new(), Vec::new());
    for change in &changes {
        let path = change.path.display().to_string();
        if change.old.is_none() {
            added.push(path);
        } else if change.new.trim_ascii().is_empty() && change.path.starts_with(&sources_dir) {
            system.remove(&change.path)?;
            removed.push(path);
        }
    }
    let outcome = outcome.with("sources_added", added).with("sources_removed", removed);
    Ok(outcome.with("repo", repo).with("state", arguments.value("state")))
}

/// The source files that exist, with their contents.
fn source_files(
    folder: &Path,
    sources_dir: &Path,
    system: &System,
) -> Result<Vec<(PathBuf, Vec<u8>)>> {
    let mut paths = vec![folder.join("sources.list")];
    if sources_dir.is_dir() {
        let names = system.names(sources_dir)?;
        let lists = names.iter().filter(|name| name.ends_with(".list"));
        paths.extend(lists.map(|name| sources_dir.join(name)));
    }
    let mut files = Vec::new();
    for path in paths {
        files.extend(system.read(&path)?.map(|content| (path, content)));
    }
    Ok(files)
}

fn has_source(content: &[u8], wanted: &str) -> bool {
    let text = from_bytes(content);
    text.lines().any(|line| normalized(line).as_deref() == Some(wanted))
}

/// The changes that remove the source from all files.
fn removals(
    wanted: &str,
    folder: &Path,
    sources_dir: &Path,
    system: &System,
) -> Result<Vec<Change>> {
    let mut changes = Vec::new();
    for (path, old) in source_files(folder, sources_dir, system)? {
        if !has_source(&old, wanted) {
            continue;
        }
        let rest = from_bytes(&old)
            .split_inclusive('\n')
            .filter(|line| normalized(line).as_deref() != Some(wanted))
            .collect::<String>();
        changes.push(Change { path, old: Some(old), new: to_bytes(&rest).into_owned() });
    }
    Ok(changes)
}

/// The change that adds the source to the file that the task names. `None` if any file already has it.
fn addition(
    line: &str,
    wanted: &str,
    folder: &Path,
    sources_dir: &Path,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Option<Change>> {
    if source_files(folder, sources_dir, system)?.iter().any(|(_, text)| has_source(text, wanted)) {
        return Ok(None);
    }
    let path = sources_dir.join(match arguments.text("filename") {
        Some(name) => format!("{}.list", name.trim_end_matches(".list")),
        None => file_name(line)?,
    });
    system.make_folders(sources_dir, &Attributes::default())?;
    let old = system.read(&path)?;
    let new = with_line(old.as_deref().unwrap_or_default(), wanted);
    Ok(Some(Change { path, old, new }))
}

/// Splits `owner/name`. The name defaults to `ppa`.
fn split_ppa(archive: &str) -> (&str, &str) {
    archive.split_once('/').unwrap_or((archive, "ppa"))
}

/// Adds the key of `ppa:owner/name` to apt's trusted keys. `launchpad` is the base URL of the Launchpad API.
fn trust_ppa(
    launchpad: &str,
    archive: &str,
    validates_certificates: bool,
    system: &mut System,
) -> Result<()> {
    let (owner, name) = split_ppa(archive);
    let url = format!("{launchpad}/1.0/~{owner}/+archive/{name}");
    let mut request = Request::get(&url, Duration::from_secs(30), system);
    request.headers.push(("Accept".to_owned(), "application/json".to_owned()));
    request.validates_certificates = validates_certificates;
    let response = request.send()?;
    let info: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    let Some(fingerprint) = info.get("signing_key_fingerprint") else {
        let message = format!(
            "{url} returned no fingerprint of the signing key: HTTP Error {}",
            response.status
        );
        return Err(ModuleError::new(message));
    };
    let key = [
        ("id", fingerprint.clone()),
        ("keyserver", "keyserver.ubuntu.com".into()),
        ("validate_certs", validates_certificates.into()),
    ];
    let key = key.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    let arguments = Arguments::new(&AptKey, key, &system.home)?;
    AptKey.run(&arguments, system).map(drop)
}

/// The line of a source file for `ppa:owner/name`. `archive` is the part after `ppa:`.
fn ppa_source_line(archive: &str, arguments: &Arguments) -> Result<String> {
    let release = OsRelease::of_this_host();
    if release.get("ID") != Some("ubuntu") {
        let message =
            format!("ppa:{archive} works only on Ubuntu; write the source as 'deb URL ...'");
        return Err(ModuleError::new(message));
    }
    let codename =
        arguments.text("codename").or_else(|| release.get("VERSION_CODENAME").map(str::to_owned));
    let (owner, name) = split_ppa(archive);
    let codename = codename.unwrap_or_default();
    Ok(format!("deb https://ppa.launchpadcontent.net/{owner}/{name}/ubuntu {codename} main"))
}

/// The line without comments and repeated spaces. `None` if it is not a source.
fn normalized(line: &str) -> Option<String> {
    let line = line.split('#').next()?.trim();
    let mut words = line.split_whitespace();
    let is_source = matches!(words.next(), Some("deb" | "deb-src")) && words.next().is_some();
    is_source.then(|| line.split_whitespace().collect::<Vec<_>>().join(" "))
}

/// Returns `content` with `line` appended.
fn with_line(content: &[u8], line: &str) -> Vec<u8> {
    let is_complete = content.is_empty() || content.ends_with(b"\n");
    let separator = if is_complete { "" } else { "\n" };
    [content, separator.as_bytes(), &to_bytes(line), b"\n"].concat()
}

/// The name of the file for a new source. As in Ansible, it is made from the URL: `repos_mesosphere_io_debian.list`.
fn file_name(line: &str) -> Result<String> {
    let (line, _) = Pattern::new(r"\[[^\]]+\]")?.replace(line, "", 0);
    let (line, _) = Pattern::new(r"\w+://")?.replace(&line, "", 0);
    let url = line.split_whitespace().find(|word| !matches!(*word, "deb" | "deb-src"));
    let url = url.unwrap_or_default();
    let url = url.split_once('@').map_or(url, |(_, rest)| rest);
    let (name, _) = Pattern::new("[^a-zA-Z0-9]")?.replace(url, " ", 0);
    Ok(name.split_whitespace().collect::<Vec<_>>().join("_") + ".list")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::web::{response, serve_untrusted};
    use serde_json::json;
    use std::fs;
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;
    use std::os::unix::fs::PermissionsExt as _;

    #[test]
    fn sources_are_compared_and_named_as_in_ansible() {
        let line = "deb  http://repos.mesosphere.io/debian  wheezy main # c";
        assert_eq!(normalized(line).unwrap(), "deb http://repos.mesosphere.io/debian wheezy main");
        assert_eq!(normalized("# deb x y"), None);
        assert_eq!(file_name(line).unwrap(), "repos_mesosphere_io_debian.list");
        let line =
            "deb [arch=amd64 signed-by=/x] https://u:p@download.docker.com/linux/debian b stable";
        assert_eq!(file_name(line).unwrap(), "download_docker_com_linux_debian.list");
    }

    /// If the new source file were kept, the next run would find nothing to change, and would not
    /// update the package lists.
    #[test]
    fn source_changes_are_undone_if_the_package_lists_cannot_be_updated() {
        let folder = tempfile::tempdir().unwrap();
        let (apt_get, sources_dir) =
            (folder.path().join("apt-get"), folder.path().join("sources.list.d"));
        let mut system = System::new().unwrap();
        let path = format!("{}:/usr/bin:/bin", folder.path().display());
        system.environment = vec![("PATH".to_owned(), path)];
        let mut run = |state: &str, exit_code: u8| {
            fs::write(&apt_get, format!("#!/bin/sh\nexit {exit_code}\n")).unwrap();
            fs::set_permissions(&apt_get, fs::Permissions::from_mode(0o755)).unwrap();
            let raw_arguments =
                json!({ "repo": "deb http://x y", "filename": "x", "state": state });
            let raw_arguments = raw_arguments.as_object().cloned().unwrap();
            let arguments = Arguments::new(&AptRepository, raw_arguments, "/").unwrap();
            let outcome = apply(folder.path(), &arguments, &mut system);
            (outcome.ok().map(|outcome| outcome.changed), sources_dir.join("x.list").exists())
        };
        assert_eq!(run("present", 1), (None, false));
        assert_eq!(run("present", 0), (Some(true), true));
        assert_eq!(run("absent", 1), (None, true));
        assert_eq!(run("absent", 0), (Some(true), false));
        assert_eq!(run("absent", 0), (Some(false), false));
    }

    /// The test uses check mode, so that the key itself is not downloaded from the key server.
    #[test]
    fn ppa_keys_are_looked_up_on_launchpad() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let server = std::thread::spawn(move || {
            ["{\"signing_key_fingerprint\": \"0123456789ABCDEF\"}", "{}"].map(|body| {
                let (stream, _) = listener.accept().unwrap();
                let mut request = String::new();
                let mut reader = BufReader::new(&stream);
                // An empty line ends the headers.
                while reader.read_line(&mut request).unwrap() > 2 {}
                let head = format!("HTTP/1.1 200 OK\r\nContent-Length: {}", body.len());
                let answer = format!("{head}\r\nConnection: close\r\n\r\n{body}");
                (&stream).write_all(answer.as_bytes()).unwrap();
                request.split(' ').nth(1).unwrap().to_owned()
            })
        });
        let mut system = System::new().unwrap();
        system.check = true;
        system.environment = vec![("http_proxy".to_owned(), String::new())];
        let mut trust = |archive| trust_ppa(&address, archive, true, &mut system);
        trust("joe/php").unwrap();
        let error = trust("joe").unwrap_err();
        assert!(
            error.to_string().contains("returned no fingerprint of the signing key"),
            "{error}"
        );
        assert_eq!(server.join().unwrap(), ["/1.0/~joe/+archive/php", "/1.0/~joe/+archive/ppa"]);
    }

    #[test]
    fn ppa_lookup_accepts_an_invalid_certificate_without_validate_certs() {
        let body = "{\"signing_key_fingerprint\": \"0123456789ABCDEF\"}";
        let address = serve_untrusted(|_| response("200 OK", "", body));
        let mut system = System::new().unwrap();
        system.check = true;
        system.environment = vec![("https_proxy".to_owned(), String::new())];
        let launchpad = format!("https://{address}");
        trust_ppa(&launchpad, "joe/php", false, &mut system).unwrap();
    }

    #[test]
    fn an_appended_source_starts_on_a_new_line() {
        for content in [&b""[..], b"deb x y\n", b"deb x y"] {
            let text = String::from_utf8(with_line(content, "deb a b")).unwrap();
            assert!(text.ends_with("deb a b\n") && text.lines().all(|line| line.len() == 7));
        }
    }
}
