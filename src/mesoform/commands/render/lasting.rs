//! `mesoform render --lasting`.

use super::document_output::DocumentOutput;
use super::format::{Format, Rendered};
use crate::cli::{InventoryOptions, OutputOptions, RenderArgs};
use crate::commands::api::{ApiClient, ErrorResponse};
use crate::commands::spec::SpecBuilder;
use crate::exit::Exit;
use anyhow::{Context as _, bail, ensure};
use mesoform_api::Route as _;
use mesoform_api::routes::EnsureJoinToken;
use mesoform_api::tokens::{JOIN_TOKEN, JoinTokenRequest};
use mesoform_cluster::{OperatorDir, RunEvent, RunObserver, Service};
use mesoform_identity::Root;
use mesoform_render::LastingDocument;

pub async fn run(
    args: &RenderArgs,
    builder: SpecBuilder,
    observer: &dyn RunObserver,
) -> anyhow::Result<Exit> {
    let (inventory, extra_vars) = (args.inventory.clone(), args.variables()?);
    let hosts = InventoryOptions {
        inventory,
        extra_vars,
        limit: None,
        forks: 1,
        login: Default::default(),
    };
    let spec = builder.with_joining_placeholders().resolve(&[], observer)?;
    let up = format!("`mesoform up{}`", hosts.for_messages());
    let agent = spec.unlisted_agents.templates.first().with_context(|| {
        format!("--lasting needs the addresses that agents join from; set mesoform_join_from=10.0.1.0/24 or the like in [all:vars], and run {up}")
    })?;
    ensure!(
        OperatorDir::exists(&spec.state_dir),
        "agents join a running cluster, and {} is missing; first run {up}, or `mesoform adopt`",
        spec.state_dir.display()
    );
    let roots = Root::all(OperatorDir::read(&spec.state_dir, &spec.name)?.certificate_pem());
    let [root] = &roots[..] else {
        bail!("the cluster's CA is being replaced; first finish `mesoform rotate`")
    };

    let client = ApiClient::new(&hosts.api(OutputOptions::DEFAULT)).await?;
    let request = JoinTokenRequest { ca: root.fingerprint.clone(), token: None };
    let token = match client.ask(EnsureJoinToken.call().body(&request)).await {
        Err(error) if error.downcast_ref::<ErrorResponse>().is_some_and(|it| it.status == 404) => {
            bail!("the cluster has an older version of mesoform; first run {up}")
        }
        answer => answer?.token,
    };
    let port = spec.options.ports.master_enrolment;
    let masters = spec.hosts_with(Service::Master).map(|host| host.at(port)).collect();
    let document = LastingDocument { ca_pem: &root.pem, token: &token, masters };
    let extra = agent.extra_cloud_config.as_ref();
    let text =
        if args.format.ignition { document.ignition()? } else { document.cloud_config(extra) };
    ensure!(
        text.len() <= args.limit(),
        "the document has {} bytes, more than the limit of {}; shorten mesoform_extra_cloud_config, or use --target",
        text.len(),
        args.limit()
    );
    DocumentOutput::of(args, Format::of(args), 1, true).write("agents", Rendered::Text(text))?;
    // This token does not expire, so the folder is protected even before it becomes a checkout.
    if let (Some(folder), Some(extension)) = (&args.dir, Format::of(args).extension()) {
        mesoform_files::hide_from_git(&folder.join(format!("agents.{extension}")))
            .with_context(|| format!("cannot write {}/.gitignore", folder.display()))?;
    }

    let mut notices = vec![format!(
        "the document admits agents from mesoform_join_from until `mesoform token revoke {JOIN_TOKEN}` or `mesoform rotate`; keep it secret"
    )];
    if args.format.ignition && extra.is_some() {
        notices.push(super::EXTRA_IS_LEFT_OUT.to_owned());
    }
    notices.into_iter().for_each(|message| observer.on_event(RunEvent::Notice { message }));
    Ok(Exit::Success)
}
