//! `mesoform render`: writes the steps that `up` would apply to each host (the host's plan) as a
//! boot document (user data).

mod binaries;
mod document_output;
mod document_renderer;
mod folder;
mod format;
mod join_tokens;
mod lasting;
mod new_hosts;
mod omitted_parts;

use super::find_cluster::{self, FoundCluster};
use super::spec::SpecBuilder;
use super::spec::load::NO_INVENTORY;
use crate::cli::{OutputOptions, RenderArgs};
use crate::exit::{CommandError, Exit};
use crate::render;
use anyhow::{Context as _, bail};
use document_output::DocumentOutput;
use document_renderer::DocumentRenderer;
use format::Format;
use join_tokens::JoinTokens;
use mesoform_cluster::{
    Auth, ClusterSpec, HostSpec, LocalCluster, OperatorDir, PlanBuilder, RunEvent, RunObserver,
};
use mesoform_render::{Compressor, Dialect, MissingParts, render_in_parallel};
use new_hosts::NewHosts;
use omitted_parts::OmittedParts;
use std::path::PathBuf;

const EXTRA_IS_LEFT_OUT: &str =
    "mesoform_extra_cloud_config is not included, since it is for cloud-init only";
const DIFFERS_AT_EACH_RUN: &str = "each `render` gives other tokens, so Terraform would replace the machines unless they have \
    `ignore_changes = [user_data]`; it is better to let Terraform create plain machines for `mesoform up`, or to give \
    agents the user data of `render --lasting` (docs/provision/terraform.md)";

/// `mesoform render --cloud-config|--ignition|--coreos|--units|--plan -i INV`.
pub async fn run(mut args: RenderArgs) -> anyhow::Result<Exit> {
    let local_data_dir = find_cluster(&mut args)?;
    // Notices go to standard error, since standard output has the documents.
    let observer = render::observer(OutputOptions::DEFAULT);
    let named_binaries = args.binary.load().await?;
    let builder = SpecBuilder::load(&args.inventory, &args.variables()?, &*observer)?;
    let builder = builder.find_machines().await?.report_missing_machines(&*observer);
    if args.lasting {
        return lasting::run(&args, builder, &*observer).await;
    }
    let new_hosts = NewHosts::of(&args);
    let added = new_hosts.map(|hosts| hosts.for_inventory(&builder.inventory)).transpose()?;
    let mut spec = builder.resolve(&added.unwrap_or_default(), &*observer)?;
    drop(builder);
    if let Some(data_dir) = local_data_dir {
        LocalCluster::use_its_credentials(&mut spec, &data_dir);
    }
    let hosts = match new_hosts {
        Some(new_hosts) => new_hosts.host(&spec).into_iter().collect(),
        None => select_hosts(&spec, args.host.as_deref())?,
    };
    let format = Format::of(&args);
    let binaries = binaries::find(&spec, &hosts, &named_binaries, format, &*observer).await?;
    let operator_dir = operator_dir(&spec, &*observer)?;
    let templates = spec.templates()?;
    let etcd = spec.etcd.as_ref().map(|etcd| etcd.read_files()).transpose()?.flatten();
    let credential_line = operator_dir.credential.line();
    let fingerprint = operator_dir.fingerprint();
    let builder = PlanBuilder {
        spec: &spec,
        templates: &templates,
        ca_pem: operator_dir.certificate_pem(),
        ca_fingerprint: &fingerprint,
        credentials: (spec.options.auth == Auth::Basic).then_some(credential_line.as_str()),
        etcd: etcd.as_ref(),
        secrets_key: operator_dir.secrets_key(),
    };
    let tokens = JoinTokens::of(&args, format, &spec, &operator_dir)?;
    if new_hosts.is_some() && tokens.is_none() {
        bail!(
            "unknown machines have to join with a token: set mesoform_artifact_url and \
             mesoform_join_url, and use cloud-config, Ignition or units"
        );
    }
    let mut output = DocumentOutput::of(&args, format, hosts.len(), tokens.is_some());
    let (mut missing, mut omitted) = (MissingParts::default(), OmittedParts::default());
    let renderer = DocumentRenderer {
        format,
        plans: &builder,
        binaries: &binaries,
        join_tokens: tokens.as_ref(),
        needs_token: new_hosts.is_some(),
    };
    let render = |host: &&HostSpec, compressor: &Compressor| {
        (host.name.clone(), renderer.render(host, compressor))
    };
    render_in_parallel(&hosts, render, |(name, document)| {
        let document = document?;
        missing += document.missing;
        omitted.add(&name, document.omitted);
        output.write(new_hosts.map_or(&name, |new_hosts| new_hosts.name()), document.rendered)
    })?;
    output.finish()?;
    if args.dir.is_none() && hosts.len() > 1 && matches!(format, Format::Document(..)) {
        let message = "this output has the documents of several hosts, so it is no user data; \
            `--host NAME` prints one, and `-o FOLDER` writes a file for each";
        observer.on_event(RunEvent::Notice { message: message.to_owned() });
    }
    report_missing(format, missing, &*observer);
    omitted
        .warnings()
        .into_iter()
        .for_each(|message| observer.on_event(RunEvent::Notice { message }));
    if let Some(tokens) = tokens.as_ref().filter(|_| omitted.tokens() < hosts.len()) {
        observer.on_event(RunEvent::Notice { message: tokens.description() });
        observer.on_event(RunEvent::Notice { message: DIFFERS_AT_EACH_RUN.to_owned() });
    }
    let has_extra_cloud_config = spec.hosts.iter().any(|host| host.extra_cloud_config.is_some());
    if has_extra_cloud_config
        && matches!(
            format,
            Format::Units | Format::Document(Dialect::Coreos | Dialect::Ignition, _)
        )
    {
        observer.on_event(RunEvent::Notice { message: EXTRA_IS_LEFT_OUT.to_owned() });
    }
    let has_engine = hosts.iter().any(|host| host.engine.is_some());
    if has_engine && matches!(format, Format::Document(Dialect::Coreos | Dialect::Ignition, _)) {
        let message = "mesoform_docker: the document enables the container engine of the image, \
            since such images install no packages; if there is none, `mesoform up` installs one";
        observer.on_event(RunEvent::Notice { message: message.to_owned() });
    }
    if matches!(format, Format::Document(Dialect::Coreos | Dialect::Ignition, _)) {
        let message = "Flatcar and Fedora CoreOS reboot after their updates, without a drain, and \
            possibly several masters at once; give each host its own reboot window \
            (/etc/flatcar/update.conf or /etc/zincati/config.d)";
        observer.on_event(RunEvent::Notice { message: message.to_owned() });
    }
    Ok(Exit::Success)
}

