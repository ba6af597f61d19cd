//! `mesoform init`: writes a first inventory.

use crate::cli::InitArgs;
use crate::exit::{CommandError, Exit};
use crate::render::{self, count};
use anyhow::{Context as _, bail};
use mesoform_endpoints::routes::is_host_name;
use mesoform_inventory::{ExtraVars, Inventory};
use mesoform_transport::shell_word;
use std::fs::{DirBuilder, File};
use std::io::{ErrorKind, Write as _};
use std::net::IpAddr;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

/// From this size on, a cluster is worth the two more masters that let it survive two failures.
const HOSTS_FOR_FIVE_MASTERS: usize = 15;

#[derive(Debug, PartialEq)]
pub struct Host {
    pub user: Option<String>,
    pub address: String,
    pub port: Option<u16>,
}

pub fn run(args: &InitArgs) -> anyhow::Result<Exit> {
    let (hosts, domain) =
        read_arguments(args).map_err(|all| CommandError::Usage(all.join("\n")))?;
    let (path, mut text) = (&args.inventory, inventory(&hosts, domain.as_deref()));
    text.extend(
        args.name
            .iter()
            .map(|name| format!("# A copy of this file for other hosts needs another name.\nmesoform_cluster_name=\"{name}\"\n")),
    );
    let parsed = Inventory::parse(&text, path, &ExtraVars::default())?;
    mesoform_cluster::resolve(&parsed).context("nothing was written")?;
    let file = shell_word(path.display());
    match File::create_new(path).and_then(|mut it| it.write_all(text.as_bytes())) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {
            bail!("{file} exists; edit it, or name another file with --inventory")
        }
        result => result.with_context(|| format!("{file} cannot be written"))?,
    }
    let folder = path.with_file_name(".mesoform");
    hide_from_git(&folder).with_context(|| format!("{} cannot be written", folder.display()))?;

    let masters = &hosts[..master_count(hosts.len())];
    let mut summary = format!(
        "{file} has {} and {}",
        count(masters.len(), "master"),
        count(hosts.len(), "agent")
    );
    if masters.len() == 1 {
        summary += "; with three hosts, the cluster survives the loss of any one";
    }
    if let Some(domain) = domain {
        let masters: Vec<&str> = masters.iter().map(|host| host.address.as_str()).collect();
        summary += &format!("\nPoint *.{domain} in DNS to {}", masters.join(", "));
    }
    render::print_result(&format!(
        "{summary}\n\nCheck the hosts:    mesoform doctor -i {file}\nStart the cluster:  mesoform up -i {file}\n"
    ))?;
    Ok(Exit::Success)
}

/// The hosts and the domain, or all mistakes.
fn read_arguments(args: &InitArgs) -> Result<(Vec<Host>, Option<String>), Vec<String>> {
    let (mut hosts, mut mistakes) = (Vec::<Host>::new(), Vec::new());
    let words = args.hosts.iter().flat_map(|text| text.split([',', ' ', '\t', '\r', '\n']));
    for word in words.filter(|word| !word.is_empty()) {
        match Host::parse(word) {
            Some(host) if host.address.ends_with(".ini") => {
                mistakes
                    .push(format!("{word} is no host; name the file to write with --inventory"));
            }
            Some(host) if hosts.iter().any(|it| it.address == host.address) => {
                mistakes.push(format!(
                    "{} is listed twice; the hosts need different addresses",
                    host.address
                ));
            }
            Some(host) => hosts.push(host),
            None => mistakes
                .push(format!("{word:?} is not [USER@]HOST[:PORT], such as root@192.0.2.11")),
        }
    }
    if hosts.is_empty() && mistakes.is_empty() {
        mistakes.push("name at least one host, such as root@192.0.2.11".to_owned());
    }
    let domain = args.domain.as_deref().map(|it| it.trim().trim_end_matches('.').to_lowercase());
    if let Some(domain) = domain.as_ref().filter(|it| !is_name(it)) {
        mistakes.push(format!(
            "--domain {domain:?} is not a domain such as example.com, without scheme, port or `*`"
        ));
    }
    let is_cluster_name = |name: &str| {
        name.len() < 64
            && name
                .split(['-', '_'])
                .all(|part| !part.is_empty() && part.chars().all(|c| c.is_ascii_alphanumeric()))
    };
    if let Some(name) = args.name.as_ref().filter(|it| !is_cluster_name(it)) {
        mistakes.push(format!("--name {name:?} is not a name such as shop-staging, of up to 63 letters, digits, - and _"));
    }
    let is_yaml_or_toml = ["yml", "yaml", "json", "toml"]
        .iter()
        .any(|it| args.inventory.extension() == Some(it.as_ref()));
    if is_yaml_or_toml {
        mistakes
            .push("the inventory has the format INI; name it hosts.ini, for example".to_owned());
    }
    if mistakes.is_empty() { Ok((hosts, domain)) } else { Err(mistakes) }
}

