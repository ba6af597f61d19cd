//! Snapshots of the rendered documents (user data). A snapshot diff shows how a code change affects
//! the hosts of users.

use crate::support::{Cluster, EXTRA_FILES_AND_UNITS, FIVE_MASTERS, ONE_HOST, THREE_MASTERS};
use mesoform_render::{Dialect, Entry, tree};

#[test]
fn single_host_with_all_services() {
    let cluster = Cluster::of(ONE_HOST);
    insta::assert_snapshot!(cluster.document(Dialect::CloudConfig, "m1", None));
}

#[test]
fn master_and_aarch64_agent() {
    let cluster = Cluster::of(THREE_MASTERS);
    let both = ["m2.example.org", "a1"];
    for (dialect, name) in [
        (Dialect::CloudConfig, "three_cloud_config"),
        (Dialect::Coreos, "three_coreos"),
        (Dialect::Ignition, "three_ignition"),
    ] {
        let text = both.map(|host| cluster.document(dialect, host, None)).join("\n");
        insta::assert_snapshot!(name, text);
    }
}

#[test]
fn one_of_five_masters() {
    let cluster = Cluster::of(FIVE_MASTERS);
    insta::assert_snapshot!(cluster.document(Dialect::CloudConfig, "m5", None));
}

#[test]
fn extra_files_and_units() {
    let text = Cluster::of(EXTRA_FILES_AND_UNITS).document(Dialect::CloudConfig, "m1", None);
    // Leave out mesoform's own files, which do not depend on the extra files and units.
    let added = |part: &&str| {
        !part.starts_with("/etc/mesoform") && !part.contains("mesoform: change the template")
    };
    let parts = text.split("  - path: ").filter(added);
    insta::assert_snapshot!(parts.collect::<Vec<_>>().join("  - path: "));
}

/// The snapshot has contents only for the files of systemd-sysusers and systemd-tmpfiles, which begin
/// with `# a1 of`. The other snapshots contain all other files.
#[test]
fn file_tree_of_units() {
    let cluster = Cluster::of(THREE_MASTERS);
    let tree = tree(&cluster.boot_config(cluster.spec.host("a1").unwrap()));
    let mut text = String::new();
    for (path, entry) in tree.0 {
        let path = path.display();
        let shown = match entry {
            Entry::Link { target } => format!("{path} -> {}\n", target.display()),
            Entry::File { ownership, content } if content.starts_with("# a1 of") => {
                format!("{path} {:04o}\n{content}", ownership.mode)
            }
            Entry::File { ownership, .. } => format!("{path} {:04o}\n", ownership.mode),
        };
        text.push_str(&shown);
    }
    insta::assert_snapshot!(text);
}
