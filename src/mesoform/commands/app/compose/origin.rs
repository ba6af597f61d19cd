//! Where the files of a release are from. That tells another checkout of a project from another project with the same name.

use mesoform_api::projects::Origin;
use mesoform_api::risks::{Risk, RiskKind};
use mesoform_compose::Project;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;

const GIT_TIMEOUT: Duration = Duration::from_secs(20);
const MAX_FIRST_COMMITS: usize = 20;
/// Many repositories keep their Compose file in such a folder.
const COMMON_FOLDERS: [&str; 8] =
    ["docker", "compose", "docker-compose", "deploy", "deployment", "infra", "ops", "production"];

pub async fn find(project: &Project) -> Origin {
    let git = async |arguments| git(&project.folder, arguments).await;
    let is_complete =
        git("rev-parse --is-shallow-repository").await.is_some_and(|it| it == "false");
    let commits =
        git("rev-list --max-parents=0 HEAD").await.filter(|_| is_complete).unwrap_or_default();
    let remotes = git(r"config --local --get-regexp ^remote\..*\.url$").await.unwrap_or_default();
    let is_common = project.is_named_by_folder && COMMON_FOLDERS.contains(&project.name.as_str());
    Origin {
        remotes: remotes.lines().filter_map(|line| plain_remote(line.split_once(' ')?.1)).collect(),
        first_commits: commits.lines().take(MAX_FIRST_COMMITS).map(str::to_owned).collect(),
        folder: git("rev-parse --show-prefix").await,
        parent: project
            .folder
            .parent()
            .and_then(Path::file_name)
            .filter(|_| is_common)
            .map(|it| it.display().to_string()),
    }
}

/// The short hash and the subject of the commit that `folder` has checked out. `-dirty` marks changed files.
pub async fn commit(folder: &Path) -> Option<String> {
    let folder = &Path::new(".").join(folder);
    let (hash, subject) = tokio::join!(
        git(folder, "describe --always --dirty --exclude=*"),
        git(folder, "log -1 --no-show-signature --format=%s")
    );
    Some(format!("{} {:.80}", hash?, subject?))
}

/// `None` without git, and outside of a repository.
async fn git(folder: &Path, arguments: &str) -> Option<String> {
    let mut git = Command::new("git");
    git.current_dir(folder).args(arguments.split(' ')).stdin(Stdio::null()).kill_on_drop(true);
    let output = tokio::time::timeout(GIT_TIMEOUT, git.output()).await.ok()?.ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// `HOST/PATH`, which is the same for SSH and HTTPS. `None` for a folder.
fn plain_remote(url: &str) -> Option<String> {
    let (rest, separator) = url.split_once("://").map_or((url, ':'), |(_, rest)| (rest, '/'));
    let (host, path) = rest.rsplit('@').next()?.split(['?', '#']).next()?.split_once(separator)?;
    let host = host.split(':').next().filter(|it| !it.is_empty())?;
    Some(format!("{host}/{}", path.trim_matches('/').trim_end_matches(".git")).to_lowercase())
}

/// Stores `new` in `known`, and returns the risk if it is another project.
pub fn replace(known: &mut Origin, mut new: Origin, project: &str) -> Option<Risk> {
    let pairs = [(&known.remotes, &new.remotes), (&known.first_commits, &new.first_commits)];
    let differ = |one: &Option<String>, other: &Option<String>| {
        one.is_some() && other.is_some() && one != other
    };
    let is_other = match pairs.iter().any(|(one, other)| !one.is_empty() && !other.is_empty()) {
        true => {
            pairs.iter().all(|(one, other)| one.is_disjoint(other))
                || differ(&known.folder, &new.folder)
        }
        false => differ(&known.parent, &new.parent),
    };
    let risk = is_other.then(|| {
        let loss = format!(
            "the project {project} is from {}, and these files from {}; the command would act on its services and its data",
            describe(known),
            describe(&new)
        );
        Risk::new(
            RiskKind::OtherOrigin,
            loss,
            "Give this project its own `name:` at the top of the file",
        )
    });
    if !is_other {
        // A shallow clone, or a copy without git, knows less.
        new.remotes.append(&mut known.remotes);
        new.first_commits.append(&mut known.first_commits);
        new.folder = new.folder.or(known.folder.take());
    }
    *known = new;
    risk
}

pub fn describe(origin: &Origin) -> String {
    let by_commit =
        origin.first_commits.first().map(|it| format!("the repository that begins with {it:.8}"));
    match (
        origin.remotes.first().cloned().or(by_commit),
        origin.folder.as_deref().unwrap_or_default(),
    ) {
        (Some(repository), "") => repository,
        (Some(repository), folder) => format!("{folder} of {repository}"),
        (None, _) => origin
            .parent
            .as_ref()
            .map_or("a folder outside of git".to_owned(), |it| format!("a folder in {it}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn origin(url: &str, commit: Option<&str>, folder: &str) -> Origin {
        Origin {
            remotes: plain_remote(url).into_iter().collect(),
            first_commits: commit.map(str::to_owned).into_iter().collect(),
            folder: Some(folder.to_owned()),
            parent: None,
        }
    }

    #[test]
    fn a_remote_has_no_credentials() {
        for url in [
            "git@git.test:Team/shop.git",
            "https://ci:to/k@en@git.test/team/shop/",
            "ssh://git@git.test:2222/team/shop?token=x",
        ] {
            assert_eq!(plain_remote(url).unwrap(), "git.test/team/shop");
        }
    }

    #[test]
    fn only_another_repository_or_folder_is_a_risk() {
        let mut known = origin("git@git.test:shop", Some("a"), "docker/");
        for same in [
            origin("https://git.test/shop", None, "docker/"),
            Origin::default(),
            origin("/srv/mirror", Some("a"), "docker/"),
        ] {
            assert_eq!(replace(&mut known, same, "docker"), None);
        }
        for other in [
            origin("git@git.test:blog", None, "docker/"),
            origin("", Some("b"), "docker/"),
            origin("", Some("a"), "blog/docker/"),
        ] {
            assert!(replace(&mut known.clone(), other, "docker").is_some());
        }
    }
}
