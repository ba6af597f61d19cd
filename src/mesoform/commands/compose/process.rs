//! `mesoform compose exec` and `run`.

use super::project::{Deployed, Files};
use crate::cli::{
    ApiOptions, ComposeExecArgs, ComposeOptions, ComposeRunArgs, ExecArgs, ProcessArgs,
    ProcessOptions,
};
use crate::commands::app::compose::surroundings;
use crate::commands::app::{exec, history, run::start};
use crate::commands::find_cluster::note;
use crate::commands::image::engine;
use crate::commands::risks::Consent;
use crate::commands::session::Session;
use crate::exit::{CommandError, Exit};
use anyhow::{Context as _, bail, ensure};
use futures::FutureExt as _;
use mesoform_api::Route as _;
use mesoform_api::releases::CommandRequest;
use mesoform_api::routes::ListImages;
use mesoform_compose::{Project, Remarks, translate};
use mesoform_oci::Tag;
use mesoform_transport::shell_word;
use std::io::IsTerminal as _;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;

/// Without arguments, these programs only wait for input.
const PROMPTS: [&str; 12] = [
    "sh",
    "ash",
    "bash",
    "zsh",
    "python",
    "python3",
    "node",
    "irb",
    "psql",
    "mysql",
    "mariadb",
    "redis-cli",
];
/// How long `run` waits for the first byte in a pipe. Some CI runners never close their empty one.
const INPUT_DELAY: Duration = Duration::from_millis(300);

pub async fn exec(project: &Deployed, args: ComposeExecArgs) -> anyhow::Result<Exit> {
    let (session, no_tty) = (&project.session, args.process.no_tty);
    let (service, command, process) = split(args.process);
    let id = project.service(&service)?.target(args.index)?;
    project.check_origin().await?;
    session.client.begin_change().await?;
    let api = session.options.clone();
    exec::run(
        session,
        &ExecArgs { id, command, container: None, tty: args.tty, no_tty, process, api },
    )
    .await
}

pub async fn run(files: &Files, api: &ApiOptions, args: ComposeRunArgs) -> anyhow::Result<Exit> {
    let (service, command, process) = split(args.process);
    let entrypoint = args.entrypoint.map(|line| {
        shlex::split(&line)
            .context(CommandError::Usage("--entrypoint: a quote is not closed".into()))
    });
    let entrypoint = entrypoint.transpose()?;
    let words = Vec::from_iter(entrypoint.iter().flatten().chain(&command).cloned());
    let session = Session::new(api).await?.with_consent(Consent::new(&args.risks, false));
    let project = &Deployed::read(files, session).await?;
    let app = &project.service(&service)?.app.id;
    let line = String::from_iter(words.iter().map(|word| format!(" {}", shell_word(word))));
    let no_input = |exec: &str| {
        let exec = project.command(&format!("{exec} {service}{line}"));
        format!("a command of `run` gets no input; {exec} passes it to a running instance")
    };
    let is_prompt =
        |program: &String| PROMPTS.iter().any(|it| program.rsplit('/').next() == Some(it));
    ensure!(!matches!(&words[..], [program] if is_prompt(program)), no_input("exec"));
    let mut input = Box::pin(has_input()).fuse();
    let unread = format!("{}. To run it without, add </dev/null", no_input("exec -T"));
    ensure!(tokio::time::timeout(INPUT_DELAY, &mut input).await != Ok(true), unread);
    project.check_origin().await?;

    // The first word replaces the entry point, and the image's command does not follow it.
    let mut arguments = words;
    let entrypoint =
        entrypoint.map(|own| if own.is_empty() { String::new() } else { arguments.remove(0) });
    let own_command = arguments.is_empty() && entrypoint.is_none();
    let options = files.options_for(std::slice::from_ref(&service), false);
    if let Ok((local, _)) = files.read_with_remarks(&options) {
        if !own_command && entrypoint.is_none() {
            arguments.splice(..0, local.entrypoint_arguments(&service));
        }
        check_deployed(project, &service, &local, &options).await?;
    }
    let request = CommandRequest {
        own_command,
        args: arguments,
        volumes: true,
        guards_volumes: true,
        variables: process.variables.into_iter().collect(),
        user: process.user,
        workdir: process.workdir,
        entrypoint,
        ..CommandRequest::default()
    };
    note(&format!("the command runs in the deployed version of {service}, and gets no input"));
    let exit = start(&project.session, app, &request, !args.detach).await?;
    if input.now_or_never() == Some(true) {
        bail!("the command has run without its input. {unread}");
    }
    Ok(exit)
}

