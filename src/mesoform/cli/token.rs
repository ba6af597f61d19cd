use super::ApiOptions;
use clap::{Args, Subcommand, ValueEnum};
use jiff::{Span, Timestamp};

const EXAMPLES: &str = "\
Examples:
  mesoform token create grafana                 a read-only token
  mesoform token create pipeline --access full --expires 90d
  mesoform token create shop --access kv --prefix shop/
  mesoform token revoke pipeline

Clients send a token as `Authorization: Bearer TOKEN`, or as the password of any user.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct TokenArgs {
    #[command(subcommand)]
    pub action: TokenAction,
}

#[derive(Debug, Subcommand)]
pub enum TokenAction {
    /// Create a token and print it; it cannot be shown again
    Create {
        /// Name in the list of tokens and in the audit log
        name: String,
        /// What the token allows
        #[arg(long, value_enum, default_value = "read")]
        access: TokenAccess,
        /// With `--access kv`: open only the keys that begin with this text; with `--access demand`: only this app or group
        #[arg(long, value_name = "TEXT")]
        prefix: Option<String>,
        /// Time after which the token ends, such as 12h or 90d [default: never]
        #[arg(long, value_name = "TIME", value_parser = parse_expiry)]
        expires: Option<Timestamp>,
        #[command(flatten)]
        api: ApiOptions,
    },
    /// List the tokens
    #[command(alias = "ls")]
    List {
        #[command(flatten)]
        api: ApiOptions,
    },
    /// End a token at once, and close its streams and sessions
    #[command(aliases = ["remove", "rm", "delete"])]
    Revoke {
        /// Name of the token
        name: String,
        #[command(flatten)]
        api: ApiOptions,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum TokenAccess {
    /// See apps and the cluster, without environment values, logs and sandboxes
    #[value(alias = "read-only")]
    Read,
    /// Everything except managing tokens
    Full,
    /// Only the key-value store for apps
    Kv,
    /// Only push the demand of apps to the autoscaler
    Demand,
}

impl TokenAction {
    pub fn api(&self) -> &ApiOptions {
        match self {
            Self::Create { api, .. } | Self::List { api } | Self::Revoke { api, .. } => api,
        }
    }
}

fn parse_expiry(text: &str) -> Result<Timestamp, &'static str> {
    let span = text.parse::<Span>().ok().filter(|span| span.is_positive());
    let now = Timestamp::now().to_zoned_datetime(jiff::tz::TimeZone::UTC);
    let end = span.and_then(|span| now.checked_add(span).ok());
    end.map(|end| end.timestamp()).ok_or("write a time with its unit, such as 30m, 12h, 90d or 1y")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expiry_is_a_positive_time_with_a_unit() {
        let seconds = parse_expiry("90d").unwrap().duration_since(Timestamp::now()).as_secs();
        assert!((90 * 86_400 - 60..=90 * 86_400).contains(&seconds), "{seconds}");
        for text in ["", "90", "0d", "-1d", "soon", "19000y"] {
            assert!(parse_expiry(text).is_err(), "{text}");
        }
    }
}
