use crate::error::Result;
use crate::{Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System};

/// Manages a rule, chain or policy of the kernel's packet filter. Changes are lost on reboot.
pub struct Iptables;

const LOG_LEVELS: &[&str] = &[
    "0", "1", "2", "3", "4", "5", "6", "7", "alert", "crit", "debug", "emerg", "error", "info",
    "notice", "warning",
];

/// Arguments for the conditions and the target of a rule.
const RULE_ARGUMENTS: &[Argument] = &[
    Argument::text("protocol"),
    Argument::text("source"),
    Argument::text("destination"),
    Argument::map("tcp_flags"),
    Argument::list("match"),
    Argument::text("jump"),
    Argument::text("gateway"),
    Argument::text("log_prefix"),
    Argument::text("log_level").one_of(LOG_LEVELS),
    Argument::text("goto"),
    Argument::text("in_interface"),
    Argument::text("out_interface"),
    Argument::text("fragment"),
    Argument::text("set_counters"),
    Argument::text("source_port"),
    Argument::text("destination_port"),
    Argument::list("destination_ports"),
    Argument::text("to_ports"),
    Argument::text("to_destination"),
    Argument::text("to_source"),
    Argument::text("syn").default("ignore").one_of(&["ignore", "match", "negate"]),
    Argument::text("set_dscp_mark"),
    Argument::text("set_dscp_mark_class"),
    Argument::text("comment"),
    Argument::list("ctstate"),
    Argument::text("src_range"),
    Argument::text("dst_range"),
    Argument::text("match_set"),
    Argument::text("match_set_flags"),
    Argument::text("limit"),
    Argument::text("limit_burst"),
    Argument::text("uid_owner"),
    Argument::text("gid_owner"),
    Argument::text("reject_with"),
    Argument::text("icmp_type"),
];