/// Under Compose, the command would get the image of the file or of the last `build`, and the variables of `--env-file`.
async fn check_deployed(
    project: &Deployed,
    name: &str,
    local: &Project,
    options: &ComposeOptions,
) -> anyhow::Result<()> {
    let (app, session) = (&project.service(name)?.app, &project.session);
    let translation = translate(local, &surroundings(options), &Remarks::default());
    let Some(own) = translation.apps.iter().find(|it| it.service == name) else { return Ok(()) };
    let version = app.version.as_deref().unwrap_or_default();
    let mut difference = None;
    if !options.env_file.is_empty() {
        let deployed = history::definition(&session.client, &app.id, version).await?;
        let mut variables = own.definition["env"].as_object().into_iter().flatten();
        let other =
            variables.find(|(key, value)| value.is_string() && deployed["env"][key] != **value);
        difference =
            other.map(|(key, _)| format!("its value of {key} is not the one of --env-file"));
    }
    if let Some((image, usage)) =
        translation.images.iter().find(|(_, it)| it.apps.contains(&own.id))
    {
        let deployed = app.image.as_deref().unwrap_or_default();
        if !is_same_name(image, deployed) {
            difference = Some(format!("it does not have the image {image}, which the file names"));
        } else if usage.build.is_some()
            && has_later_build(session, image, deployed, version).await?
        {
            difference = Some(format!("this machine has a later build of {image}"));
        }
    }
    let Some(difference) = difference else { return Ok(()) };
    let (up, of_app) =
        (project.command(&format!("up -d {name}")), session.command(&format!("run {}", app.id)));
    bail!(
        "`run` uses the deployed version of {name}, but {difference}; nothing was run. {up} deploys it, after the migrations in `depends_on`. For the deployed version, use `exec` or {of_app}"
    )
}

/// The cluster adds a digest to the names of images, and its own registry to those that it stores.
fn is_same_name(in_file: &str, deployed: &str) -> bool {
    match in_file.split_once('@') {
        Some((_, digest)) => deployed.ends_with(digest),
        None => Tag::parse(in_file) == deployed.split('@').next().and_then(Tag::parse),
    }
}

async fn has_later_build(
    session: &Session,
    name: &str,
    deployed: &str,
    version: &str,
) -> anyhow::Result<bool> {
    // This machine may have no engine.
    let Some(local) = engine::find(name).await.ok().flatten() else { return Ok(false) };
    let times = local.built_at().zip(version.parse::<jiff::Timestamp>().ok());
    if times.is_none_or(|(built, deployed)| built <= deployed) {
        return Ok(false);
    }
    let id = local.id.trim_start_matches("sha256:");
    let stored = session.client.ask(ListImages.call()).await?.images;
    let mut running = stored.iter().filter(|it| deployed.ends_with(&it.digest));
    Ok(!running.any(|it| it.ids.iter().any(|stored| stored.ends_with(id))))
}

/// Ends when a file or a pipe has its first byte, or its end.
async fn has_input() -> bool {
    !std::io::stdin().is_terminal() && tokio::io::stdin().read_u8().await.is_ok()
}

/// The service, the command, and its options.
fn split(args: ProcessArgs) -> (String, Vec<String>, ProcessOptions) {
    let mut words = args.words.into_iter().peekable();
    let service = words.next().unwrap_or_default();
    words.next_if(|word| word == "--");
    let variable = |text: String| match text.split_once('=') {
        Some((name, value)) => Some((name.to_owned(), value.to_owned())),
        None => std::env::var(&text).ok().map(|value| (text, value)),
    };
    let variables = args.env.into_iter().filter_map(variable).collect();
    (service, words.collect(), ProcessOptions { user: args.user, variables, workdir: args.workdir })
}
