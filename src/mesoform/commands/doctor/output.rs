//! Prints a line for each check, and its findings below it.

use crate::cli::{OutputFormat, OutputOptions};
use crate::render::{self, Style, count, one_line, printable};
use mesoform_cluster::doctor::{Check, Diagnosis, Finding, Severity};
use mesoform_cluster::host_list;
use serde::Serialize;
use std::collections::BTreeMap;

#[derive(Serialize)]
#[serde(tag = "event", rename_all = "lowercase")]
enum Event<'a> {
    Finding(&'a Finding),
    Summary { problems: usize, warnings: usize, checks: BTreeMap<Check, String> },
}

pub fn print(
    diagnosis: &Diagnosis,
    findings: &[Finding],
    options: OutputOptions,
) -> std::io::Result<()> {
    let problems = findings.iter().filter(|it| it.severity == Severity::Problem).count();
    let warnings = findings.len() - problems;
    let checks = diagnosis.checks.iter().map(|(check, seen)| (*check, describe(seen)));
    if options.output == OutputFormat::Json {
        findings.iter().for_each(|finding| render::json_line(&Event::Finding(finding)));
        render::json_line(&Event::Summary { problems, warnings, checks: checks.collect() });
        return Ok(());
    }
    let (style, mut text) = (Style::of_stdout(options.color), String::new());
    for (check, seen) in checks {
        let own = || findings.iter().filter(|finding| finding.check == check);
        let state = label(own().map(|finding| finding.severity).min(), style);
        text +=
            format!("{state}  {:<17}  {}", check.title(), style.faint(&one_line(&seen))).trim_end();
        text.push('\n');
        text.extend(own().map(|finding| finding_text(finding, style)));
    }
    let omitted = match [Check::Inventory, Check::System]
        .map(|check| diagnosis.checks.contains_key(&check))
    {
        [false, _] => "; to check hosts, name an inventory with -i",
        [true, false] => "; the hosts could not be checked",
        _ if findings.iter().any(|finding| finding.check == Check::Login) => {
            "; hosts without a login were not checked"
        }
        _ => "",
    };
    render::print_result(&format!(
        "{text}\n{}, {}{omitted}; nothing was changed\n",
        count(problems, "problem"),
        count(warnings, "warning")
    ))
}

fn describe(seen: &BTreeMap<String, usize>) -> String {
    let item = |(text, hosts): (&String, &usize)| match hosts {
        0 => text.clone(),
        _ => format!("{text} on {}", count(*hosts, "host")),
    };
    seen.iter().map(item).collect::<Vec<_>>().join("; ")
}

fn label(severity: Option<Severity>, style: Style) -> String {
    match severity {
        Some(Severity::Problem) => style.bad("problem"),
        Some(Severity::Warning) => style.changed("warning"),
        None => style.good("ok     "),
    }
}

fn finding_text(finding: &Finding, style: Style) -> String {
    let hosts = host_list(&finding.hosts);
    let subject =
        if hosts.is_empty() { String::new() } else { style.strong(&format!("{hosts}: ")) };
    let message = printable(finding.message.trim_end()).replace('\n', "\n  ");
    let place =
        if finding.runs_on_hosts { format!("as root on {hosts}") } else { "here".to_owned() };
    format!(
        "  {subject}{message}\n    {} {}\n",
        style.faint(&format!("run {place}:")),
        one_line(&finding.command)
    )
}
