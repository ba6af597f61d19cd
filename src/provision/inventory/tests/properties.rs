//! Property tests on arbitrary input, and a performance test on large inventories.

use mesoform_inventory::{ExtraVars, Inventory, InventoryErrors};
use proptest::prelude::*;
use std::fmt::Write;
use std::path::Path;
use std::time::{Duration, Instant};

fn parse(text: &str) -> Result<Inventory, InventoryErrors> {
    Inventory::parse(text, Path::new("hosts.ini"), &ExtraVars::default())
}

/// Typical lines, valid and malformed.
fn line() -> impl Strategy<Value = String> {
    let pieces = prop::sample::select(vec![
        "web",
        "db1",
        "[",
        "]",
        ":",
        "=",
        " ",
        "a",
        "0",
        "1",
        "9",
        "01",
        "[1:3]",
        "[a:c]",
        "[web]",
        "[web:vars]",
        "[all:children]",
        "'",
        "\"",
        "\\",
        "#",
        ";",
        "x=1",
        "ansible_host=h",
        "::1",
        ".",
        "-",
        ",",
        "{",
        "}",
        "(",
        ")",
        "ä",
        "\t",
        "%",
        "~",
        "!",
        "&",
        "*",
        "?",
        "---",
        "hosts:",
        "vars:",
        "children:",
        "&a",
        "*a",
        "<<: ",
        "- ",
        "| ",
        "web: ",
        "hosts = ",
        "[web.hosts]",
    ]);
    prop_oneof![prop::collection::vec(pieces, 0..8).prop_map(|p| p.concat()), any::<String>()]
}

proptest! {
    #[test]
    fn any_inventory_does_not_panic(lines in prop::collection::vec(line(), 0..12)) {
        match parse(&lines.join("\n")) {
            Ok(inventory) => {
                let _ = (inventory.list_json(), inventory.graph());
                for line in &lines {
                    let _ = inventory.match_pattern(line);
                }
                for host in inventory.hosts() {
                    let _ = inventory.connection(host.name());
                }
            }
            Err(errors) => prop_assert!(!errors.0.is_empty() && !errors.to_string().is_empty()),
        }
    }

    /// Malformed YAML and TOML files are either parsed or rejected.
    #[test]
    fn any_file_does_not_panic(
        lines in prop::collection::vec(line(), 0..12), indents in prop::collection::vec(0usize..4, 12),
    ) {
        let folder = tempfile::tempdir().unwrap();
        let text: Vec<String> =
            lines.iter().zip(&indents).map(|(line, n)| " ".repeat(*n) + line).collect();
        for name in ["hosts.yml", "hosts", "hosts.toml", "hosts.json"] {
            let path = folder.path().join(name);
            std::fs::write(&path, text.join("\n")).unwrap();
            let _ = Inventory::load(path.to_str().unwrap(), &ExtraVars::default());
        }
    }

    #[test]
    fn any_extra_variable_does_not_panic(option in line()) {
        let _ = ExtraVars::parse(&[option]);
    }

    #[test]
    fn numeric_range_has_expected_length(
        begin in 0u32..500, count in 1u32..60, step in 1u32..5, width in 1usize..5,
    ) {
        let end = begin + count;
        let (first, last) = (format!("{begin:0width$}"), format!("{end:0width$}"));
        prop_assume!(first.len() == last.len());
        let inventory = parse(&format!("n[{first}:{last}:{step}]x\n")).unwrap();
        let names: Vec<_> = inventory.hosts().map(|host| host.name().to_owned()).collect();
        let padded = first.len() > 1 && first.starts_with('0');
        let digits = if padded { first.len() } else { 0 };
        let wanted: Vec<_> = (begin..=end)
            .step_by(step as usize)
            .map(|number| format!("n{number:0digits$}x"))
            .collect();
        prop_assert_eq!(names, wanted);
    }

    /// Quoted strings keep their content.
    #[test]
    fn quoted_string_round_trips(text in "[^\\r\\n\\x00'\"\\\\]{0,20}") {
        let inventory = parse(&format!("h v='\"{text}\"'\n")).unwrap();
        let var = inventory.host("h").unwrap().var("v").unwrap();
        prop_assert_eq!(var.value.as_str(), Some(text.as_str()));
    }

    #[test]
    fn number_round_trips(number in any::<i64>(), fraction in any::<f64>()) {
        prop_assume!(fraction.is_finite());
        let inventory = parse(&format!("h i={number} f={fraction:e}\n")).unwrap();
        let var = |name| inventory.host("h").unwrap().var(name).unwrap().value.clone();
        prop_assert_eq!(var("i").as_i64(), Some(number));
        prop_assert_eq!(var("f").as_f64(), Some(fraction));
    }

    /// Every host is below `all` exactly once, and in the groups that name it.
    #[test]
    fn every_host_is_listed_once(members in prop::collection::vec((0usize..6, 0usize..8), 0..30)) {
        let mut text = String::from("[g0]\n[g1]\n[g2]\n[g3]\n[g4]\n[g5]\n");
        for (group, host) in &members {
            writeln!(text, "[g{group}]\nh{host}").unwrap();
        }
        let inventory = parse(&text).unwrap();
        let mut names: Vec<_> = inventory.hosts().map(|host| host.name()).collect();
        names.sort_unstable();
        let mut wanted: Vec<_> = members.iter().map(|(_, host)| format!("h{host}")).collect();
        wanted.sort_unstable();
        wanted.dedup();
        prop_assert_eq!(&names, &wanted);
        for (group, host) in &members {
            let (host, group) = (format!("h{host}"), format!("g{group}"));
            let inside = inventory.host(&host).unwrap().in_group(&group);
            prop_assert!(inside);
        }
    }
}

