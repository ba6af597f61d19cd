//! Finds what containers need in a host's network. It asks the host, so that it also finds what a later version adds.

use mesoform_tests::Host;

/// The start of the names of mesoform's interfaces and tables.
const OURS: &str = "mesoform";

/// A command for each table, rule, route, address and link, which deletes it.
pub fn deletions(host: &Host) -> Vec<String> {
    let ours = |command: &str| {
        let listing = host.run(command).expect_success().stdout;
        let lines = listing.lines().filter(|line| line.contains(OURS));
        Vec::from_iter(lines.map(|line| line.trim().to_owned()))
    };
    let mut commands = Vec::new();
    commands.extend(ours("nft list tables").iter().map(|table| format!("nft delete {table}")));
    for table in ["raw", "mangle", "nat", "filter"] {
        let rules = ours(&format!("iptables -t {table} -S"));
        let rules = rules.iter().filter_map(|rule| rule.strip_prefix("-A "));
        commands.extend(rules.map(|rule| format!("iptables -t {table} -D {rule}")));
    }
    // The kernel's own routes for local and broadcast addresses belong to those addresses.
    for route in ours("ip -4 route show table all | grep -v 'table local proto kernel'") {
        commands.push(format!("ip route delete {}", route.trim_end_matches(" linkdown")));
    }
    for line in ours("ip -4 -brief address") {
        let mut words = line.split_whitespace();
        let link = link_name(words.next().unwrap_or_default());
        commands
            .extend(words.skip(1).map(|address| format!("ip address delete {address} dev {link}")));
    }
    commands.extend(
        ours("ip -brief link").iter().map(|line| format!("ip link delete {}", link_name(line))),
    );
    commands
}

/// `ip` prints the end of a veth pair as `NAME@PEER`.
fn link_name(line: &str) -> &str {
    line.split([' ', '@']).next().unwrap_or_default()
}
