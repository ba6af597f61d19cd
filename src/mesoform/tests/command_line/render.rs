//! `mesoform render` as a user calls it.

use crate::kit::{Folder, REFUSED, USAGE};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

const HOSTS: &str = "[masters]\nm1 ansible_host=10.0.0.1\n[agents]\nm1\na1 ansible_host=10.0.0.2 \
                     mesoform_arch=arm64\n[all:vars]\nmesoform_artifact_url=http://10.0.0.9/{arch}\n";

/// The sorted file names in `folder`, without the hidden manifests of rendered files.
fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap();
    let mut names: Vec<String> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.retain(|name| !name.starts_with('.'));
    names.sort();
    names
}

#[test]
fn formats_are_written_to_stdout_or_files() {
    let folder = Folder::with_binaries(HOSTS);
    for (format, prefix, files) in [
        ("cloud-config", "#cloud-config\n# m1 of the cluster hosts", ["a1.yaml", "m1.yaml"]),
        ("coreos", "#cloud-config\n# m1 of the cluster hosts", ["a1.yaml", "m1.yaml"]),
        ("ignition", "{\n  \"ignition\": {\n    \"version\": \"3.3.0\"", ["a1.ign", "m1.ign"]),
        ("plan", "{\n  \"format\": 1,\n  \"cluster\": \"hosts\"", ["a1.json", "m1.json"]),
        ("units", "### m1: /etc/hostname (0644 root:root)\nm1\n", ["a1", "m1"]),
    ] {
        let render = |rest: &str| {
            folder
                .call_with_binaries(&format!("render --{format} -i hosts.ini {rest}"))
                .expect_code(0)
        };
        let one = render("--host m1").stdout;
        assert!(one.starts_with(prefix), "{one}");
        render("-o documents");
        let output_dir = folder.path().join("documents");
        assert_eq!(names(&output_dir), files);
        if format != "units" {
            assert_eq!(fs::read_to_string(output_dir.join(files[1])).unwrap(), one);
        }
        // Rendering again replaces the previous files only.
        let stray = output_dir.join("m1/etc/stray");
        if format == "units" {
            fs::write(&stray, "").unwrap();
        }
        render("-o documents");
        assert_eq!(stray.exists(), format == "units");
        fs::remove_dir_all(output_dir).unwrap();
    }
}

#[test]
fn documents_of_several_hosts_have_headers() {
    let folder = Folder::with_binaries(HOSTS);
    let all = folder.call_with_binaries("render --cloud-config -i hosts.ini").expect_code(0).stdout;
    let heads: Vec<&str> = all.lines().filter(|line| line.starts_with("---")).collect();
    assert_eq!(heads, ["--- # m1", "--- # a1"]);
    for format in ["ignition", "plan"] {
        let all = folder
            .call_with_binaries(&format!("render --{format} -i hosts.ini"))
            .expect_code(0)
            .stdout;
        let all: serde_json::Value = serde_json::from_str(&all).unwrap();
        let keys: Vec<&String> = all.as_object().unwrap().keys().collect();
        assert_eq!(keys, ["m1", "a1"], "{format}");
    }
}

/// Only the first `render` creates the CA and reports that. Each `render` of a boot document
/// reports the parts that the document lacks, such as certificates.
#[test]
fn omitted_parts_are_printed() {
    let folder = Folder::with_binaries(HOSTS);
    let first =
        folder.call_with_binaries("render --cloud-config -i hosts.ini --host m1").expect_code(0);
    let created = "created the CA and the password of the cluster \"hosts\"";
    assert!(first.stderr.contains(created), "{first:?}");
    let again =
        folder.call_with_binaries("render --cloud-config -i hosts.ini --host m1").expect_code(0);
    assert_eq!(again.stdout, first.stdout);
    assert!(!again.stderr.contains("created the CA"), "{again:?}");
    let expected = "not included: 6 certificates with their keys, 4 secret files";
    assert!(again.stderr.contains(expected), "{again:?}");
    assert!(again.stdout.contains("# Not included: 6 certificates with their keys, 4 secret"));
    let plan = folder.call_with_binaries("render --plan -i hosts.ini --host m1").expect_code(0);
    assert_eq!(plan.stderr, "");
    // Hosts of another architecture get another binary.
    let agent = folder
        .call_with_binaries("render --cloud-config -i hosts.ini --host a1 --limit-bytes 99999");
    assert!(agent.stdout.contains("http://10.0.0.9/aarch64\""), "{agent:?}");
    let without = folder.call_with_binaries(
        "render --cloud-config -i hosts.ini -e mesoform_artifact_url= --host a1",
    );
    assert!(without.stderr.contains("mesoform_artifact_url is \"\""), "{without:?}");
}

