mod from_host;

use super::run::{OperatorDirUse, RunSettings, until_interrupted};
use super::spec::Scope;
use crate::cli::{AdoptArgs, OutputFormat};
use crate::exit::Exit;
use crate::render;
use mesoform_cluster::{AdoptResult, Auth, adopt};
use serde_json::json;
use std::path::Path;

/// `mesoform adopt`: gets credentials for a running cluster from one of its masters.
pub async fn run(args: AdoptArgs) -> anyhow::Result<Exit> {
    let observer = render::observer(args.output);
    let mut source = match &args.host {
        Some(host) => Some(from_host::Source::read(host, &args.hosts, &observer).await?),
        None => None,
    };
    let mut scope = match &source {
        Some(source) => source.masters(&args.hosts)?,
        None => Scope::of(&args.hosts, &*observer).await?,
    };
    let machines = scope.machines.take();
    let (cluster, dir) = (scope.spec.name.clone(), scope.spec.state_dir.clone());
    let uses_passwords = scope.spec.options.auth == Auth::Basic;
    let settings = RunSettings::new(OperatorDirUse::Adopt);
    let mut run = scope.run(&args.hosts, observer.clone(), settings)?;
    let adopted =
        until_interrupted(&mut run, async |run| adopt(run, args.new_password).await).await?;
    let written = source.as_mut().map(|source| source.write(run.applied.take())).transpose()?;
    // Dropping the observer ends the live progress display.
    drop(run);
    drop(observer);
    if let Some(machines) = machines {
        // The hosts are machines at a cloud provider. Store their cluster id in the operator's
        // folder, so that later commands recognise the machines by that id.
        machines.fleet.adopt(&machines.found, &adopted.host)?;
    }
    match args.output.output {
        OutputFormat::Json => render::json_line(&json!({
            "event": "summary", "inventory": written, "cluster": cluster, "host": adopted.host,
            "state_dir": dir.display().to_string(),
            "has_ca_key": adopted.has_key, "has_password": adopted.has_password,
            "replaced": adopted.replaced.as_ref().map(|dir| dir.display().to_string()),
        })),
        OutputFormat::Text => {
            render::print_result(&summary_text(
                &cluster,
                &dir,
                &adopted,
                args.new_password,
                uses_passwords,
            ))?;
            written.iter().try_for_each(|it| render::print_result(&it.text()))?;
        }
    }
    Ok(Exit::Success)
}

fn summary_text(
    cluster: &str,
    dir: &Path,
    adopted: &AdoptResult,
    new_password: bool,
    uses_passwords: bool,
) -> String {
    let dir = dir.display();
    let mut text = format!(
        "{dir} contains credentials for the cluster {cluster:?}, from the master on {}\n",
        adopted.host
    );
    if let Some(replaced) = &adopted.replaced {
        let replaced = replaced.display();
        text += &format!("  the previous files, which belong to another CA, are in {replaced}\n");
    }
    if new_password {
        text += &format!(
            "  the new password is in {dir}/admin.yml; `mesoform up` installs it on the hosts\n"
        );
    } else if uses_passwords && !adopted.has_password {
        text += "  the admin password cannot be read from the hosts: use the certificate (operator.crt, \
                 operator.key), copy admin.yml from another operator, or create a new one with --new-password\n";
    }
    if !adopted.has_key {
        text += "  the key of the CA (ca.key) is not on the hosts; only an operator who has it \
            can add masters and renew their CAs\n";
    }
    text
}
