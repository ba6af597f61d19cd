use super::ApiOptions;
use clap::Args;

const EXAMPLES: &str = "\
Examples:
  mesoform secret set mesoform/webhook     asks for the URL of Slack or Alertmanager
  mesoform secret set mesoform/heartbeat   asks for the URL of an outside monitor
  mesoform alerts --test

The exit code is 2 if there is a problem, or with --test, if a receiver fails.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct AlertsArgs {
    /// Send a test to each receiver
    #[arg(long)]
    pub test: bool,
    /// End the problem of an agent whose host is gone for good
    #[arg(long, value_name = "HOST", conflicts_with = "test")]
    pub forget: Option<String>,
    #[command(flatten)]
    pub api: ApiOptions,
}
