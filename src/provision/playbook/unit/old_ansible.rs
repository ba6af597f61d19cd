//! Old playbooks write the same files as in old versions of Ansible.

use super::ansible::{Version, is_long_run};
use super::harness::Site;

/// Installing old versions takes a minute, so this test runs only if `MESOFORM_LONG` is set.
#[test]
#[ignore = "needs ansible"]
fn old_playbooks_run_as_in_old_versions() {
    if !is_long_run() {
        return;
    }
    let out = tempfile::tempdir().unwrap();
    let main = include_str!("ansible/old/main.yml");
    let site = Site::new(&[
        ("site.yml", "- include: main.yml\n"),
        ("main.yml", &main.replace("OUT", &out.path().display().to_string())),
        ("more.yml", include_str!("ansible/old/more.yml")),
        ("results.j2", include_str!("ansible/old/results.j2")),
    ]);
    // Removes the files, which the next run writes again.
    let take_results = || {
        ["results", "tries"].map(|name| {
            let text = std::fs::read_to_string(out.path().join(name)).unwrap_or_default();
            drop(std::fs::remove_file(out.path().join(name)));
            text
        })
    };
    site.run("a\n");
    let ours = take_results();
    for version in [Version::V1_9, Version::V2_7] {
        let Some(ansible) = version.install() else { continue };
        let lines = ansible.run(&site, "a\n", &[]).lines;
        assert_eq!(ours, take_results(), "{version:?} on the right: {lines:?}");
    }
}
