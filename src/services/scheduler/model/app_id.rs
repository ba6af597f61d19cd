use serde::{Deserialize, Serialize};
use std::borrow::Borrow;
use std::fmt;
use std::sync::Arc;

/// An app's path must not end with one of these segments, since `/v2/apps/<path>/tasks` is a route
/// of the API.
/// `.` and `..` are resolved before the check, but Marathon's message names them, too.
const RESERVED: [&str; 5] = ["restart", "tasks", "versions", ".", ".."];
/// Maximum length of a path. It is limited because task ids contain the app's path, and are file
/// names on the agents.
const MAX_LENGTH: usize = 200;
/// The start of the paths of job runs. The paths of apps contain no capital letters.
const JOB_RUNS: &str = "/JOB";
/// Maximum length of the job's name in the path of a run.
const MAX_JOB_LABEL: usize = 60;

/// An app's absolute path, such as `/shop/web`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AppId(Arc<str>);

impl AppId {
    /// Parses a path like Marathon: relative paths start at the root, doubled and trailing slashes
    /// are ignored, and `.` and `..` are resolved.
    /// # Errors
    /// The path is invalid. The message is Marathon's.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut parts: Vec<&str> = Vec::new();
        for part in text.split('/').filter(|p| !p.is_empty() && *p != ".") {
            if part == ".." {
                parts.pop();
            } else {
                parts.push(part);
            }
        }
        check(&parts)?;
        Ok(Self(format!("/{}", parts.join("/")).into()))
    }

    /// Like [`AppId::parse`], but relative paths start at the group `group`.
    /// # Errors
    /// As for [`AppId::parse`].
    pub fn parse_in(text: &str, group: &str) -> Result<Self, String> {
        if text.starts_with('/') {
            Self::parse(text)
        } else {
            Self::parse(&format!("{group}/{text}"))
        }
    }

    /// The id under which an app is validated if its own is missing or invalid.
    pub(super) fn placeholder() -> Self {
        Self("/app".into())
    }

    /// The id of a run of `job`, such as `/JOB/nightly-backup/7`. Different names may result in the
    /// same path, so `number` must be unique.
    pub fn of_job_run(job: &str, number: u64) -> Self {
        let lower = |c: char| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' };
        let label: String = job.chars().take(MAX_JOB_LABEL).map(lower).collect();
        let label = Some(label.trim_matches('-')).filter(|label| !label.is_empty());
        Self(format!("{JOB_RUNS}/{}/{number}", label.unwrap_or("job")).into())
    }

    pub fn is_job_run(&self) -> bool {
        self.is_within(JOB_RUNS)
    }

    /// The form of the path that task ids contain, with underscores instead of slashes: `shop_web`.
    pub fn safe_path(&self) -> String {
        self.parts().collect::<Vec<_>>().join("_")
    }

    /// The reverse of [`AppId::safe_path`]. Paths contain no underscores.
    pub fn from_safe_path(text: &str) -> Option<Self> {
        let path = format!("/{}", text.replace('_', "/"));
        match path.strip_prefix(JOB_RUNS) {
            Some(run) => Some(Self(format!("{JOB_RUNS}{}", Self::parse(run).ok()?).into())),
            None => Self::parse(&path).ok(),
        }
    }

    /// The name for service discovery, in reverse order: `web.shop`.
    pub fn discovery_name(&self) -> String {
        let mut parts: Vec<&str> = self.parts().collect();
        parts.reverse();
        parts.join(".")
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn parts(&self) -> impl Iterator<Item = &str> {
        self.0.split('/').filter(|p| !p.is_empty())
    }

    /// Whether the app is in `group` or one of its subgroups. `/` contains all apps.
    pub fn is_within(&self, group: &str) -> bool {
        let group = group.trim_end_matches('/');
        self.0.strip_prefix(group).is_some_and(|rest| rest.starts_with('/'))
    }
}

fn check(parts: &[&str]) -> Result<(), String> {
    let Some(last) = parts.last() else { return Err("must not be root".to_owned()) };
    if let Some(bad) = parts.iter().find(|p| !is_valid_part(p)) {
        return Err(format!(
            "'{bad}' must consist of lower case letters, digits, dashes and dots, and must not \
             begin or end with a dash or a dot"
        ));
    }
    if RESERVED.contains(last) {
        return Err(format!(
            "must not end with any of the following reserved keywords: {}",
            RESERVED.join(", ")
        ));
    }
    let length = parts.iter().map(|p| p.len() + 1).sum::<usize>();
    if length > MAX_LENGTH {
        return Err(format!("is {length} characters long; the limit is {MAX_LENGTH}"));
    }
    Ok(())
}

fn is_valid_part(part: &str) -> bool {
    part.split('.').all(|label| {
        !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
    })
}

impl Borrow<str> for AppId {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for AppId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
