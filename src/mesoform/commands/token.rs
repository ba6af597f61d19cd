use super::api::ApiClient;
use crate::cli::{OutputFormat, TokenAccess, TokenAction};
use crate::exit::Exit;
use crate::render::{self, Table, one_line};
use jiff::Timestamp;
use mesoform_api::Route as _;
use mesoform_api::routes::{CreateToken, ListTokens, RevokeToken};
use mesoform_api::tokens::{Access, JOIN_TOKEN, NewToken, TokenInfo};
use serde_json::json;

/// `mesoform token`.
#[allow(clippy::print_stderr, reason = "the command line renders")]
pub async fn run(action: TokenAction) -> anyhow::Result<Exit> {
    let client = ApiClient::new(action.api()).await?;
    let wants_json = action.api().output.output == OutputFormat::Json;
    let (objects, text) = match action {
        TokenAction::Create { name, access, prefix, expires, .. } => {
            let access = match access {
                TokenAccess::Read => Access::Read,
                TokenAccess::Full => Access::Full,
                TokenAccess::Kv => Access::Kv,
                TokenAccess::Demand => Access::Demand,
            };
            let request = NewToken { name, access, prefix, expires };
            let created = client.ask(CreateToken.call().body(&request)).await?;
            if !wants_json {
                // Standard output has only the token, so that it can be redirected to a file.
                eprintln!("{}", describe_new(&created.info));
            }
            (vec![json!(created)], format!("{}\n", one_line(created.token.expose())))
        }
        TokenAction::List { .. } => {
            let tokens = client.ask(ListTokens.call()).await?.tokens;
            let text = match tokens.is_empty() {
                true => format!(
                    "there are no tokens; `mesoform token create NAME{}` creates one\n",
                    client.options()
                ),
                false => table(&tokens, Timestamp::now()).text(render::width()),
            };
            (tokens.iter().map(|token| json!(token)).collect(), text)
        }
        TokenAction::Revoke { name, .. } => {
            let revoked = client.ask(RevokeToken.at(&[&name])).await?;
            let mut text = format!("revoked the token {}\n", one_line(&revoked.name));
            if revoked.name == JOIN_TOKEN {
                text += &format!(
                    "its agents stay; new machines need new user data: `mesoform render --cloud-config --lasting{}`\n",
                    client.options()
                );
            }
            (vec![json!(revoked)], text)
        }
    };
    match wants_json {
        true => objects.iter().for_each(render::json_line),
        false => render::print_result(&text)?,
    }
    Ok(Exit::Success)
}

fn describe_new(token: &TokenInfo) -> String {
    let end = token.expires.map(|end| format!(", until {}", time(end))).unwrap_or_default();
    let (name, access) = (one_line(&token.name), access(token));
    format!(
        "created the token {name} ({access} access{end}); save it, since it cannot be shown again:"
    )
}

fn table(tokens: &[TokenInfo], now: Timestamp) -> Table {
    let mut table = Table::new(&["NAME", "ACCESS", "CREATED", "EXPIRES"]);
    for token in tokens {
        let expires = match token.expires {
            None => "never".to_owned(),
            Some(end) if end <= now => format!("{} (expired)", time(end)),
            Some(end) => time(end),
        };
        table.row(vec![token.name.clone(), access(token), time(token.created), expires]);
    }
    table
}

fn access(token: &TokenInfo) -> String {
    match (token.access, &token.prefix) {
        (Access::Read, _) => "read-only".into(),
        (Access::Full, _) => "full".into(),
        (Access::Join, _) => "join".into(),
        (Access::Demand, None) => "demand".into(),
        (Access::Demand, Some(prefix)) => format!("demand:{}", one_line(prefix)),
        (Access::Kv, None) => "kv".into(),
        (Access::Kv, Some(prefix)) => format!("kv:{}", one_line(prefix)),
    }
}

fn time(at: Timestamp) -> String {
    at.strftime("%Y-%m-%d %H:%M UTC").to_string()
}
