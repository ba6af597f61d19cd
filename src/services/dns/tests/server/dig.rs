use crate::support::{Dns, web};
use insta::assert_snapshot;
use std::process::Command;

/// The output of BIND's `dig`, with single spaces. `None` if it is not installed.
fn dig(dns: &Dns, arguments: &str) -> Option<String> {
    mesoform_skip::needs("dig");
    let mut command = Command::new("dig");
    command.args(["-r", "@127.0.0.1", "-p", &dns.address.port().to_string(), "+time=30", "+qid=1"]);
    let Ok(output) = command.args(arguments.split(' ')).output() else {
        mesoform_skip::skip_outside_ci("dig is not installed");
        return None;
    };
    let text = String::from_utf8(output.stdout).unwrap();
    let lines = text.lines().filter(|line| !line.is_empty());
    Some(lines.map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ") + "\n").collect())
}

#[test]
#[ignore = "needs dig"]
fn dig_reads_answers_without_warnings() {
    let dns = Dns::with_apps([web(1)]);
    let arguments = "+nocmd +nostats +dnssec _web._tcp.marathon.mesos SRV no.mesos A";
    let Some(output) = dig(&dns, arguments) else { return };
    assert_snapshot!(output, @r"
    ;; Got answer:
    ;; ->>HEADER<<- opcode: QUERY, status: NOERROR, id: 1
    ;; flags: qr aa rd ra; QUERY: 1, ANSWER: 1, AUTHORITY: 0, ADDITIONAL: 2
    ;; OPT PSEUDOSECTION:
    ; EDNS: version: 0, flags: do; udp: 16384
    ;; QUESTION SECTION:
    ;_web._tcp.marathon.mesos. IN SRV
    ;; ANSWER SECTION:
    _web._tcp.marathon.mesos. 1 IN SRV 0 1 31001 web-hsgo3-s1.marathon.mesos.
    ;; ADDITIONAL SECTION:
    web-hsgo3-s1.marathon.mesos. 1 IN A 10.0.0.1
    ;; Got answer:
    ;; ->>HEADER<<- opcode: QUERY, status: NXDOMAIN, id: 1
    ;; flags: qr aa rd ra; QUERY: 1, ANSWER: 0, AUTHORITY: 1, ADDITIONAL: 1
    ;; OPT PSEUDOSECTION:
    ; EDNS: version: 0, flags: do; udp: 16384
    ;; QUESTION SECTION:
    ;no.mesos. IN A
    ;; AUTHORITY SECTION:
    mesos. 1 IN SOA ns1.mesos. root.ns1.mesos. 1 60 600 86400 1
    ");
}

#[test]
#[ignore = "needs dig"]
fn dig_gets_a_truncated_answer_over_tcp() {
    let dns = Dns::with_apps([web(100)]);
    let Some(output) = dig(&dns, "+short +noedns web.service.consul") else { return };
    assert_eq!(output.lines().filter(|line| line.starts_with("10.0.0.")).count(), 100);
}
