//! `mesoform rotate`: replaces the CA, all certificates, the key of the secrets and the password, and revokes tokens.
//! `docs/design/certificates.md` has the reasons for its order.

use super::api::ApiClient;
use super::confirm::{Confirmation, confirm};
use super::find_cluster::{announce_change_of, note};
use super::joined_agents;
use super::risks::Consent;
use super::run::{OperatorDirUse, RunSettings, finish};
use super::session::print_warning;
use super::spec::Scope;
use super::warnings;
use crate::cli::{ApiOptions, RotateArgs};
use crate::commands::ctrl_c::ctrl_c;
use crate::exit::{CommandError, Exit};
use crate::render::{self, one_line};
use anyhow::{Context as _, ensure};
use mesoform_api::Route as _;
use mesoform_api::backups::BACKUP_SECRET;
use mesoform_api::risks::{OpenRisks, Risk, RiskKind};
use mesoform_api::routes::{
    Drain, ForgetHost, ForgetJoinedAgent, ListSecrets, ListTokens, RevokeToken, Undrain,
};
use mesoform_api::tokens::{Access, JOIN_TOKEN, TokenInfo};
use mesoform_cluster::HealthProblem;
use mesoform_cluster::{ClusterSpec, OperatorDir, Rotation, RotationStage, RunSummary, up};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const REMOVE_SSH_KEY: &str = "First remove the lost SSH key from authorized_keys on all hosts and at your provider, and end its sessions. With root on a host, its owner could get the new keys, too.";
const UNFINISHED: &str =
    "the old keys may still work until you run `mesoform rotate` again, which continues";
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const STATUS_TIMEOUT: Duration = Duration::from_secs(10);

pub async fn run(args: RotateArgs) -> anyhow::Result<Exit> {
    ensure!(
        args.hosts.limit.is_none(),
        CommandError::Usage(
            "--limit: all hosts need the new keys; --without names those that are off".into()
        )
    );
    let mut scope =
        joined_agents::scope(&args.hosts, &*render::plain_observer(args.output)).await?;
    let mut joined = joined_addresses(&args, &scope.spec).await;
    // A thief of the lasting token could answer the login, and would then get the new keys.
    let expelled =
        Vec::from_iter(args.without.iter().filter(|host| joined.remove(*host).is_some()));
    scope.spec.hosts.retain(|host| !expelled.contains(&&host.name));
    let (spec, dir) = (&scope.spec, &scope.spec.state_dir);
    announce_change_of(spec);
    ensure!(
        OperatorDir::exists(dir),
        "{} is missing; first run `mesoform adopt{}`",
        dir.display(),
        args.hosts.for_messages()
    );
    // Runs lock the cluster's own folder.
    let _lock = mesoform_identity::lock_folder(mesoform_files::folder_of(dir))?;
    let steps = Steps { args: &args, scope: &scope, consent: Consent::new(&args.risks, args.yes) };
    let (mut rotation, mut revoked) = match Rotation::unfinished(dir)? {
        Some(rotation) => {
            describe_joined(&joined).iter().for_each(|line| note(line));
            (rotation, Vec::new())
        }
        None => steps.begin(&joined).await?,
    };
    for host in &expelled {
        let client = steps.client().await?;
        client.ask(ForgetJoinedAgent.at(&[host])).await.context(UNFINISHED)?;
        // It gets no further tasks, and its loss sends no alert. This fails if the agent is gone already.
        let _ = client.ask(Drain.at(&[host])).await;
    }
    let (summary, revoked_last) = tokio::select! {
        biased;
        _ = ctrl_c() => return Err(CommandError::Interrupted(format!("interrupted; {UNFINISHED}")).into()),
        result = steps.complete(&mut rotation) => result.context(UNFINISHED)?,
    };
    revoked.extend(revoked_last);
    for host in &expelled {
        let client = steps.client().await.context(UNFINISHED)?;
        if client.ask(ForgetHost.at(&[host])).await.is_ok() {
            let _ = client.ask(Undrain.at(&[host])).await;
        }
    }
    let old_keys = rotation.finish()?;
    let remaining = remaining(spec, &summary, &args.hosts.for_messages());
    let mut text = format!(
        "the cluster {:?} has a new CA, new certificates and a new password; earlier join tokens are void\n",
        spec.name
    );
    text += &format!(
        "  revoked tokens  {}\n  old keys        {}; earlier backups need them\n\nWhat remains to do:\n",
        list(&revoked),
        old_keys.display()
    );
    text.extend(remaining.iter().map(|step| format!("  - {step}\n")));
    text.extend(warnings::of(spec).iter().map(|warning| format!("{warning}\n")));
    let object = json!({
        "event": "summary", "cluster": spec.name, "revoked_tokens": revoked, "old_keys": old_keys.display().to_string(),
        "unreachable": summary.unreachable, "remaining": remaining,
    });
    finish(args.output, &summary, &object, &text)
}

