use crate::argument::FILE_ATTRIBUTES;
use crate::error::Result;
use crate::http::{HttpResponse, REQUEST_ARGUMENTS, Request};
use crate::system::{FileKind, System};
use crate::{Argument, Arguments, Module, ModuleError, Outcome, checksum, digest};
use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Instant;
use tempfile::NamedTempFile;

/// Downloads a file.
pub struct GetUrl;

impl Module for GetUrl {
    fn names(&self) -> &'static [&'static str] {
        &["get_url"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("dest").required(),
                Argument::text("checksum").default(""),
                Argument::text("sha256sum"),
                Argument::flag("backup"),
                Argument::integer("timeout").default("10"),
                // Ignored: the download goes to the folder of `dest`, so that it can replace the file atomically.
                Argument::path("tmp_dest").ignored(),
            ],
            REQUEST_ARGUMENTS,
            FILE_ATTRIBUTES,
        ];
        ALL
    }

    fn check_value(&self, name: &str, value: &serde_json::Value) -> Result<()> {
        crate::http::check_request_value(name, value)
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let begin = Instant::now();
        let text = arguments.value("dest");
        let dest_path = crate::system::expand_path(&text, &system.home);
        let is_folder = system.stat(&dest_path)?.is_some_and(|file| file.kind == FileKind::Folder);
        let url = arguments.value("url");
        if text.ends_with('/') && !is_folder {
            let message = format!("Destination {} does not exist", dest_path.display());
            return Err(ModuleError::new(message).with("url", url).with("dest", text));
        }
        let target = Target {
            path: if is_folder { dest_path.join(name_in_url(&url)) } else { dest_path },
            is_folder,
            sum: expected_checksum(arguments, system)?,
        };
        let dest = target.path.display().to_string();
        let result = download(target, arguments, system);
        let elapsed = begin.elapsed().as_secs();
        match result {
            Ok(outcome) => Ok(outcome.with("url", url).with("elapsed", elapsed)),
            Err(error) => Err(error.with("url", url).with("dest", dest).with("elapsed", elapsed)),
        }
    }
}

struct Target {
    path: PathBuf,
    /// Whether `dest` is a folder, so that the server may choose the file name.
    is_folder: bool,
    /// The expected checksum: the algorithm and the hex digest.
    sum: Option<(String, String)>,
}

impl Target {
    /// Whether a file has the expected checksum. False if the task specifies none.
    fn matches_checksum(&self, path: &Path) -> bool {
        let Some((algorithm, sum)) = &self.sum else { return false };
        matches!(checksum::of_file(algorithm, path), Some(Ok(found)) if found == *sum)
    }
}

