//! The bodies of notifications.

use crate::tracker::Alert;
use mesoform_api::monitoring::Problem;
use serde_json::{Value, json};

/// Discord's route for Slack's format takes 2,000 characters. Slack itself advises 4,000.
const MAX_TEXT_CHARS: usize = 1900;

/// For `POST /api/v2/alerts`. The labels identify an alert.
pub fn for_alertmanager(cluster: &str, alerts: &[Alert]) -> Value {
    let entry = |Alert {
                     problem: Problem { kind, subject, cause, cure }, began, ended, ..
                 }: &Alert| {
        let mut entry = json!({
            "labels": { "alertname": "MesoformProblem", "cluster": cluster, "kind": kind, "subject": subject },
            "annotations": { "summary": cause, "description": cure },
            "startsAt": began,
        });
        if let Some(ended) = ended {
            entry["endsAt"] = json!(ended);
        }
        entry
    };
    alerts.iter().map(entry).collect()
}

/// Chats show `text`, and programs read `alerts`.
pub fn for_webhook(cluster: &str, alerts: &[Alert]) -> Value {
    let mut text = String::new();
    for (index, alert) in alerts.iter().enumerate() {
        let line = escaped(&format!("[{cluster}] {}\n", sentence(alert)));
        if index > 0 && text.chars().count() + line.chars().count() > MAX_TEXT_CHARS {
            text += &format!(
                "and {} more; `mesoform app events --since 1h` lists them",
                alerts.len() - index
            );
            break;
        }
        text.extend(line.chars().take(MAX_TEXT_CHARS));
    }
    json!({ "text": text.trim_end(), "alerts": for_alertmanager(cluster, alerts) })
}

pub fn sentence(
    Alert { problem: Problem { cause, cure, .. }, began, ended, .. }: &Alert,
) -> String {
    match ended {
        Some(ended) => {
            format!("Resolved after {} min: {cause}", (began.seconds_until(*ended) / 60.0).ceil())
        }
        None => format!("Problem: {cause}. Cure: {cure}"),
    }
}

/// Slack reads `<!channel>` as a mention, and Mattermost and Discord read `@here`.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('@', "@\u{200b}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_api::Timestamp;

    #[test]
    fn the_output_of_tasks_mentions_nobody_and_a_long_list_is_cut() {
        let problem = Problem::new("app", "/web", "<!channel> @here\n& more", "wait");
        let alert =
            Alert { problem, began: Timestamp::default(), ended: None, number: 1, relapses: 0 };
        let body = for_webhook("shop", &vec![alert; 100]);
        let text = body["text"].as_str().unwrap();
        assert!(
            text.starts_with(
                "[shop] Problem: &lt;!channel&gt; @\u{200b}here &amp; more. Cure: wait\n"
            ),
            "{text}"
        );
        assert!(text.chars().count() <= 2000 && text.contains("and 70 more"), "{text}");
        assert_eq!(body["alerts"].as_array().unwrap().len(), 100);
    }
}