/// A mistyped address is no name.
fn is_name(text: &str) -> bool {
    let is_number = |label: &str| label.bytes().all(|byte| byte.is_ascii_digit());
    is_host_name(text) && !text.starts_with('-') && !text.rsplit('.').next().is_some_and(is_number)
}

impl Host {
    pub fn parse(word: &str) -> Option<Self> {
        let word = word.strip_prefix("ssh://").unwrap_or(word);
        let (user, rest) =
            word.rsplit_once('@').map_or((None, word), |(user, rest)| (Some(user), rest));
        let is_user = |user: &str| {
            user.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
                && user.chars().all(|c| c.is_ascii_alphanumeric() || "_.-@".contains(c))
        };
        let as_address = |text: &str| text.trim_matches(['[', ']']).parse::<IpAddr>().ok();
        let (host, port) = match rest.rsplit_once(':').filter(|_| as_address(rest).is_none()) {
            Some((host, port)) => (host, Some(port.parse().ok().filter(|port| *port > 0)?)),
            None => (rest, None),
        };
        let name = || Some(host.trim_end_matches('.').to_lowercase()).filter(|it| is_name(it));
        let address = as_address(host).map(|it| it.to_string()).or_else(name)?;
        user.is_none_or(is_user).then(|| Self { user: user.map(str::to_owned), address, port })
    }
}

fn master_count(hosts: usize) -> usize {
    match hosts {
        0..3 => 1,
        3..HOSTS_FOR_FIVE_MASTERS => 3,
        _ => 5,
    }
}

fn inventory(hosts: &[Host], domain: Option<&str>) -> String {
    let common_user = hosts.first().and_then(|first| first.user.as_ref());
    let common_user =
        common_user.filter(|user| hosts.iter().all(|it| it.user.as_ref() == Some(user)));
    let is_free = |name: &String| hosts.iter().all(|host| host.address != *name);
    let mut new_names = (1..).map(|number| format!("node{number}")).filter(is_free);
    let (mut agents, mut masters) = (String::new(), String::new());
    for (index, Host { user, address, port }) in hosts.iter().enumerate() {
        let new_name = address.parse::<IpAddr>().ok().and_then(|_| new_names.next());
        let name = new_name.as_ref().unwrap_or(address);
        let variables = [
            new_name.as_ref().map(|_| format!(" ansible_host={address}")),
            port.map(|port| format!(" ansible_port={port}")),
            user.as_ref().filter(|_| common_user.is_none()).map(|it| format!(" ansible_user={it}")),
        ];
        agents += &format!("{name}{}\n", String::from_iter(variables.into_iter().flatten()));
        masters.extend((index < master_count(hosts.len())).then(|| format!("{name}\n")));
    }
    let user = common_user.map(|user| format!("ansible_user={user}\n")).unwrap_or_default();
    let domain = domain
        .map_or("#mesoform_domain=example.com".to_owned(), |it| format!("mesoform_domain={it}"));
    let is_public =
        |host: &Host| host.address.parse().is_ok_and(|it| !mesoform_subnets::is_private(it));
    let overlay = match hosts.iter().any(is_public) {
        true => {
            "# The traffic of apps between hosts uses WireGuard, at UDP port 5059. With `yes`, it is plain text.\nmesoform_overlay=encrypted"
        }
        false => {
            "mesoform_overlay=yes\n# If others can read the network between the hosts, use WireGuard, at UDP port 5059.\n#mesoform_overlay=encrypted"
        }
    };
    format!(
        "\
# The hosts that run apps. If they have a private network, add mesoform_address=ADDRESS to each.
[agents]
{agents}
# The hosts that manage the cluster. More than half of them must work.
[masters]
{masters}
[all:vars]
{user}# Installs Docker on hosts that have no container engine.
mesoform_docker=yes
# Containers on all hosts reach each other by name.
{overlay}
# Only the cluster reaches an app, unless it has the label MESOFORM_EXPOSE=true.
mesoform_expose=labelled
# Strangers reach an app with a route only through the load balancers.
mesoform_host_ports=cluster
# An app's `mem` is a hard limit, also on hosts with swap.
mesoform_task_swap=no
# Likely accidents, such as killing a migration, are refused unless a command has --allow.
mesoform_safeguards=yes
# Public apps answer at APP.DOMAIN, on port 80 of the masters. mesoform_acme adds HTTPS.
{domain}
"
    )
}

