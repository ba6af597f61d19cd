//! The bodies of notifications.

use crate::tracker::Alert;
use mesoform_api::monitoring::Problem;
use reqwest::Url;
use serde_json::{Value, json};

/// Discord takes 2,000 characters, and ntfy 4,096 bytes. The other services take more.
const MAX_TEXT_LENGTH: usize = 1900;

/// The body that a webhook expects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// Chats show `text`, and programs read `alerts`.
    Generic,
    Slack,
    Discord,
    Teams,
    /// Of Power Automate or Azure. It may post a card to Teams, or read the fields of [`Self::Generic`].
    Workflow,
    GoogleChat,
    Ntfy,
}

const DOMAINS: [(&str, Format); 7] = [
    ("hooks.slack.com", Format::Slack),
    ("discord.com", Format::Discord),
    ("discordapp.com", Format::Discord),
    ("api.powerplatform.com", Format::Workflow),
    ("logic.azure.com", Format::Workflow),
    ("webhook.office.com", Format::Teams),
    ("chat.googleapis.com", Format::GoogleChat),
];

impl Format {
    pub fn of(url: &Url) -> Self {
        if url.path().trim_end_matches('/').ends_with("/slack") {
            return Self::Generic;
        }
        let host = format!(".{}", url.host_str().unwrap_or_default());
        // A template of ntfy reads its values from JSON.
        let has_template =
            url.query_pairs().any(|(name, _)| matches!(&*name, "template" | "tpl" | "x-template"));
        if host.starts_with(".ntfy.") && !has_template {
            return Self::Ntfy;
        }
        let known = DOMAINS.iter().find(|(domain, _)| host.ends_with(&format!(".{domain}")));
        known.map_or(Self::Generic, |(_, format)| *format)
    }

    pub fn content_type(self) -> &'static str {
        if self == Self::Ntfy { "text/plain; charset=utf-8" } else { "application/json" }
    }

    pub fn body(self, cluster: &str, alerts: &[Alert]) -> String {
        let text = self.text(cluster, alerts);
        let body = match self {
            Self::Ntfy => return text,
            Self::Generic => json!({ "text": text, "alerts": for_alertmanager(cluster, alerts) }),
            Self::Slack | Self::GoogleChat => json!({ "text": text }),
            Self::Discord => json!({ "content": text, "allowed_mentions": { "parse": [] } }),
            Self::Teams => adaptive_card(&text),
            Self::Workflow => {
                let mut body = adaptive_card(&text);
                body["text"] = json!(Self::Generic.text(cluster, alerts));
                body["alerts"] = for_alertmanager(cluster, alerts);
                body
            }
        };
        body.to_string()
    }

    fn text(self, cluster: &str, alerts: &[Alert]) -> String {
        let mut text = String::new();
        for (index, alert) in alerts.iter().enumerate() {
            let mut line = self.escaped(&format!("[{cluster}] {}\n", sentence(alert)));
            if index > 0 && self.length(&text) + self.length(&line) > MAX_TEXT_LENGTH {
                text += &format!(
                    "and {} more; `mesoform app events --since 1h` lists them",
                    alerts.len() - index
                );
                break;
            }
            while self.length(&line) > MAX_TEXT_LENGTH {
                line.pop();
            }
            text += &line;
        }
        text.trim_end().to_owned()
    }

    fn length(self, text: &str) -> usize {
        match self {
            Self::Generic | Self::Slack => text.chars().count(),
            _ => text.len(),
        }
    }

    /// Tasks choose a part of the text, and must not mention users.
    fn escaped(self, text: &str) -> String {
        match self {
            // Slack reads `<!channel>` as a mention, and Mattermost reads `@here`.
            Self::Generic | Self::Slack => text
                .replace('&', "&amp;")
                .replace('<', "&lt;")
                .replace('>', "&gt;")
                .replace('@', "@\u{200b}"),
            // Mentions are `<users/all>` and `<at>`.
            Self::GoogleChat | Self::Teams | Self::Workflow => text.replace('<', "<\u{200b}"),
            Self::Discord | Self::Ntfy => text.to_owned(),
        }
    }
}

