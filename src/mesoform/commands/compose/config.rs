//! `mesoform compose config` and `build`, which need no cluster.

use super::list::print_lines;
use super::project::Files;
use crate::cli::{ApiOptions, BuildArgs, ComposeOptions, ConfigArgs, OutputFormat, OutputOptions};
use crate::commands::app::compose::images::Engines;
use crate::commands::app::compose::{finish_reading, surroundings};
use crate::commands::find_cluster::note;
use crate::commands::image::engine;
use crate::commands::session::Session;
use crate::exit::{CommandError, Exit};
use crate::render;
use mesoform_compose::{Remarks, translate};

pub fn print(files: &Files, output: OutputOptions, args: &ConfigArgs) -> anyhow::Result<Exit> {
    let mut options = files.options_for(&args.services, true);
    if args.profiles {
        options = ComposeOptions { profile: vec!["*".to_owned()], ..options };
    }
    let (project, remarks) = (files.read(&options, output)?, Remarks::default());
    let translation = translate(&project, &surroundings(&options), &remarks);
    // The lists help to correct a file that the cluster would refuse.
    if !(args.lists_services || args.images || args.volumes || args.profiles) {
        finish_reading(&remarks, output)?;
    }
    let is_selected = |name: &str| {
        args.services.is_empty() || translation.apps.iter().any(|app| app.service == name)
    };
    if args.lists_services {
        print_lines(project.service_names().filter(|name| is_selected(name)))?;
    } else if args.images {
        print_lines(translation.images.keys())?;
    } else if args.volumes {
        print_lines(project.declared_names("volumes"))?;
    } else if args.profiles {
        print_lines(project.profiles())?;
    } else if !args.quiet {
        let mut file = project.merged_file();
        if let Some(services) = file["services"].as_object_mut() {
            services.retain(|name, _| is_selected(name));
        }
        if output.output == OutputFormat::Json {
            render::json_line(&file);
        } else if args.format.as_deref() == Some("json") {
            render::print_result(&format!("{file:#}\n"))?;
        } else {
            render::print_result(&mesoform_cloudconfig::to_yaml(&file))?;
        }
    }
    Ok(Exit::Success)
}

/// Builds as `up` does, so that `up` finds the result in the engine's cache.
pub async fn build(files: &Files, api: &ApiOptions, args: &BuildArgs) -> anyhow::Result<Exit> {
    let options = files.options_for(&args.services, args.with_dependencies);
    let (project, remarks) = (files.read(&options, api.output)?, Remarks::default());
    let images = translate(&project, &surroundings(&options), &remarks).images;
    remarks.take_warnings();
    finish_reading(&remarks, api.output)?;
    let session = match Session::new(api).await {
        Err(error) if !api.names_cluster() && error.is::<CommandError>() => None,
        session => Some(session?),
    };
    let platform = match &session {
        Some(session) => Engines::list(session).await?.foreign_platform(),
        None => None,
    };
    let secrets = session.as_ref().and_then(|session| session.client.secrets_folder());
    let builds =
        Vec::from_iter(images.into_iter().filter_map(|(name, it)| Some((name, it.build?))));
    if builds.is_empty() {
        note("no service has `build`");
    }
    for (name, mut build) in builds {
        let flags = [("--no-cache", args.no_cache), ("--pull", args.pull), ("--quiet", args.quiet)];
        build
            .options
            .extend(flags.iter().filter(|(_, is_set)| *is_set).map(|(it, _)| it.to_string()));
        engine::build(&name, &build, platform.clone(), secrets).await?;
    }
    Ok(Exit::Success)
}
