//! `mesoform compose pull`. Under Docker, a pull moves the engine's tag, and the next `up` follows it. Here, the
//! project's record gets the new digest.

use super::images::Engines;
use super::{add_deployed, finish_reading, jobs, read};
use crate::cli::{ApiOptions, ComposeOptions, PullArgs};
use crate::commands::session::Session;
use crate::exit::Exit;
use anyhow::ensure;
use mesoform_api::projects::ResolvedImage;
use mesoform_api::releases::ReleaseRequest;
use mesoform_api::{Route as _, Timestamp, routes};
use mesoform_compose::{PullPolicy, Remarks, translate};
use serde_json::json;
use std::path::PathBuf;

pub async fn run(
    files: &[PathBuf],
    options: &ComposeOptions,
    api: &ApiOptions,
    args: &PullArgs,
) -> anyhow::Result<Exit> {
    let files = Vec::from_iter(files.iter().filter(|path| jobs::read(path).is_none()).cloned());
    let (session, remarks) = (&Session::new(api).await?, Remarks::default());
    let (project, mut surroundings) = read(&files, options, api.output, &remarks);
    surroundings.allows_empty_volumes = true;
    add_deployed(session, &project, &mut surroundings).await?;
    let images = translate(&project, &surroundings, &remarks).images;
    // They are about a deployment.
    remarks.take_warnings();
    finish_reading(&remarks, api.output)?;
    let engines = Engines::find(session).await?;
    let (mut pulled, mut failures) = (Vec::new(), Vec::new());
    for (name, image) in &images {
        let is_own = image.build.is_some() || image.stored.is_some();
        let (result, digest) = if is_own || image.pull == PullPolicy::Never {
            ("skipped, since it is not from a registry", None)
        } else {
            match engines.resolve(name, image, None, true).await.map(|facts| facts.digest) {
                Err(error) => {
                    failures.push(format!("{error:#}"));
                    continue;
                }
                Ok(digest) if digest == image.running || name.contains('@') => {
                    ("up to date", digest)
                }
                Ok(digest) => ("pulled; the next `up` deploys it", digest),
            }
        };
        if !args.quiet {
            let fields = json!({ "name": name, "digest": digest, "result": result });
            session.say(&format!("{name}: {result}"), "pulled", fields)?;
        }
        let resolved_at = Timestamp::now();
        pulled.extend(
            digest.map(|digest| {
                (name.clone(), ResolvedImage { digest, resolved_at, is_pulled: true })
            }),
        );
    }
    ensure!(
        failures.is_empty() || args.ignore_pull_failures,
        "{}; nothing was changed",
        failures.join("; ")
    );
    failures.iter().for_each(|failure| session.warn(failure));
    // A release may have changed the record during the pulls.
    let status = super::lookup::project(&session.client, &project.group()).await?;
    if let Some(mut record) = status.project.filter(|_| !pulled.is_empty()) {
        record.images.extend(pulled);
        let request = ReleaseRequest { project: Some(record), ..ReleaseRequest::default() };
        session
            .change(routes::Release.call().with_each("base", status.revision).body(&request))
            .await?;
    }
    Ok(Exit::Success)
}