#[test]
fn render_errors_are_printed() {
    let folder = Folder::with_binaries(HOSTS);
    for (line, code, expected) in [
        ("render -i hosts.ini", USAGE, "--cloud-config"),
        ("render --plan --units -i hosts.ini", USAGE, "cannot be used with"),
        ("render --plan -i hosts.ini --host nobody", REFUSED, "the cluster has no host \"nobody\""),
        (
            "render --ignition -i hosts.ini --limit-bytes 900",
            REFUSED,
            "more than the limit of 900; the largest parts are: /etc",
        ),
        ("render --plan -i hosts.ini -e mesoform_arch=sparc", REFUSED, "x86_64 or aarch64"),
        (
            "render --plan -i hosts.ini -e mesoform_artifact_url=ftp://x",
            REFUSED,
            "set it to a URL (http:// or https://",
        ),
        (
            "render --plan -i hosts.ini -e mesoform_extra_cloud_config=x",
            REFUSED,
            "is not a dictionary",
        ),
    ] {
        let result = folder.call_with_binaries(line).expect_code(code);
        assert_eq!(result.stdout, "", "{line}");
        assert!(result.stderr.contains(expected), "{line}: {result:?}");
    }
    let other = folder.path().join("out/m1");
    fs::create_dir_all(&other).unwrap();
    let result = folder
        .call_with_binaries("render --units -i hosts.ini -o out --host m1")
        .expect_code(REFUSED);
    assert!(result.stderr.contains("out/m1 exists and was not rendered"), "{result:?}");
}

#[test]
fn file_tree_keeps_modes() {
    let folder = Folder::with_binaries(HOSTS);
    folder.call_with_binaries("render --units -i hosts.ini -o out").expect_code(0);
    let unit = folder.path().join("out/m1/etc/systemd/system/mesoform-master.service");
    assert_eq!(fs::metadata(unit).unwrap().permissions().mode() & 0o777, 0o644);
    let wants = folder.path().join("out/a1/etc/systemd/system/multi-user.target.wants");
    assert_eq!(
        names(&wants),
        ["mesoform-agent.service", "mesoform-artifact.service", "mesoform-dns.service"]
    );
}

/// Additional cloud-init modules from the inventory.
#[test]
fn extra_cloud_config_is_merged() {
    let folder = Folder::with_binaries(HOSTS);
    fs::create_dir(folder.path().join("group_vars")).unwrap();
    folder.write(
        "group_vars/all.yml",
        b"mesoform_extra_cloud_config:\n  packages: [jq]\n  users: [default, {name: ann}]\n  runcmd: [[echo, done]]\n",
    );
    let text = folder
        .call_with_binaries("render --cloud-config -i hosts.ini --host a1")
        .expect_code(0)
        .stdout;
    assert!(text.contains("\npackages:\n  - jq\n"), "{text}");
    assert!(text.contains("  - name: ann\n") && text.matches("- default\n").count() == 1, "{text}");
    assert!(text.contains("  - [echo, done]\n"), "{text}");
    let other =
        folder.call_with_binaries("render --ignition -i hosts.ini --host a1").expect_code(0);
    assert!(other.stderr.contains("mesoform_extra_cloud_config is not included"), "{other:?}");
}

/// Custom templates for units and documents, from the command line and from the inventory.
#[test]
fn custom_templates_override_embedded_ones() {
    let folder = Folder::with_binaries(HOSTS);
    let own = folder.path().join("own");
    fs::create_dir_all(own.join("boot")).unwrap();
    let template = own.join("boot/cloud-config.yml");
    fs::write(&template, "timezone: UTC\nhostname: {{ hostname }}-{{ cluster }}\n").unwrap();
    for option in ["--templates own", "-e mesoform_templates=own"] {
        let line = format!("render --cloud-config -i hosts.ini --host a1 {option}");
        let text = folder.call_with_binaries(&line).expect_code(0).stdout;
        assert!(text.contains("\ntimezone: UTC\nhostname: a1-hosts\n"), "{text}");
    }
    fs::write(&template, "a: b\nhostname: {{ hostnam }}\n").unwrap();
    let line = "render --cloud-config -i hosts.ini --host a1 -e mesoform_templates=own";
    let result = folder.call_with_binaries(line).expect_code(REFUSED);
    let expected = "own/boot/cloud-config.yml, line 2: undefined value: `hostnam` is undefined";
    assert!(result.stderr.contains(expected), "{result:?}");
    fs::write(&template, "- a\n").unwrap();
    let result = folder.call_with_binaries(line).expect_code(REFUSED);
    assert!(
        result.stderr.contains("template boot/cloud-config.yml: it does not render a mapping"),
        "{result:?}"
    );
}

#[test]
fn formats_for_flatcar_warn_about_automatic_reboots() {
    let folder = Folder::with_binaries(HOSTS);
    for (format, warns) in [("ignition", true), ("coreos", true), ("cloud-config", false)] {
        let output =
            folder.call_with_binaries(&format!("render --{format} -i hosts.ini")).expect_code(0);
        assert_eq!(output.stderr.contains("reboot window"), warns, "{output:?}");
    }
}
