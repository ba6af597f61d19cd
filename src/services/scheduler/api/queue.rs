use super::reply::{self, HandlerResult};
use super::request::{ApiRequest, app_id};
use super::role::LeaderHandle;
use crate::core::{Command, Offer, OfferMismatch, OfferStats, QueueItem, View};
use crate::model::Timestamp;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// `GET /v2/queue`: the apps with instances to launch.
pub fn list(handle: &LeaderHandle, request: &ApiRequest) -> Response {
    let (view, now) = (handle.view(), Timestamp::now());
    let with_offers = request.params("embed").any(|embed| embed == "lastUnusedOffers");
    reply::list("queue", view.queue().map(|item| item_json(&view, &item, with_offers, now)))
}

/// The Python client rejects unknown fields in an item, so the reason why the app waits is placed
/// in `processedOffersSummary`.
fn item_json(view: &View, item: &QueueItem, with_offers: bool, now: Timestamp) -> Value {
    let remaining = item.delayed_until.map_or(0.0, |until| now.seconds_until(until));
    let kind = if item.app.is_app() { "app" } else { "pod" };
    let mut rendered = json!({
        kind: item.app.to_json(),
        "count": item.count,
        "delay": { "timeLeftSeconds": remaining.ceil() as u64, "overdue": remaining <= 0.0 },
        "since": item.since,
        "processedOffersSummary": summary(&item.offers, &view.reason(item, now)),
    });
    if with_offers {
        let offers = item.offers.offers.values().map(|unused| {
            json!({
                "offer": offer_json(&unused.offer),
                "reason": [unused.mismatch.as_str()],
                "timestamp": unused.at,
            })
        });
        rendered["lastUnusedOffers"] = offers.collect();
    }
    rendered
}

fn summary(offers: &OfferStats, reason: &str) -> Value {
    let mut last_mismatches: BTreeMap<OfferMismatch, usize> = BTreeMap::new();
    offers.agents.mismatches().for_each(|kind| *last_mismatches.entry(kind).or_default() += 1);
    let mut summary = json!({
        "reason": reason,
        "processedOffersCount": offers.processed,
        "unusedOffersCount": offers.unused,
        "rejectSummaryLastOffers": offer_summary(offers.agents.mismatches().count(), &last_mismatches),
        "rejectSummaryLaunchAttempt": offer_summary(offers.processed, &offers.declined),
    });
    for (name, at) in
        [("lastUnusedOfferAt", offers.last_unused_at), ("lastUsedOfferAt", offers.last_used_at)]
    {
        if let Some(at) = at {
            summary[name] = json!(at);
        }
    }
    summary
}

/// Lists the requirements for an offer in the order in which they are checked. Each item says how
/// many offers were checked against the requirement, and how many did not meet it.
fn offer_summary(mut processed: usize, declined: &BTreeMap<OfferMismatch, usize>) -> Vec<Value> {
    let step = |reason: OfferMismatch| {
        let count = declined.get(&reason).copied().unwrap_or(0);
        let step = json!({ "reason": reason.as_str(), "declined": count, "processed": processed });
        processed = processed.saturating_sub(count);
        step
    };
    OfferMismatch::ALL.into_iter().map(step).collect()
}

fn offer_json(offer: &Offer) -> Value {
    let scalar = |name: &str, milli: i64| {
        let value = milli as f64 / 1000.0;
        json!({ "name": name, "role": "*", "scalar": value, "set": [], "ranges": [] })
    };
    let range = |(begin, end): (u64, u64)| json!({ "begin": begin, "end": end });
    let ranges: Vec<Value> = offer.ports().iter().map(range).collect();
    let attribute = |(name, text): (&String, &String)| json!({ "name": name, "text": text, "set": [], "ranges": [] });
    let attributes: Vec<Value> = offer.attributes.iter().map(attribute).collect();
    json!({
        "id": offer.id,
        "agentId": offer.agent_id,
        "hostname": offer.host,
        "resources": [
            scalar("cpus", offer.cpus()),
            scalar("mem", offer.mem()),
            scalar("disk", offer.disk()),
            { "name": "ports", "role": "*", "set": [], "ranges": ranges },
        ],
        "attributes": attributes,
    })
}

/// `DELETE /v2/queue/<app>/delay`: launches the app without waiting for the end of its back-off.
pub async fn reset_delay(
    handle: &LeaderHandle,
    request: &ApiRequest,
    app: &[&str],
) -> HandlerResult {
    handle.execute(request, Command::ResetDelay { app: app_id(app)? }).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}