fn download(mut target: Target, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
    let attributes = arguments.attributes()?;
    let outcome =
        |changed: bool, path: &Path| Outcome::new(changed).with("dest", path.display().to_string());
    let mut request = Request::new(arguments, system);
    let exists = system.stat(&target.path)?.is_some();
    if exists && !arguments.flag("force") {
        if target.matches_checksum(&target.path) {
            let changed = system.set_attributes(&target.path, &attributes)?;
            let message = match changed {
                true => "file already exists but file attributes changed",
                false => "file already exists",
            };
            return Ok(outcome(changed, &target.path).with("msg", message));
        }
        // Download unconditionally if the existing file has the wrong checksum or, as in Ansible,
        // if `dest` is a folder.
        let time =
            modification_time(&target.path).filter(|_| target.sum.is_none() && !target.is_folder);
        request.headers.extend(time.map(|time| ("If-Modified-Since".to_owned(), time)));
    }
    if system.check {
        return predict(&target, request, arguments, system);
    }
    let write_error = |error: std::io::Error| match error.kind() {
        std::io::ErrorKind::NotFound => {
            let folder = target.path.parent().unwrap_or(Path::new("/"));
            ModuleError::new(format!("Destination {} does not exist", folder.display()))
        }
        _ => ModuleError::io("cannot write", &target.path)(error),
    };
    let temp_file =
        mesoform_files::create_temp_sibling(&target.path, 0o600).map_err(write_error)?;
    let response = fetch(&request, &temp_file)?;
    if response.status == 304 {
        let changed = system.set_attributes(&target.path, &attributes)?;
        let outcome = outcome(changed, &target.path).with("status_code", 304);
        return Ok(outcome.with("msg", "HTTP Error 304: Not Modified"));
    }
    if !(200..300).contains(&response.status) {
        return Err(status_error(&response));
    }
    if let Some((algorithm, sum)) =
        target.sum.as_ref().filter(|_| !target.matches_checksum(temp_file.path()))
    {
        let found = checksum::of_file(algorithm, temp_file.path()).and_then(std::io::Result::ok);
        return Err(ModuleError::new(format!(
            "The checksum for {} did not match {sum}; it was {}.",
            target.path.display(),
            found.unwrap_or_default()
        )));
    }
    if target.is_folder {
        // A redirect or `Content-Disposition` can change the file name.
        target.path.set_file_name(served_name(&response));
    }
    let sum = |name: &str, path: &Path| checksum::of_file(name, path).and_then(std::io::Result::ok);
    let (new, old) = (sum("sha1", temp_file.path()), sum("sha1", &target.path));
    let md5 = sum("md5", temp_file.path());
    let mut outcome = outcome(new != old, &target.path);
    if outcome.changed {
        if arguments.flag("backup")
            && let Some(backup) = system.back_up(&target.path)?
        {
            outcome = outcome.with("backup_file", backup.display().to_string());
        }
        system.replace_with_mode(temp_file, &target.path, &attributes)?;
    }
    outcome.changed |= system.set_attributes(&target.path, &attributes)?;
    let outcome = outcome.with("msg", format!("OK ({} bytes)", response.length));
    let outcome = outcome.with("status_code", response.status).with("md5sum", md5);
    Ok(outcome.with("checksum_src", new).with("checksum_dest", old))
}

/// For check mode: sends a `HEAD` request to predict whether the download would change the file.
fn predict(
    target: &Target,
    request: Request,
    arguments: &Arguments,
    system: &mut System,
) -> Result<Outcome> {
    let response = Request { method: "HEAD".to_owned(), ..request }.send();
    let attributes = arguments.attributes()?;
    let outcome = Outcome::new(false).with("dest", target.path.display().to_string());
    match response {
        Ok(response) if response.status == 304 => {
            let changed = system.set_attributes(&target.path, &attributes)?;
            return Ok(Outcome { changed, ..outcome }.with("status_code", 304));
        }
        // Ignore errors: an earlier task that check mode could not simulate might have started the
        // server or created the remote file.
        _ if system.predicted.is_partial => {}
        Ok(response) if response.status == 404 => return Err(status_error(&response)),
        Ok(_) => {}
        Err(error) => return Err(error),
    }
    // In check mode, `write` only records for later tasks that the file would exist.
    system.write(&target.path, b"", &attributes)?;
    Ok(Outcome { changed: true, ..outcome }.with("msg", "the file would be downloaded"))
}

fn status_error(response: &HttpResponse) -> ModuleError {
    let error = format!("HTTP Error {}: {}", response.status, response.reason);
    ModuleError::new("Request failed").with("status_code", response.status).with("response", error)
}

fn fetch(request: &Request, temp_file: &NamedTempFile) -> Result<HttpResponse> {
    let mut file = temp_file.as_file();
    let response = request.send_to(&mut |part| file.write_all(part))?;
    file.sync_all().map_err(ModuleError::io("cannot write", temp_file.path()))?;
    Ok(response)
}

/// The file name from `Content-Disposition`, or else from the final URL.
pub fn served_name(response: &HttpResponse) -> String {
    content_disposition_name(response).unwrap_or_else(|| name_in_url(&response.url))
}

/// The last part of the path in a URL.
fn name_in_url(url: &str) -> String {
    let path = url.split(['?', '#']).next().unwrap_or_default();
    let path = path.split("://").last().and_then(|rest| rest.split_once('/'));
    let name = path.and_then(|(_, path)| path.rsplit('/').next()).filter(|name| !name.is_empty());
    let name = percent_encoding::percent_decode_str(name.unwrap_or("index.html"));
    name.decode_utf8_lossy().replace('/', "_")
}