/// Reads 10,000 hosts, or 100,000 with `MESOFORM_LONG=1`, so that an algorithm with quadratic time
/// would take hours. The time limit allows for debug builds on a busy machine.
#[test]
fn large_inventories_are_read() {
    let racks =
        if std::env::var("MESOFORM_LONG").is_ok_and(|long| long == "1") { 1000 } else { 100 };
    // The unknown variable `ansible_odd` causes a search for similar names.
    let mut text = String::from("[all:vars]\nuser=root\n");
    for rack in 0..racks {
        writeln!(text, "[rack{rack}]").unwrap();
        for host in 0..100 {
            writeln!(
                text,
                "h{rack}-{host} ansible_host=10.{}.{}.{host} zoo_id={host} ansible_odd=1",
                rack / 100,
                rack % 100
            )
            .unwrap();
        }
        writeln!(text, "[rack{rack}:vars]\nrack={rack}").unwrap();
    }
    text.push_str("[site:children]\n");
    (0..racks).for_each(|rack| writeln!(text, "rack{rack}").unwrap());
    writeln!(text, "[again]\nh[0:{}]-[0:99]", racks - 1).unwrap();
    let begin = Instant::now();
    let inventory = parse(&text).unwrap();
    let read = begin.elapsed();
    assert_eq!(inventory.hosts().count(), racks * 100);
    assert_eq!(inventory.select("site:&again:!rack0").unwrap().len(), racks * 100 - 100);
    assert_eq!(inventory.select("h1-*").unwrap().len(), 100);
    assert!(inventory.list_json().len() > racks * 10_000);
    assert!(begin.elapsed() < Duration::from_secs(120), "{:?}", begin.elapsed());
    eprintln!("{racks}00 hosts: read in {read:?}, with patterns and output {:?}", begin.elapsed());
}

/// A long chain of groups must not exhaust the stack.
#[test]
fn deep_groups_are_supported() {
    let mut text = String::from("[g0]\nh\n");
    (1..5_000).for_each(|i| writeln!(text, "[g{i}:children]\ng{}", i - 1).unwrap());
    let inventory = parse(&text).unwrap();
    assert_eq!(inventory.group("g4999").unwrap().hosts().len(), 1);
    assert_eq!(inventory.host("h").unwrap().groups().count(), 5_000);
    assert!(inventory.graph().ends_with("--h"));
}