/// Sets the inventory if there is no `-i`. Returns the data folder if it takes that of the cluster
/// on this machine.
fn find_cluster(args: &mut RenderArgs) -> anyhow::Result<Option<PathBuf>> {
    match find_cluster::find(&mut args.inventory)? {
        FoundCluster::Inventory => Ok(None),
        FoundCluster::Local(data_dir) => {
            args.inventory = vec![LocalCluster::INVENTORY.to_owned()];
            Ok(Some(data_dir))
        }
        FoundCluster::None => Err(CommandError::Usage(format!(
            "{NO_INVENTORY}. To start, save these two lines as hosts.ini, and list the hosts for \
             apps under [agents]:\n\n[masters]\nnode1 ansible_host=192.0.2.11"
        ))
        .into()),
    }
}

fn select_hosts<'s>(
    spec: &'s ClusterSpec,
    name: Option<&str>,
) -> anyhow::Result<Vec<&'s HostSpec>> {
    let Some(name) = name else { return Ok(spec.hosts.iter().collect()) };
    let host = spec.host(name).with_context(|| {
        format!("the cluster has no host {name:?}; `mesoform inventory --graph` lists all hosts")
    })?;
    Ok(vec![host])
}

/// Opens the folder with the cluster's CA and password. Like `up`, creates the folder if needed,
/// since documents contain the CA certificate.
fn operator_dir(spec: &ClusterSpec, observer: &dyn RunObserver) -> anyhow::Result<OperatorDir> {
    let dir = &spec.state_dir;
    let is_new = !OperatorDir::exists(dir);
    let operator_dir = OperatorDir::open_or_create(dir, &spec.name)?;
    if is_new {
        let dir = dir.display();
        let message =
            format!("{dir}: created the CA and the password of the cluster {:?}", spec.name);
        observer.on_event(RunEvent::Notice { message });
    }
    Ok(operator_dir)
}

/// Reports parts that the documents lack.
fn report_missing(format: Format, missing: MissingParts, observer: &dyn RunObserver) {
    if format == Format::Plan || missing.is_empty() {
        return;
    }
    let mut message = format!(
        "not included: {missing}; `mesoform up` installs this on the hosts (all processes on a \
         host can read its user data)"
    );
    if missing.binaries > 0 {
        message.push_str("; with mesoform_artifact_url, hosts download the binary themselves");
    } else if missing.certificates > 0 && !matches!(format, Format::Document(Dialect::Coreos, _)) {
        message.push_str("; with mesoform_join_url, hosts join by themselves");
    }
    observer.on_event(RunEvent::Notice { message });
}