/// The file name in the header `Content-Disposition`, without folders.
fn content_disposition_name(response: &HttpResponse) -> Option<String> {
    let (_, value) = response
        .headers
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case("content-disposition"))?;
    let name = value.split(';').find_map(|part| part.trim().strip_prefix("filename="))?;
    let name = Path::new(name.trim_matches(['"', '\''])).file_name()?;
    Some(name.to_string_lossy().into_owned())
}

/// The algorithm and hex digest of the checksum in the task: `sha256:DIGITS`, or `sha256:URL` of a file with checksums.
fn expected_checksum(arguments: &Arguments, system: &System) -> Result<Option<(String, String)>> {
    let mut text = arguments.value("checksum");
    if let Some(sum) = arguments.text("sha256sum").filter(|sum| !sum.is_empty()) {
        text = format!("sha256:{sum}");
    }
    if text.is_empty() {
        return Ok(None);
    }
    let bad =
        || ModuleError::new("The checksum parameter has to be in format <algorithm>:<checksum>");
    let (algorithm, sum) = text.split_once(':').ok_or_else(bad)?;
    if digest(algorithm, b"").is_none() {
        return Err(ModuleError::new(format!(
            "checksums with {algorithm} are not supported; use sha256"
        )));
    }
    let mut sum = sum.trim().to_owned();
    if sum.contains("://") {
        let response = Request { url: sum.clone(), ..Request::new(arguments, system) }.send()?;
        if response.status != 200 {
            let message =
                format!("Unable to get the checksums at {sum}: HTTP Error {}", response.status);
            return Err(ModuleError::new(message).with("status_code", response.status));
        }
        let name = name_in_url(&arguments.value("url"));
        let text = String::from_utf8_lossy(&response.body).into_owned();
        sum = find_checksum(&text, &name).ok_or_else(|| {
            ModuleError::new(format!("Unable to find a checksum for file '{name}' in '{sum}'"))
        })?;
    }
    Ok(Some((algorithm.to_owned(), sum.to_lowercase())))
}

/// Finds a file's checksum in the output of `sha256sum` (with or without `--tag`). Also accepts a bare checksum.
fn find_checksum(text: &str, name: &str) -> Option<String> {
    let listed = text.lines().find_map(|line| {
        let (file, sum) = match line.split_once(" = ") {
            Some((file, sum)) => (file.split_once(" (")?.1.strip_suffix(')')?, sum),
            None => line.split_once(char::is_whitespace).map(|(sum, file)| (file, sum))?,
        };
        let file = file.trim().trim_start_matches(['*', '.', '/']);
        (file == name).then(|| sum.trim().to_owned())
    });
    let only = text.trim();
    listed.or_else(|| (!only.contains(char::is_whitespace)).then(|| only.to_owned()))
}

/// A file's modification time, as an HTTP date.
fn modification_time(path: &Path) -> Option<String> {
    let time = jiff::Timestamp::try_from(fs::metadata(path).ok()?.modified().ok()?).ok()?;
    Some(time.strftime("%a, %d %b %Y %H:%M:%S GMT").to_string())
}

#[cfg(test)]
mod tests {
    use super::{find_checksum, name_in_url};

    #[test]
    fn sums_are_found_by_the_name_of_the_file() {
        let found = |text| find_checksum(text, "a.tgz");
        assert_eq!(found("1f  b.tgz\n2f *./a.tgz\n").as_deref(), Some("2f"));
        assert_eq!(found("SHA256 (a.tgz) = 3f\n").as_deref(), Some("3f"));
        assert_eq!(found("4f\n").as_deref(), Some("4f"));
        assert_eq!(found("5f  b.tgz\n"), None);
        assert_eq!(name_in_url("https://h:1/d/a%20b.tgz?x=/y#z"), "a b.tgz");
        assert_eq!(name_in_url("https://h"), "index.html");
    }
}
