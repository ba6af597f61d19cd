use clap::Args;
use std::path::PathBuf;

#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  mesoform init root@192.0.2.11 root@192.0.2.12 root@192.0.2.13 --domain example.com
  mesoform init admin@a.example.com:2222")]
pub struct InitArgs {
    /// Names or addresses of the hosts, as for ssh; the first ones become masters
    #[arg(required = true, value_name = "[USER@]HOST[:PORT]")]
    pub hosts: Vec<String>,
    /// Public apps answer at APP.DOMAIN
    #[arg(long, value_name = "DOMAIN")]
    pub domain: Option<String>,
    /// The name of the cluster in messages, alerts and backups [default: that of the file]
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    /// The file to create
    #[arg(short, long, value_name = "FILE", default_value = "hosts.ini")]
    pub inventory: PathBuf,
}
