//! What the comparison with Ansible does not cover: collections, time zones, limits and the legacy dialect.

use crate::tests::render;
use crate::{Env, Environment, evaluate_expression};
use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use mesoform_value::{ErrorKind, Result, Value};
use serde_json::{Value as Json, json};
use std::rc::Rc;

fn evaluate(code: &str, is_legacy: bool) -> Result<Json> {
    render(&format!("{{{{ {code} }}}}"), &json!({}), is_legacy)
}

#[test]
fn filters_of_collections_are_built_in() {
    for (code, expected) in [
        (
            "['100.64.0.1', '8.8.8.8', '2001:db8::1', '128.0.0.0', 'x'] | ipaddr('public')",
            json!(["8.8.8.8"]),
        ),
        (
            "['2001:DB8:0::1', 3232235777, '1.2.3.4/255.0.0.0'] | ipaddr",
            json!(["2001:db8::1", "192.168.1.1", "1.2.3.4/8"]),
        ),
        ("'10.0.0.1' | ansible.utils.ipaddr('revdns')", json!("1.0.0.10.in-addr.arpa.")),
        ("'10.0.0.5/24' | ansible.netcommon.ipv4(-1)", json!("10.0.0.255/24")),
        ("'10.0.0.5/30' | ipaddr('range_usable')", json!("10.0.0.5-10.0.0.6")),
        ("'::/0' | ipaddr('size') == 2 ** 128", json!(true)),
        ("'192.168.144.5/20' | ipsubnet(26)", json!("64")),
        ("'192.168.144.5' | ipsubnet(20)", json!("192.168.144.0/20")),
        ("'::/0' | ipsubnet(1, -1)", json!("8000::/1")),
        ("'10.0.0.0/8' | nthhost(305) | ipmath(-50)", json!("10.0.0.255")),
        ("['::1', 'a'] | ipwrap", json!(["[::1]", "a"])),
        ("['1.10', '1.9'] | version_sort", json!(["1.9", "1.10"])),
        ("[{'k0': 1, 'ak0': 2}] | keep_keys('k[01]', 'regex')", json!([{"k0": 1}])),
        ("[1 | dict_kv('ab')] | remove_keys(['a'], 'starts_with')", json!([{}])),
        ("'52:54:00' | random_mac is match('52:54:00(:[0-9a-f]{2}){3}$')", json!(true)),
    ] {
        assert_eq!(evaluate(code, false).unwrap(), expected, "{code}");
    }
}

/// The expected value is from `openssl passwd -5`.
#[test]
fn password_hashes_have_the_given_salt() {
    let hash =
        evaluate("'Hello world!' | password_hash('sha256', 'saltstring', rounds=5000)", false);
    assert_eq!(hash.unwrap(), "$5$saltstring$5B8vYYiY.CVt1RlTTf8KbXBH3hsxY/GNooZaBBGWEc5");
}

#[test]
fn legacy_dialect_has_the_old_results() {
    for (code, modern, legacy) in [
        ("['ab', 'a'] | difference('abc')", Some(json!(["ab"])), json!([])),
        ("'buster/sid' is version('8', '>')", None, json!(true)),
        ("{'rc': 1} is failed", Some(json!(false)), json!(true)),
        ("'' is changed", None, json!(false)),
        ("'A' is search('^(?i)a')", None, json!(true)),
        ("['10.0.0.1'] | ipaddr('network')", Some(json!(["10.0.0.1"])), json!([])),
    ] {
        assert_eq!(
            (evaluate(code, false).ok(), evaluate(code, true).unwrap()),
            (modern, legacy),
            "{code}"
        );
    }
}

#[test]
fn only_unknown_results_are_left_to_python() {
    for (code, kind) in [
        ("'10.0.0.1' | ipaddr('6to4')", ErrorKind::Unsupported),
        (r"'a' is search('\h')", ErrorKind::Unsupported),
        ("'a' is search('^*a')", ErrorKind::Unsupported),
        ("'a' is search('(?<=^|,)a')", ErrorKind::Unsupported),
        ("1 | to_yaml(canonical=true)", ErrorKind::Unsupported),
        ("{'a': omit} | to_json", ErrorKind::Failed),
        ("[omit] | to_yaml", ErrorKind::Failed),
        ("range(30) | permutations", ErrorKind::Abort),
        ("[1, 2] | product(repeat=2 ** 62)", ErrorKind::Abort),
        ("'a' | comment(prefix_count=2 ** 40)", ErrorKind::Abort),
    ] {
        assert_eq!(evaluate(code, false).unwrap_err().kind, kind, "{code}");
    }
}

