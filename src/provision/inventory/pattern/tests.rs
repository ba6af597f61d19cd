use super::inline_pattern_files;
use crate::{ExtraVars, Inventory};
use serde_json::Map;
use std::path::Path;

fn inventory() -> Inventory {
    let text = "solo\n[web]\nweb[1:3]\n[db]\ndb1\nweb3\n[empty]\n[site:children]\nweb\ndb\n";
    Inventory::parse(text, Path::new("hosts.ini"), &ExtraVars::default()).unwrap()
}

fn select(pattern: &str) -> String {
    inventory().select(pattern).map_or_else(|e| e.to_string(), |hosts| hosts.join(" "))
}

#[test]
fn patterns_as_ansible_evaluates_them() {
    assert_eq!(select("all"), "solo web1 web2 web3 db1");
    assert_eq!(select("web"), "web1 web2 web3");
    assert_eq!(select("site:!db"), "web1 web2");
    assert_eq!(select("!db,site"), "web1 web2");
    assert_eq!(select("site:&db"), "web3 db1");
    assert_eq!(select("!web"), "solo db1");
    assert_eq!(select("web[0]"), "web1");
    assert_eq!(select("web[-1]"), "web3");
    assert_eq!(select("web[1:]"), "web2 web3");
    assert_eq!(select("web[0:1],db1"), "web1 web2 db1");
    assert_eq!(select("~(web|db)1$"), "web1 db1");
    assert_eq!(select("*[0]"), "solo");
    assert_eq!(select("we?2"), "web2");
    assert_eq!(select("db1,web1,db1"), "db1 web1");
}

#[test]
fn all_kinds_of_pattern_match_added_groups_and_hosts() {
    let mut inventory = inventory();
    for (name, group) in [("new1", "web"), ("new2", "debian")] {
        inventory.add_host(name, &Map::new(), &[group.to_owned()]).unwrap();
    }
    for name in ["web1", "db1"] {
        inventory.add_to_group(name, "debian", &["all".to_owned()]).unwrap();
    }
    let matched = |pattern: &str| inventory.match_pattern(pattern).unwrap().hosts.join(" ");
    assert_eq!(matched("all"), "new1 new2 solo web1 db1 web2 web3");
    assert_eq!(matched("all:!new1:!site"), "new2 solo");
    assert_eq!(matched("web:&debian"), "web1");
    assert_eq!(matched("!debian"), "new1 solo web2 web3");
    assert_eq!(matched("new2,web1"), "new2 web1");
    assert_eq!(matched("n*:deb*"), "new1 new2 web1 db1");
    assert_eq!(matched("web[3]"), "new1");
    assert_eq!(matched("debian[-1]"), "db1");
}

#[test]
fn pattern_part_without_match_is_an_error() {
    let web2 = select("wbe2");
    assert_eq!(web2, "--limit: the pattern 'wbe2' matches no host; did you mean 'web2'?");
    assert!(select("all:!web33").contains("did you mean 'web3'?"), "{}", select("all:!web33"));
    assert!(select("web[:9]").contains("matches no host"));
    assert!(select("empty").contains("matches no host"));
    assert!(select("web[7]").contains("only 3 hosts match"));
    let none = select("web:!web");
    assert!(none.contains("excludes all hosts"), "{none}");
    assert!(select("~(").contains("is not valid"));
    assert!(select("@/no/such/file").contains("file with patterns does not exist"));
    assert_eq!(inventory().match_pattern("web,nix").unwrap().unmatched, ["nix"]);
}

#[test]
fn localhost_need_not_be_in_the_inventory() {
    assert_eq!(select("db:!localhost"), "db1 web3");
    assert!(select("localhost").contains("matches no host"), "{}", select("localhost"));
    let for_play = |pattern: &str| inventory().select_for_play(pattern).unwrap().join(" ");
    assert_eq!(for_play("localhost"), "localhost");
    assert_eq!(for_play("db1,127.0.0.1"), "db1 127.0.0.1");
}

/// A `--limit` file with many unknown hosts must not take minutes to report.
#[test]
fn only_the_first_misspelt_names_get_suggestions() {
    let error = select(&["wbe2"; 30].join(","));
    assert_eq!(error.lines().count(), 30, "{error}");
    assert_eq!(error.matches("did you mean").count(), 10, "{error}");
}

#[test]
fn pattern_file_has_one_part_per_line() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "web1\n\n db \n!web3\n").unwrap();
    let pattern = format!("@{}", file.path().display());
    assert_eq!(select(&pattern), "web1 db1");
    assert_eq!(inline_pattern_files(&pattern).unwrap(), "web1,db,!web3,");
    assert_eq!(inline_pattern_files("web:db").unwrap(), "web:db");
}
