//! Reads the operator's calls that change the policy.

use crate::core::{DrainConfig, PolicyChange, Quota};
use mesoform_mesos::{Resource, Resources, Scalar};
use mesoform_mesosapi::{OperatorCall, Rejection};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Deserialize)]
struct WeightInfo {
    role: String,
    weight: f64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct QuotaConfig {
    role: String,
    guarantees: BTreeMap<String, Scalar>,
    limits: BTreeMap<String, Scalar>,
}

#[derive(Deserialize)]
struct QuotaRequest {
    role: String,
    guarantee: Vec<Resource>,
    #[serde(default)]
    force: bool,
}

/// `google.protobuf.Duration`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "an object with 'seconds'")]
struct GracePeriod {
    seconds: u32,
    nanos: u32,
}

/// `None` for other calls.
pub fn read(call: &OperatorCall) -> Result<Option<PolicyChange>, Rejection> {
    Ok(Some(match call.kind.as_str() {
        "UPDATE_WEIGHTS" => {
            let weights: Vec<WeightInfo> = call.argument_or_default("weight_infos")?;
            PolicyChange::Weights(weights.into_iter().map(|it| (it.role, it.weight)).collect())
        }
        "UPDATE_QUOTA" => {
            let mut quotas = Vec::new();
            for config in call.argument_or_default::<Vec<QuotaConfig>>("quota_configs")? {
                quotas.push((
                    config.role,
                    Quota {
                        guarantees: amounts(config.guarantees)?,
                        limits: amounts(config.limits)?,
                    },
                ));
            }
            PolicyChange::UpdateQuotas { quotas, force: call.argument_or_default("force")? }
        }
        "SET_QUOTA" => {
            let QuotaRequest { role, guarantee, force } = call.argument("quota_request")?;
            let scalars: BTreeMap<_, _> =
                guarantee.iter().filter_map(|it| Some((it.name.clone(), it.scalar?))).collect();
            if scalars.len() != guarantee.len().max(1)
                || Resources::read(&guarantee).is_ok_and(|it| it.has_reservations())
            {
                return Err(Rejection::bad_request(
                    "'guarantee' must list unreserved scalar resources, each once",
                ));
            }
            // In this older call, the guarantee is also the limit.
            let limits = amounts(scalars)?;
            PolicyChange::AddQuota {
                role,
                quota: Quota { guarantees: limits.clone(), limits },
                force,
            }
        }
        "REMOVE_QUOTA" => PolicyChange::RemoveQuota(call.argument("role")?),
        "UPDATE_MAINTENANCE_SCHEDULE" => PolicyChange::Schedule(call.argument("schedule")?),
        "START_MAINTENANCE" => PolicyChange::MachinesDown(call.argument_or_default("machines")?),
        "STOP_MAINTENANCE" => PolicyChange::MachinesUp(call.argument_or_default("machines")?),
        "DRAIN_AGENT" => {
            let grace: Option<GracePeriod> = call.argument("max_grace_period")?;
            let max_grace_period =
                grace.map(|it| Duration::new(it.seconds.into(), it.nanos).into());
            let config =
                DrainConfig { max_grace_period, mark_gone: call.argument_or_default("mark_gone")? };
            PolicyChange::Deactivate(call.argument("agent_id")?, Some(config))
        }
        "DEACTIVATE_AGENT" => PolicyChange::Deactivate(call.argument("agent_id")?, None),
        "REACTIVATE_AGENT" => PolicyChange::Reactivate(call.argument("agent_id")?),
        "MARK_AGENT_GONE" => PolicyChange::MarkGone(call.argument("agent_id")?),
        _ => return Ok(None),
    }))
}

fn amounts(scalars: BTreeMap<String, Scalar>) -> Result<BTreeMap<String, u64>, Rejection> {
    let amounts = scalars.into_iter().map(|(name, scalar)| {
        let read = Resources::read([&Resource::scalar(&name, scalar.value)]);
        let milli = read
            .map_err(|error| Rejection::bad_request(format!("Invalid quota: {error}")))?
            .milli(&name);
        Ok((name, milli))
    });
    amounts.collect()
}