impl Module for Iptables {
    fn names(&self) -> &'static [&'static str] {
        &["iptables"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const TABLES: &[&str] = &["filter", "mangle", "nat", "raw", "security"];
        const POLICIES: &[&str] = &["ACCEPT", "DROP", "QUEUE", "RETURN"];
        const ALL: &[&[Argument]] = &[
            &[
                Argument::text("table").default("filter").one_of(TABLES),
                Argument::text("chain"),
                Argument::text("state").default("present").one_of(&["present", "absent"]),
                Argument::text("action").default("append").one_of(&["append", "insert"]),
                Argument::text("rule_num"),
                Argument::text("ip_version").default("ipv4").one_of(&["both", "ipv4", "ipv6"]),
                Argument::flag("flush"),
                Argument::text("policy").one_of(POLICIES),
                Argument::text("wait"),
                Argument::flag("chain_management"),
                // Ignored: addresses are never resolved to names.
                Argument::flag("numeric"),
            ],
            RULE_ARGUMENTS,
        ];
        ALL
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::RequiredIf("flush", "False", &["chain"]),
            Rule::Exclusive(&["set_dscp_mark", "set_dscp_mark_class"]),
            Rule::Exclusive(&["flush", "policy"]),
            Rule::Requires("set_dscp_mark", &["jump"]),
            Rule::Requires("set_dscp_mark_class", &["jump"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let version = arguments.value("ip_version");
        let mut changed = false;
        for (program, name) in [("iptables", "ipv4"), ("ip6tables", "ipv6")] {
            if version == name || version == "both" {
                let filter = Filter { program, arguments };
                changed |= filter.apply(system)?;
            }
        }
        // As in Ansible, `rule` in the result contains `-j LOG` only if the task sets `jump`, even
        // though the log options imply that target.
        let rule = rule_options(arguments, arguments.text("jump"), version == "ipv6");
        Ok(Outcome::new(changed)
            .with("ip_version", version)
            .with("table", arguments.value("table"))
            .with("chain", arguments.text("chain"))
            .with("flush", arguments.flag("flush"))
            .with("rule", rule.join(" "))
            .with("state", arguments.value("state"))
            .with("wait", arguments.text("wait"))
            .with("chain_management", arguments.flag("chain_management")))
    }
}

/// The packet filter of one IP version, and the arguments of the task.
struct Filter<'a> {
    /// `iptables` or `ip6tables`.
    program: &'static str,
    arguments: &'a Arguments,
}

impl Filter<'_> {
    /// A command for the table and the chain of the task.
    fn command(&self, verb: &str) -> Command {
        let table = self.arguments.value("table");
        let command = Command::new(self.program).args(["-t", &table, verb]);
        command.args(self.arguments.text("chain"))
    }

    /// Applies the task. Returns whether anything changed.
    fn apply(&self, system: &System) -> Result<bool> {
        let arguments = self.arguments;
        if arguments.flag("flush") {
            system.run_change(&self.command("-F"))?;
            return Ok(true);
        }
        if let Some(policy) = arguments.text("policy") {
            let listing = system.query(&self.command("-L").args(["-n"]))?.text();
            let is_same = listing.lines().next().is_some_and(|line| {
                line.split_once("(policy ").is_some_and(|(_, rest)| rest.starts_with(&policy))
            });
            if !is_same {
                system.run_change(&self.command("-P").args([policy]))?;
            }
            return Ok(!is_same);
        }
        let is_wanted = arguments.value("state") == "present";
        let has_log_options = arguments.has("log_prefix") || arguments.has("log_level");
        let jump = arguments.text("jump").or_else(|| has_log_options.then(|| "LOG".to_owned()));
        let rule = rule_options(arguments, jump, self.program == "ip6tables");
        if rule.is_empty() {
            // Without a rule, the task manages the chain itself. As in Ansible, a missing or
            // unwanted chain is reported as a change, even without `chain_management`.
            let exists = is_found(&self.command("-L").args(["-n"]), system)?;
            if exists != is_wanted && arguments.flag("chain_management") {
                system.run_change(&self.command(if is_wanted { "-N" } else { "-X" }))?;
            }
            return Ok(exists != is_wanted);
        }
        let wait = arguments.text("wait").map(|seconds| ["-w".to_owned(), seconds]);
        let rule: Vec<String> = wait.into_iter().flatten().chain(rule).collect();
        let exists = is_found(&self.command("-C").args(&rule), system)?;
        if exists != is_wanted {
            let command = match (is_wanted, arguments.value("action").as_str()) {
                (false, _) => self.command("-D"),
                (true, "insert") => self.command("-I").args(arguments.text("rule_num")),
                (true, _) => self.command("-A"),
            };
            system.run_change(&command.args(&rule))?;
        }
        Ok(exists != is_wanted)
    }
}

/// Whether a query finds a rule or a chain. Exit codes above 2 mean that the rules cannot be read, for example without
/// root, or while another program changes them.
fn is_found(query: &Command, system: &System) -> Result<bool> {
    let output = system.query(query)?;
    match output.code {
        0 => Ok(true),
        1 | 2 => Ok(false),
        code => {
            let message = query.failure(&output.error_text(), &output);
            Err(ModuleError::new(message).with("rc", code))
        }
    }
}