/// `up` keeps the cluster's keys and password in `folder`.
fn hide_from_git(folder: &Path) -> std::io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    mesoform_files::hide_folder_from_git(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_read_as_ssh_reads_them() {
        let read = |word| {
            Host::parse(word).map(|it| format!("{:?} {} {:?}", it.user, it.address, it.port))
        };
        for (word, expected) in [
            ("A.Example.com.", "None a.example.com None"),
            ("ssh://ann@corp@192.0.2.1:2222", "Some(\"ann@corp\") 192.0.2.1 Some(2222)"),
            ("2001:db8::7", "None 2001:db8::7 None"),
            ("root@[2001:DB8::7]:22", "Some(\"root\") 2001:db8::7 Some(22)"),
        ] {
            assert_eq!(read(word).as_deref(), Some(expected));
        }
        for word in
            ["192.0.2.300", "192.0.2", "@a", "a:0", "a:b", "a=b", "{{x}}@a", "h[1:3]", "http://a"]
        {
            assert_eq!(read(word), None, "{word}");
        }
    }

    #[test]
    fn each_size_gets_a_fitting_number_of_masters() {
        for (size, masters) in [(1, 1), (2, 1), (3, 3), (14, 3), (30, 5)] {
            let words = (1..size).map(|it| format!("192.0.2.{it}")).chain(["admin@node1".into()]);
            let hosts: Vec<Host> = words.filter_map(|word| Host::parse(&word)).collect();
            let parsed = Inventory::parse(
                &inventory(&hosts, None),
                "hosts.ini".as_ref(),
                &ExtraVars::default(),
            );
            let spec = mesoform_cluster::resolve(&parsed.unwrap()).unwrap();
            assert_eq!((spec.hosts.len(), spec.voters().len()), (size, masters));
        }
    }

    #[test]
    fn one_public_address_switches_encryption_on() {
        for (address, expected) in [
            ("172.31.0.1", false),
            ("100.64.0.1", false),
            ("fd00::1", false),
            ("a.example.com", false),
            ("172.32.0.1", true),
            ("2001:db8::1", true),
        ] {
            let text = inventory(&["10.0.0.1", address].map(|it| Host::parse(it).unwrap()), None);
            let is_encrypted = |text: &str| {
                let parsed = Inventory::parse(text, "hosts.ini".as_ref(), &ExtraVars::default());
                mesoform_cluster::resolve(&parsed.unwrap()).unwrap().options.overlay.is_encrypted
            };
            assert_eq!(is_encrypted(&text), expected, "{address}");
            assert!(is_encrypted(&text.replace("#mesoform_overlay", "mesoform_overlay")));
        }
    }
}
