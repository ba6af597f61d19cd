//! Errors of `mesoform backup` and `mesoform restore`. No test needs a running host.

use crate::kit::{CommandOutput, Folder, REFUSED, UNREACHABLE};

/// The cluster is named after the file, `hosts.ini`.
const HOSTS: &str = "[masters]\na ansible_host=127.0.0.1 ansible_port=1\n";
const HEADER: &str = "mesoform quorum backup
{\"format\":1,\"cluster\":\"prod\",\"cluster_id\":\"abc\",\"revision\":7,\"applied\":9,\"made\":1700000000,\"version\":\"0.1.0\"}
";
/// The digest of the first 512 bytes of the backup: the header, padded with zeros.
const DIGEST: &str = "ccee47f65aeb312d1fe88eb430262040caa0449f423c5334784e489e42f7810f";

/// An empty backup of the cluster `prod`.
fn backup_of_prod() -> Vec<u8> {
    let mut bytes = HEADER.as_bytes().to_vec();
    bytes.resize(512, 0);
    let byte = |start: usize| u8::from_str_radix(&DIGEST[start..start + 2], 16).unwrap();
    bytes.extend((0..DIGEST.len()).step_by(2).map(byte));
    bytes
}

fn restore(content: &[u8], options: &str) -> CommandOutput {
    let folder = Folder::with_inventory(HOSTS);
    folder.write("quorum.backup", content);
    folder.call(&format!("restore quorum.backup -i hosts.ini {options}"))
}

#[test]
fn incomplete_backup_is_refused() {
    let complete = backup_of_prod();
    let mut damaged = complete.clone();
    damaged[300] ^= 1;
    for (content, cause, remedy) in [
        (&b""[..], "not a backup of a mesoform quorum", "`mesoform backup`"),
        (&b"PK etcd"[..], "not a backup of a mesoform quorum", "`mesoform backup`"),
        (&complete[..100], "header is damaged", "an older backup"),
        (&complete[..500], "incomplete backup", "an older backup"),
        (&damaged, "its checksum is wrong", "an older backup"),
    ] {
        let result = restore(content, "--yes").expect_code(REFUSED);
        let line = result.stderr.trim_end();
        assert!(line.starts_with("mesoform: quorum.backup: "), "{result:?}");
        assert!(
            line.contains(cause) && line.contains(remedy) && !line.contains('\n'),
            "{result:?}"
        );
    }
    let folder = Folder::with_inventory(HOSTS);
    for (line, message) in [
        ("restore none -i hosts.ini", "cannot read none: No such file"),
        ("restore . -i hosts.ini", ". is a directory; name a file"),
        ("restore /dev/null -i hosts.ini", "/dev/null is not a regular file"),
        ("backup -o . -i hosts.ini", "name the file for the backup"),
        ("backup -o /tmp -i hosts.ini", "/tmp is a folder; name a file in it"),
        ("backup -o /dev/null -i hosts.ini", "/dev/null is not a regular file; name the file"),
        ("backup -o /dev/stdout -i hosts.ini", "/dev/stdout is not a regular file; name the file"),
        ("backup -o none/b -i hosts.ini", "cannot write none/b: No such file"),
    ] {
        let result = folder.call(line).expect_code(REFUSED);
        assert!(result.stderr.contains(message), "{line}: {result:?}");
    }
    assert_eq!(folder.names(), ["hosts.ini"], "no file was created");
}

#[test]
fn backup_of_other_cluster_needs_its_name() {
    let message = "quorum.backup is a backup of the cluster `prod`, but the inventory describes \
        `hosts`; to use it anyway, add --from-cluster prod";
    for options in ["", "--yes", "--yes --overwrite", "--yes --from-cluster hosts"] {
        let result = restore(&backup_of_prod(), options).expect_code(REFUSED);
        let wrong_name_message =
            "is a backup of the cluster `prod`, but --from-cluster names `hosts`";
        let message = if options.contains("from") { wrong_name_message } else { message };
        assert!(result.stderr.contains(message), "{options}: {result:?}");
    }
    // The backup is accepted, so the unreachable hosts cause the error.
    let result = restore(&backup_of_prod(), "--yes --from-cluster prod").expect_code(UNREACHABLE);
    assert!(!result.stderr.contains("--from-cluster"), "{result:?}");
    let result =
        restore(&backup_of_prod(), "--yes -e mesoform_cluster_name=prod").expect_code(UNREACHABLE);
    assert!(!result.stderr.contains("--from-cluster"), "{result:?}");
}

#[test]
fn restore_refuses_limit_without_all_voters() {
    let host = |n: u8| {
        format!("h{n} ansible_host=127.0.0.1 ansible_port=1 mesoform_address=192.0.2.{n}\n")
    };
    let masters: String = (1..=3).map(host).collect();
    let folder = Folder::with_inventory(&format!("[masters]\n{masters}[agents]\n{}", host(4)));
    folder.write("quorum.backup", &backup_of_prod());
    let restore = "restore quorum.backup -i hosts.ini --yes --overwrite --from-cluster prod";
    let result = folder.call(&format!("{restore} --limit h1,h4")).expect_code(REFUSED);
    assert!(result.stderr.contains("--limit excludes the voters h2, h3; "), "{result:?}");
    // With other hosts excluded, the unreachable voters cause the error.
    folder.call(&format!("{restore} --limit masters")).expect_code(UNREACHABLE);
}

#[test]
fn failed_backup_keeps_existing_file() {
    let folder = Folder::with_inventory(HOSTS);
    folder.write("quorum.backup", b"the last one");
    let result = folder.call("backup -o quorum.backup -i hosts.ini").expect_code(UNREACHABLE);
    let expected = "quorum.backup: no running voter with data can be reached";
    assert!(result.stderr.contains(expected), "{result:?}");
    let mut names = folder.names();
    names.sort();
    assert_eq!(names, ["hosts.ini", "quorum.backup"]);
    assert_eq!(folder.read("quorum.backup"), "the last one");
}