#[test]
fn local_times_follow_daylight_saving_time() {
    struct Berlin;
    impl Environment for Berlin {
        fn variable(self: Rc<Self>, _: &str) -> Result<Option<Value>> {
            Ok(None)
        }

        fn local_time(&self, second: Option<f64>) -> Result<ZonedDateTime> {
            let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
            Ok(Timestamp::from_second(second.unwrap_or(0.0) as i64)
                .unwrap()
                .to_zoned_datetime(zone))
        }
    }
    for (code, expected) in [
        ("now() - now(utc=true)", "1:00:00"),
        ("'%R %z' | strftime(1711848600)", "03:30 +0200"),
        ("('2024-03-31 03:30:00' | to_datetime).strftime('%s')", "1711848600"),
        // A skipped time, and a repeated one.
        ("('2024-03-31 02:30:00' | to_datetime).timestamp()", "1711848600.0"),
        ("('2024-10-27 02:30:00' | to_datetime).astimezone()", "2024-10-27 02:30:00+02:00"),
    ] {
        let value = evaluate_expression(&(Rc::new(Berlin) as Env), code).unwrap();
        assert_eq!(value.to_text().unwrap(), expected, "{code}");
    }
}

/// Expected values are from the Python package `jmespath`.
#[test]
fn json_queries_are_evaluated() {
    let value = json!({
        "a": [{"n": "x", "p": 1, "t": ["u"]}, {"n": "y", "p": 2, "t": []}], "b": {"c": 3, "d-e": 4},
        "pods": [
            {"name": "p", "status": {"conditions": [{"type": "Ready", "status": "True"}]}},
            {"name": "q", "status": {"conditions": [{"type": "Init", "status": "True"}, {"type": "Ready", "status": "False"}]}},
        ],
    });
    let search =
        |query: &str| render("{{ v | json_query(q) }}", &json!({"v": value, "q": query}), false);
    for (query, expected) in [
        ("b.c", json!(3)),
        ("b.\"d-e\"", json!(4)),
        ("a[*].n", json!(["x", "y"])),
        ("a[?p==`2`].n | [0]", json!("y")),
        ("a[?n==`x`].p", json!([1])),
        ("a[?n=='x'].{name: n, port: p}", json!([{"name": "x", "port": 1}])),
        ("a[*].[n, p]", json!([["x", 1], ["y", 2]])),
        ("a[].t[]", json!(["u"])),
        ("a[-1].n", json!("y")),
        ("a[::-1].n", json!(["y", "x"])),
        ("a[:1].n", json!(["x"])),
        ("b.*", json!([3, 4])),
        ("absent.key", json!(null)),
        ("a[?n == 'a || b' || p > `1` && !absent].n", json!(["y"])),
        ("pods[?(status.conditions[?type == 'Ready'])[0].status != 'True'].name", json!(["q"])),
        ("a[?contains(t, 'u')].n | [0]", json!("x")),
        ("length(a)", json!(2)),
        ("sort_by(a, &n)[-1].p", json!(2)),
        ("max_by(a, &p).n", json!("y")),
        // If the keys are equal, the first item wins.
        ("[max_by(a, &`0`).n, min_by(a, &`0`).n]", json!(["x", "x"])),
        ("[max(`[1, 1.0]`), min(`[2.0, 2]`)]", json!([1, 2.0])),
        ("[max(`[]`), sort_by(`[]`, &n)]", json!([null, []])),
        ("join(', ', a[*].n)", json!("x, y")),
        ("a[?starts_with(n, 'x')] | length(@)", json!(1)),
        ("a[?n < 'y'].n", json!(["x"])),
        ("a[?!t].n", json!(["y"])),
        ("a[*].t.length(@)", json!([1, 0])),
        ("sum(a[*].p)", json!(3)),
        ("avg(a[*].p)", json!(1.5)),
        ("[ceil(`1.2`), floor(`-1.2`), floor(`4`), abs(`-3`)]", json!([2, -2, 4, 3])),
    ] {
        assert_eq!(search(query).unwrap(), expected, "{query}");
    }
    // `deep` and `long` exceed the parser's limit on the number of subexpressions.
    let (deep, long) = ("(".repeat(1000), "a".to_owned() + &"[0]".repeat(1000));
    for query in [
        "unknown(a)",
        "a[",
        "a[?p",
        "a b",
        "a.'x",
        "length(b.c)",
        "sort(`[1, \"a\"]`)",
        "max_by(a, &absent)",
        &*deep,
        &*long,
    ] {
        assert!(search(query).is_err(), "{query}");
    }
}
