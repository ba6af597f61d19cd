use super::BinaryOptions;
use clap::{Args, ValueEnum};
use jiff::SignedDuration;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct RenderArgs {
    #[command(flatten)]
    pub format: RenderFormat,
    /// Ansible inventory (file, folder or script), or a list of hosts: 'h1,h2,'
    #[arg(short, long, value_name = "INV", env = "MESOFORM_INVENTORY")]
    pub inventory: Vec<String>,
    /// Set a variable, with priority over the inventory: K=V, JSON, or @FILE
    #[arg(short, long = "extra-vars", value_name = "K=V")]
    pub extra_vars: Vec<String>,
    /// Only render this host
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
    // Conflicts with `--enrol-at`, since only `mesoform serve` accepts unknown machines.
    /// Render one document for machines whose names and addresses are not known yet: agent, master,
    /// or master,agent for machines with both roles
    #[arg(long, value_enum, value_name = "ROLE", value_delimiter = ',', conflicts_with_all = ["host", "no_token", "enrol_at"])]
    pub role: Vec<NewHostRole>,
    /// Render one small document for any number of agents, which join through the masters of a running cluster. It stays
    /// the same, and valid, until its token is revoked. Needs mesoform_join_from
    #[arg(long, conflicts_with_all = ["host", "role", "no_token", "enrol_at", "token_ttl", "coreos", "units", "plan"])]
    pub lasting: bool,
    /// With --role: number of machines that may join with the document. Masters wait until all have joined
    #[arg(long, value_name = "N", default_value_t = 1, requires = "role", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub count: u32,
    /// Write to this folder: one file or folder per host. Default: standard output
    #[arg(short = 'o', long = "output-dir", value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Folder with custom templates, with the structure of templates/. Same as mesoform_templates
    #[arg(long, value_name = "DIR")]
    pub templates: Option<PathBuf>,
    #[command(flatten)]
    pub binary: BinaryOptions,
    /// Omit the token with which a host joins the cluster without `mesoform up`
    #[arg(long)]
    pub no_token: bool,
    /// Server that accepts the token: `mesoform serve` at mesoform_join_url, or the masters of a running cluster
    #[arg(long, value_enum, default_value_t = EnrolAt::Serve, conflicts_with = "no_token")]
    pub enrol_at: EnrolAt,
    /// Lifetime of the token, such as 90m or 24h
    #[arg(long, value_name = "TIME", default_value = "24h", value_parser = lifetime, conflicts_with = "no_token")]
    pub token_ttl: SignedDuration,
    /// Provider of the machines, which limits the size of a document
    #[arg(long, value_enum, default_value_t = Target::Ec2)]
    pub target: Target,
    /// Maximum size of a document in bytes
    #[arg(long, value_name = "N", conflicts_with = "target", value_parser = clap::value_parser!(u32).range(1..))]
    pub limit_bytes: Option<u32>,
}

/// Output format.
#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
pub struct RenderFormat {
    /// #cloud-config for cloud-init (HOST.yaml)
    #[arg(long)]
    pub cloud_config: bool,
    /// Ignition 3.3.0 (HOST.ign)
    #[arg(long)]
    pub ignition: bool,
    /// Cloud-config for CoreOS Container Linux (HOST.yaml)
    #[arg(long)]
    pub coreos: bool,
    /// Units and settings as files (HOST/)
    #[arg(long)]
    pub units: bool,
    /// The plan that `up` applies (HOST.json)
    #[arg(long)]
    pub plan: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum NewHostRole {
    Master,
    Agent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum EnrolAt {
    Serve,
    Masters,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Target {
    /// 16 KiB, which all providers support
    Ec2,
    /// 32 KiB
    Hetzner,
    /// 64 KiB
    Digitalocean,
}

/// Parses the lifetime of a token: one minute to one week. The upper limit exists because all
/// processes on a host can read the token in the user data.
fn lifetime(text: &str) -> Result<SignedDuration, String> {
    let expected = || "a time from 1m to 168h".to_owned();
    let time: SignedDuration = text.parse().map_err(|_| expected())?;
    let range = SignedDuration::from_mins(1)..=SignedDuration::from_hours(168);
    range.contains(&time).then_some(time).ok_or_else(expected)
}

impl RenderArgs {
    /// Variables from the command line, including the folder for templates.
    ///
    /// # Errors
    /// The current folder is unknown.
    pub fn variables(&self) -> std::io::Result<Vec<String>> {
        let mut all = self.extra_vars.clone();
        if let Some(folder) = &self.templates {
            let folder = std::path::absolute(folder)?;
            all.push(serde_json::json!({ "mesoform_templates": folder }).to_string());
        }
        Ok(all)
    }

    /// Maximum size of a boot document (user data) in bytes.
    pub fn limit(&self) -> usize {
        match (self.limit_bytes, self.target) {
            (Some(bytes), _) => usize::try_from(bytes).unwrap_or(usize::MAX),
            (None, Target::Ec2) => 16 * 1024,
            (None, Target::Hetzner) => 32 * 1024,
            (None, Target::Digitalocean) => 64 * 1024,
        }
    }
}
