use super::apply;
use super::run::{finish, until_interrupted, with_run_log};
use super::spec::{Scope, SpecBuilder};
use crate::cli::PushArgs;
use crate::exit::{CommandError, Exit};
use crate::render::{self, count, seconds};
use mesoform_cluster::{OperatorDir, Run, RunObserver, RunOptions, push};
use serde_json::json;
use std::sync::Arc;

/// `mesoform push FILE -i INV`: applies a `#cloud-config` document to hosts.
pub async fn run(args: PushArgs) -> anyhow::Result<Exit> {
    let document = apply::read_document(&args.document, args.options)?;
    let observer = render::observer(args.options.output);
    let binaries = args.binary.load().await?;
    let mut run = create_run(&args, observer.clone()).await?.with_binaries(binaries);
    let summary = until_interrupted(&mut run, async |run| push(run, &document).await).await?;
    // Ends the live progress.
    drop(run);
    drop(observer);
    let object = json!({
        "event": "summary", "check": args.options.check, "changed": summary.changed,
        "hosts": summary.hosts, "unreachable": summary.unreachable, "millis": summary.millis(),
    });
    let changes = count(summary.changed, "change");
    let hosts = count(summary.hosts.saturating_sub(summary.unreachable.len()), "host");
    let text = match args.options.check {
        true => format!("{changes} would be made on {hosts}; nothing was changed\n"),
        false => format!("{changes} on {hosts} in {}\n", seconds(summary.millis())),
    };
    finish(args.options.output, &summary, &object, &text)
}

/// A run over hosts that need not belong to a cluster.
async fn create_run(args: &PushArgs, observer: Arc<dyn RunObserver>) -> anyhow::Result<Run> {
    if args.hosts.inventory.is_empty() {
        let message = "no inventory; use -i FILE, or -i 'h1,h2,' for a list of hosts (`mesoform \
            apply --cloud-config FILE` is for this machine)";
        return Err(CommandError::Usage(message.into()).into());
    }
    let Scope { spec, limit, .. } =
        SpecBuilder::load_hosts(&args.hosts.inventory, &args.hosts.extra_vars)?
            .find_machines()
            .await?
            .report_missing_machines(&*observer)
            .select_hosts(&args.hosts, &*observer)?;
    let operator_dir = OperatorDir::read(&spec.state_dir, &spec.name)?;
    let options = RunOptions {
        check: args.options.check,
        diff: args.options.diff,
        forks: args.hosts.forks.into(),
        limit,
        ..RunOptions::default()
    };
    let observer = match args.options.check {
        true => observer,
        false => with_run_log(&spec.state_dir, observer)?,
    };
    Ok(Run::new(spec, operator_dir, options, observer))
}