/// The options for the conditions and the target of a rule. They are in the same order as in Ansible, so that
/// `iptables -C` finds rules that Ansible has added.
fn rule_options(arguments: &Arguments, jump: Option<String>, is_ipv6: bool) -> Vec<String> {
    let mut rule = Options(Vec::new());
    let text = |name: &str| arguments.text(name);
    let list = |name: &str| Some(arguments.list(name).join(",")).filter(|list| !list.is_empty());
    let matches = arguments.list("match");
    let has_match = |name: &str| matches.iter().any(|known| known == name);
    rule.add("-p", text("protocol"));
    rule.add("-s", text("source"));
    rule.add("-d", text("destination"));
    matches.iter().for_each(|name| rule.add("-m", Some(name.clone())));
    if let Some(flags) = arguments.map("tcp_flags") {
        let joined = |name: &str| match flags.get(name) {
            Some(serde_json::Value::Array(flags)) => {
                flags.iter().map(crate::text_of).collect::<Vec<_>>().join(",")
            }
            Some(other) => crate::text_of(other),
            None => String::new(),
        };
        rule.0.extend(["--tcp-flags".to_owned(), joined("flags"), joined("flags_set")]);
    }
    let jumps_to = |name: &str| jump.as_ref().is_some_and(|jump| jump.eq_ignore_ascii_case(name));
    let (is_tee, is_dscp) = (jumps_to("tee"), jumps_to("dscp"));
    let rejects_by_default = jump.is_none() && arguments.has("reject_with");
    rule.add("-j", jump);
    rule.add("--gateway", text("gateway").filter(|_| is_tee));
    rule.add("--log-prefix", text("log_prefix"));
    rule.add("--log-level", text("log_level"));
    rule.add("--to-destination", text("to_destination"));
    rule.add_with_extension("multiport", "--dports", list("destination_ports"));
    rule.add("--to-source", text("to_source"));
    rule.add("-g", text("goto"));
    rule.add("-i", text("in_interface"));
    rule.add("-o", text("out_interface"));
    rule.add("-f", text("fragment"));
    rule.add("-c", text("set_counters"));
    rule.add("--source-port", text("source_port"));
    rule.add("--destination-port", text("destination_port"));
    rule.add("--to-ports", text("to_ports"));
    for (name, option) in
        [("set_dscp_mark", "--set-dscp"), ("set_dscp_mark_class", "--set-dscp-class")]
    {
        rule.add(option, text(name));
        rule.add("-j", text(name).filter(|_| !is_dscp).map(|_| "DSCP".to_owned()));
    }
    match arguments.value("syn").as_str() {
        "match" => rule.0.push("--syn".to_owned()),
        "negate" => rule.0.extend(["!".to_owned(), "--syn".to_owned()]),
        _ => {}
    }
    match (has_match("conntrack"), has_match("state")) {
        (true, _) => rule.add("--ctstate", list("ctstate")),
        (_, true) => rule.add("--state", list("ctstate")),
        _ => rule.add_with_extension("conntrack", "--ctstate", list("ctstate")),
    }
    if (arguments.has("src_range") || arguments.has("dst_range")) && !has_match("iprange") {
        rule.add("-m", Some("iprange".to_owned()));
    }
    rule.add("--src-range", text("src_range"));
    rule.add("--dst-range", text("dst_range"));
    if let Some(set) = text("match_set") {
        rule.add("-m", (!has_match("set")).then(|| "set".to_owned()));
        rule.add("--match-set", Some(set));
        rule.0.extend(text("match_set_flags"));
    }
    if arguments.has("limit") || arguments.has("limit_burst") {
        rule.add("-m", Some("limit".to_owned()));
    }
    rule.add("--limit", text("limit"));
    rule.add("--limit-burst", text("limit_burst"));
    rule.add_with_extension("owner", "--uid-owner", text("uid_owner"));
    rule.add_with_extension("owner", "--gid-owner", text("gid_owner"));
    rule.add("-j", rejects_by_default.then(|| "REJECT".to_owned()));
    rule.add("--reject-with", text("reject_with"));
    rule.add(if is_ipv6 { "--icmpv6-type" } else { "--icmp-type" }, text("icmp_type"));
    rule.add_with_extension("comment", "--comment", text("comment"));
    rule.0
}

struct Options(Vec<String>);

impl Options {
    /// Adds an option with its value. `!` before the value negates the condition.
    fn add(&mut self, option: &str, value: Option<String>) {
        let Some(value) = value else { return };
        match value.strip_prefix('!') {
            Some(value) => {
                self.0.extend(["!", option, value.trim_start()].map(str::to_owned));
            }
            None => self.0.extend([option.to_owned(), value]),
        }
    }

    /// Adds `-m extension`, followed by the option with its value.
    fn add_with_extension(&mut self, extension: &str, option: &str, value: Option<String>) {
        self.add("-m", value.as_ref().map(|_| extension.to_owned()));
        self.add(option, value);
    }
}
