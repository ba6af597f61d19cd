use super::ansible::Ansible;
use super::load;
use mesoform_inventory::Value;
use std::path::Path;

#[test]
#[ignore = "needs ansible"]
fn patterns_select_same_hosts() {
    let Some(ansible) = Ansible::find() else { return };
    let patterns: Vec<&str> = include_str!("patterns.txt").lines().collect();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let sources: Vec<String> = ["nested.ini", "var_files/hosts.ini", "groups.ini"]
        .map(|name| folder.join("fixtures").join(name).to_str().unwrap().to_owned())
        .into();
    let inputs: Vec<Vec<&str>> = sources
        .iter()
        .map(|source| std::iter::once(source.as_str()).chain(patterns.iter().copied()).collect())
        .collect();
    let results = ansible.run_oracle("select", &inputs);
    for (source, results) in sources.iter().zip(results) {
        let inventory = load(source, &[]);
        for (pattern, theirs) in patterns.iter().zip(results.as_array().unwrap()) {
            // For deeper groups, Ansible's order depends on memory addresses and changes between
            // runs.
            let has_random_order = source.ends_with("nested.ini");
            if has_random_order && pattern.starts_with("*[") {
                continue;
            }
            match inventory.match_pattern(pattern) {
                Ok(ours) if has_random_order => {
                    assert_eq!(sorted(&ours.hosts.into()), sorted(theirs), "{source} {pattern}");
                }
                Ok(ours) => assert_eq!(&Value::from(ours.hosts), theirs, "{source} {pattern}"),
                Err(ours) => assert!(theirs.is_string(), "{source} {pattern} {theirs}: {ours}"),
            }
        }
    }
}

fn sorted(names: &Value) -> Vec<&str> {
    let mut names: Vec<&str> = names.as_array().unwrap().iter().filter_map(Value::as_str).collect();
    names.sort_unstable();
    names
}