/// For `POST /api/v2/alerts`. The labels identify an alert.
pub fn for_alertmanager(cluster: &str, alerts: &[Alert]) -> Value {
    let entry = |Alert {
                     problem: Problem { kind, subject, cause, cure, warning, happened, .. },
                     began,
                     ended,
                     ..
                 }: &Alert| {
        let mut entry = json!({
            "labels": { "alertname": "MesoformProblem", "cluster": cluster, "kind": kind, "subject": subject },
            "annotations": { "summary": cause, "description": cure },
            "startsAt": happened.unwrap_or(*began).min(*began),
        });
        if *warning {
            entry["labels"]["severity"] = json!("warning");
        }
        if let Some(ended) = ended {
            entry["endsAt"] = json!(ended);
        }
        entry
    };
    alerts.iter().map(entry).collect()
}

fn adaptive_card(text: &str) -> Value {
    let blocks: Value = text
        .lines()
        .map(|line| json!({ "type": "TextBlock", "text": line, "wrap": true }))
        .collect();
    json!({
        "type": "message",
        "attachments": [{
            "contentType": "application/vnd.microsoft.card.adaptive",
            "contentUrl": null,
            "content": {
                "$schema": "http://adaptivecards.io/schemas/adaptive-card.json",
                "type": "AdaptiveCard",
                "version": "1.2",
                "body": blocks,
            },
        }],
    })
}

pub fn sentence(alert: &Alert) -> String {
    let Problem { cause, cure, warning, .. } = &alert.problem;
    if let Some(ended) = alert.ended {
        let minutes = (alert.began.seconds_until(ended) / 60.0).ceil();
        return format!("Resolved after {minutes} min: {cause}");
    }
    let title = if *warning { "Warning" } else { "Problem" };
    let again = if alert.relapses > 0 { " again" } else { "" };
    format!("{title}{again}: {cause}. Cure: {cure}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_api::Timestamp;
    use mesoform_api::monitoring::Kind;

    #[test]
    fn the_output_of_tasks_mentions_nobody_and_a_long_list_is_cut() {
        let problem = Problem::new(Kind::App, "/web", "<!channel> @here\n& more", "wait");
        let alert = Alert { number: 1, ..Alert::new(problem, Timestamp::default()) };
        let body: Value = Format::Generic.body("shop", &vec![alert; 100]).parse().unwrap();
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

    fn begun(problem: Problem) -> Alert {
        Alert { number: 1, ..Alert::new(problem, Timestamp::default()) }
    }

    #[test]
    fn the_url_selects_the_body() {
        let alerts = [begun(Problem::new(Kind::App, "/web", "down", "wait"))];
        let body = |url: &str| Format::of(&url.parse().unwrap()).body("shop", &alerts);
        let parsed = |url: &str| body(url).parse::<Value>().unwrap();
        let text = "[shop] Problem: down. Cure: wait";
        assert_eq!(body("https://ntfy.sh/a"), text);
        assert_eq!(parsed("https://hooks.slack.com/services/a"), json!({ "text": text }));
        assert_eq!(parsed("https://chat.googleapis.com/v1/spaces/a"), json!({ "text": text }));
        assert_eq!(
            parsed("https://discord.com/api/webhooks/1/a"),
            json!({ "content": text, "allowed_mentions": { "parse": [] } })
        );
        let teams = parsed("https://a.environment.api.powerplatform.com/a");
        assert_eq!(teams["attachments"][0]["content"]["body"][0]["text"], text);
        for field in ["text", "alerts"] {
            assert_eq!(teams[field], parsed("https://example.org/a")[field]);
        }
        for url in [
            "https://discord.com/api/webhooks/1/a/slack",
            "https://ntfy.sh/a?tpl=1",
            "https://discord.com.example/a",
        ] {
            assert_eq!(body(url), Format::Generic.body("shop", &alerts));
        }
    }

    #[test]
    fn wide_characters_stay_within_the_limit_of_ntfy() {
        let long = "\u{1f525}".repeat(500);
        let alerts = vec![begun(Problem::new(Kind::App, "/web", &long, &long)); 100];
        assert!(Format::Ntfy.body("shop", &alerts).len() < 4096);
    }

    #[test]
    fn only_warnings_have_a_severity() {
        let problem = Problem::new(Kind::DiskSpace, "h1", "almost full", "delete files");
        let alerts = [problem.clone().into_warning(), problem].map(begun);
        assert_eq!(sentence(&alerts[0]), "Warning: almost full. Cure: delete files");
        let body = for_alertmanager("shop", &alerts);
        assert_eq!(body[0]["labels"]["severity"], "warning");
        assert_eq!(body[1]["labels"].get("severity"), None);
    }
}