/// The agents that have joined with the lasting token. Those that do not answer get the new keys from a later `up`.
async fn joined_addresses(args: &RotateArgs, spec: &ClusterSpec) -> BTreeMap<String, String> {
    let reached = spec.hosts.iter().filter(|host| host.has_joined);
    let mut all = BTreeMap::from_iter(reached.map(|it| (it.name.clone(), it.address.clone())));
    if !spec.options.joining.networks.is_empty() {
        let listed = joined_agents::ask_masters(&args.hosts).await.into_iter().flatten();
        let absent = listed.filter(|agent| spec.host(&agent.host).is_none());
        all.extend(absent.map(|agent| (agent.host, agent.address.to_string())));
    }
    all
}

fn describe_joined(joined: &BTreeMap<String, String>) -> Option<String> {
    let all = Vec::from_iter(joined.iter().map(|(host, address)| format!("{host} ({address})")));
    (!all.is_empty()).then(|| {
        format!(
            "These agents have joined with the token {JOIN_TOKEN}, and get new keys unless --without names them: {}.",
            one_line(&all.join(", "))
        )
    })
}

struct Steps<'a> {
    args: &'a RotateArgs,
    scope: &'a Scope,
    consent: Consent,
}

impl Steps<'_> {
    /// With the keys that the operator's folder has at this moment.
    async fn client(&self) -> anyhow::Result<ApiClient> {
        ApiClient::new(&self.args.hosts.api(self.args.output)).await
    }

    async fn tokens(&self) -> anyhow::Result<(Vec<TokenInfo>, Vec<TokenInfo>)> {
        split_tokens(&self.client().await?, &self.args.keep_token).await
    }

    /// Also revokes and returns the lasting token, so that no machine joins while the rotation is stopped.
    async fn begin(
        &self,
        joined: &BTreeMap<String, String>,
    ) -> anyhow::Result<(Rotation, Vec<TokenInfo>)> {
        let (spec, (kept, revoked)) = (&self.scope.spec, self.tokens().await?);
        let mut lines = vec![
            REMOVE_SSH_KEY.to_owned(),
            "This replaces the CA, all certificates and the admin password. Apps keep running."
                .to_owned(),
            format!(
                "Tokens to revoke: {}. To keep (--keep-token): {}.",
                list(&revoked),
                list(&kept)
            ),
        ];
        lines.extend(describe_joined(joined));
        if self.args.yes {
            lines.iter().for_each(|line| note(line));
        } else {
            let question = "Enter yes if the SSH key is removed".to_owned();
            ensure!(
                confirm(Confirmation { lines, question, answer: "yes".to_owned() }).await,
                "not confirmed; nothing was changed"
            );
        }
        let of_apps = revoked
            .iter()
            .filter(|it| matches!(it.access, Access::Kv | Access::Demand))
            .map(|TokenInfo { name, .. }| {
                Risk::new(
                    RiskKind::RevokeAppToken,
                    format!("this would revoke the token {name}, which a running app may need"),
                    format!("Add --keep-token {name} and replace it afterwards"),
                )
            });
        self.consent
            .decide(OpenRisks { risks: of_apps.collect(), safeguards: true }, self.args.output)
            .await?;
        let rotation = Rotation::begin(&OperatorDir::read(&spec.state_dir, &spec.name)?, kept)?;
        let lasting = Vec::from_iter(revoked.into_iter().filter(|token| token.name == JOIN_TOKEN));
        for token in &lasting {
            self.client().await?.ask(RevokeToken.at(&[&token.name])).await?;
        }
        Ok((rotation, lasting))
    }

    /// Returns the summary of the last run, and the revoked tokens.
    async fn complete(
        &self,
        rotation: &mut Rotation,
    ) -> anyhow::Result<(RunSummary, Vec<TokenInfo>)> {
        if rotation.stage == RotationStage::Trust {
            self.apply(rotation, "step 1 of 3: all services trust the new CA").await?;
            rotation.stage = RotationStage::Switch;
        }
        if rotation.stage == RotationStage::Switch {
            self.apply(rotation, "step 2 of 3: new certificates, and a new key for the secrets")
                .await?;
            self.prove_login_and_secrets().await?;
            rotation.stage = RotationStage::Revoke;
        }

        // A continued run may name further tokens.
        let (mut named, _) = self.tokens().await?;
        named.retain(|token| {
            rotation.kept_tokens.iter().all(|it| !it.name.eq_ignore_ascii_case(&token.name))
        });
        rotation.kept_tokens.extend(named);
        let summary =
            self.apply(rotation, "step 3 of 3: the new login works; revoking the old keys").await?;
        Ok((summary, revoke_tokens(rotation, &self.client().await?).await?))
    }

    async fn apply(&self, rotation: &Rotation, title: &str) -> anyhow::Result<RunSummary> {
        note(title);
        rotation.save()?;
        rotation.prepare()?;
        let (args, settings) = (
            self.args,
            RunSettings::new(OperatorDirUse::MustExist).with_timeout(self.args.timeout),
        );
        let run = self.scope.without_limit().run(
            &args.hosts,
            render::brief_observer(args.output),
            settings,
        )?;
        let mut run = run
            .with_binaries(args.binary.load().await?)
            .with_majority_loss(args.majority.allow_majority_loss);
        run.rotation_without = Some(args.without.iter().cloned().collect());
        let risks = async |open: &OpenRisks| self.consent.accepts(open, false, args.output).await;
        Ok(up(&mut run, Box::pin(async {}), Box::pin(async {}), &risks).await?)
    }

    async fn prove_login_and_secrets(&self) -> anyhow::Result<()> {
        let (client, began) = (self.client().await?, Instant::now());
        client.ask(ListTokens.call()).await.context("the new login does not work")?;
        loop {
            let secrets = client.ask(ListSecrets.call()).await?.secrets;
            let Some(old) = secrets.iter().find(|it| it.has_old_key && it.problem.is_none()) else {
                return Ok(());
            };
            ensure!(
                began.elapsed().as_secs() < self.args.timeout,
                "the secret {} still has the old key; see `mesoform logs scheduler`",
                old.name
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// The tokens that `--keep-token` names, and the others.
pub async fn split_tokens(
    client: &ApiClient,
    names: &[String],
) -> anyhow::Result<(Vec<TokenInfo>, Vec<TokenInfo>)> {
    ensure!(
        names.iter().all(|name| !name.eq_ignore_ascii_case(JOIN_TOKEN)),
        "--keep-token: {JOIN_TOKEN} ends with the cluster's CA; render the user data again afterwards"
    );
    let all = client.ask(ListTokens.call()).await?.tokens;
    let unknown = Vec::from_iter(
        names.iter().filter(|name| all.iter().all(|it| !it.name.eq_ignore_ascii_case(name))),
    );
    ensure!(
        unknown.is_empty(),
        "--keep-token: there is no token {unknown:?}; the cluster has: {}",
        list(&all)
    );
    Ok(all.into_iter().partition(|it| names.iter().any(|name| it.name.eq_ignore_ascii_case(name))))
}

async fn revoke_tokens(rotation: &Rotation, client: &ApiClient) -> anyhow::Result<Vec<TokenInfo>> {
    let mut tokens = client.ask(ListTokens.call()).await?.tokens;
    tokens.retain(|token| rotation.revokes(token));
    for token in &tokens {
        client.ask(RevokeToken.at(&[&token.name])).await?;
    }
    Ok(tokens)
}

/// A backup from before `rotation` brings its revoked tokens back.
pub async fn revoke_again(rotation: &Rotation, options: &ApiOptions) {
    match async { revoke_tokens(rotation, &ApiClient::new(options).await?).await }.await {
        Ok(tokens) if tokens.is_empty() => {}
        Ok(tokens) => {
            note(&format!("revoked again, as by `mesoform rotate`: the tokens {}", list(&tokens)))
        }
        Err(error) => print_warning(
            options.output,
            &format!(
                "the backup may have tokens that `mesoform rotate` has revoked; check `mesoform token list` ({error:#})"
            ),
        ),
    }
}

/// After a restore: the risk if the schedule of backups is older than the last rotation, so that it has the keys of that time.
pub async fn risk_of_former_schedule(client: &ApiClient) -> anyhow::Result<Option<Risk>> {
    let Some(end) = client.state_folder().and_then(Rotation::last).and_then(|it| it.ended_at)
    else {
        return Ok(None);
    };
    let all = client.ask(ListSecrets.call()).await?.secrets;
    Ok(all.iter().any(|it| it.name == BACKUP_SECRET && it.changed_at < Some(end.into())).then(
        || {
            Risk::new(
                RiskKind::FormerBackupKey,
                "the schedule of backups is from before `mesoform rotate`, so whoever has the backup.key of that time could read all new backups",
                "First run `mesoform backup schedule` with a new path and a new --backup-key",
            )
        },
    ))
}

/// For `status`: what still gives access to the owner of the old keys.
pub async fn open_problem(
    spec: &mesoform_cluster::ClusterSpec,
    api: &crate::cli::ApiOptions,
) -> Option<HealthProblem> {
    let lasting = |cause: &str, cure| {
        Some(HealthProblem { permanent: true, ..HealthProblem::new(cause, cure) })
    };
    if Rotation::is_unfinished(&spec.state_dir) {
        return lasting("the old keys and tokens may still work", "run `mesoform rotate` again");
    }
    Rotation::last(&spec.state_dir)?;
    let risk = async { risk_of_former_schedule(&ApiClient::new(api).await?).await };
    let risk = tokio::time::timeout(STATUS_TIMEOUT, risk).await.ok()?.ok()??;
    lasting(&risk.loss, "run `mesoform backup schedule` with a new path and a new --backup-key")
}

pub fn list(tokens: &[TokenInfo]) -> String {
    if tokens.is_empty() {
        "none".to_owned()
    } else {
        one_line(&Vec::from_iter(tokens.iter().map(|it| it.name.as_str())).join(", "))
    }
}

fn remaining(spec: &ClusterSpec, summary: &RunSummary, options: &str) -> Vec<String> {
    let dir = spec.state_dir.display();
    let mut steps = Vec::from_iter(
        summary
            .unreachable
            .iter()
            .map(|host| format!("{host} still accepts the old keys. When it is back, remove the SSH key there, and run `mesoform up{options}`.")),
    );
    steps.extend([
        format!("Save {dir} in a safe place. Other operators run `mesoform adopt{options}`."),
        format!("Give pipelines and other clients {dir}/ca.crt. Restart apps that read $MESOFORM_CA_FILE only at their start."),
        "Replace backup.key and the bucket's keys: run `mesoform backup schedule` with a new path and a new --backup-key.".to_owned(),
        "Change the secrets that were already read, or could be; `mesoform secret list` names all.".to_owned(),
    ]);
    if !spec.options.joining.networks.is_empty() {
        steps.push(format!(
            "Give new agents new user data: `mesoform render --cloud-config --lasting{options}`."
        ));
    }
    let files = [
        (
            "mesoform_balancer_certificates",
            spec.options.balancer.tls.as_ref().is_some_and(|it| it.bundle.is_some()),
        ),
        ("mesoform_registry_config", spec.registry_config.is_some()),
        ("mesoform_libmesos_credentials", spec.frameworks.credentials.is_some()),
        ("mesoform_quorum_key_file", spec.etcd.is_some()),
    ];
    steps.extend(
        files.iter().filter(|(_, is_used)| *is_used).map(|(name, _)| {
            format!("Replace the keys in {name}, and run `mesoform up{options}`.")
        }),
    );
    steps
}
