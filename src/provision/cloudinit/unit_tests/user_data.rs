//! MIME parts, scripts and templates.

use super::fake::FakeHost;
use super::mistakes::errors;
use crate::host::STATE_DIR;
use crate::{Document, unpack};

const SCRIPT: &str = "#!/bin/sh\n";
/// [`SCRIPT`] with gzip and base64.
const PACKED: &str = "H4sIAAAAAAAAA1NW1E/KzNMvzuACAB2d+wQKAAAA";

/// Each part is its subtype of `text`, which further headers may follow, and its body.
fn message(parts: &[(&str, &str)]) -> String {
    let part = |(kind, body): &(&str, &str)| {
        format!("--LIMIT\r\nContent-Type: text/{kind}\r\n\r\n{body}\r\n")
    };
    let parts: String = parts.iter().map(part).collect();
    format!(
        "Content-Type: multipart/mixed;\n boundary=\"LIMIT\"\nMIME-Version: 1.0\r\n\r\n{parts}--LIMIT--\r\n"
    )
}

/// Applies a document, and returns the commands that have run.
fn commands(host: &FakeHost, text: &str) -> String {
    host.apply(text);
    host.take_commands().join(" ").replace(&format!("{STATE_DIR}/"), "")
}

fn script(host: &FakeHost, name: &str) -> String {
    host.read(&format!("{STATE_DIR}/scripts/{name}"))
}

#[test]
fn scripts_run_in_order_and_as_often_as_their_type_says() {
    let text = message(&[
        ("x-shellscript; name=z", SCRIPT),
        ("plain", SCRIPT),
        ("cloud-config", "{bootcmd: [a], runcmd: [date]}"),
        ("x-shellscript-per-instance; name=a", SCRIPT),
        ("x-shellscript-per-boot; name=../b", SCRIPT),
        ("x-shellscript-per-once; name=c", SCRIPT),
        ("cloud-boothook; name=d", SCRIPT),
    ]);
    let all = "boothook/005-d /bin/sh bootcmd per-once/c per-boot/b per-instance/a scripts/part-002 scripts/runcmd scripts/z";
    let (host, failing) = (FakeHost::new(), format!("{STATE_DIR}/scripts/part-002"));
    host.set_broken(&failing, true);
    assert_eq!(commands(&host, &text), all);
    host.set_broken(&failing, false);
    assert_eq!(commands(&host, &text), "scripts/part-002");
    assert_eq!(commands(&host, &text.replace("LIMIT", "OTHER")), "");
    assert_eq!(commands(&host, &text.replace("date", "id")), all.replace("per-once/c ", ""));
}

#[test]
fn encodings_are_removed() {
    assert_eq!(unpack(PACKED.into()).unwrap(), SCRIPT.as_bytes());
    assert!(unpack(PACKED[..16].into()).is_err());
    for text in [
        "#!/bin/sh\r\n".to_owned(),
        message(&[("plain\nContent-Transfer-Encoding: quoted-printable", "=23!/bin=\n/sh\n")]),
        message(&[("gzip\nContent-Transfer-Encoding: base64", PACKED)])
            .replace("text/", "application/"),
        message(&[("mixed; boundary=b", "--b\n\n#!/bin/sh\n\n--b")]).replace("text/", "multipart/"),
    ] {
        let host = FakeHost::new();
        host.apply(&text);
        assert_eq!(script(&host, "part-001"), SCRIPT, "{text}");
    }
}

#[test]
fn each_part_says_how_it_is_merged() {
    for (header, own, expected) in [
        ("", "~", "c"),
        ("list(append)+dict()", "~", "a b"),
        ("list(append)+dict(replace,recurse_list)", "~", "c"),
        ("list(append)+dict(recurse_array)", "~", "a b c"),
        ("list(append)+dict(recurse_array)", "[{name: list, settings: [prepend]}]", "c a b"),
        ("", "[[dict, recurse_list], [list]]", "c b"),
        ("", "Dict(recurse-list) + list(recurse_str) + str(append)", "ac b"),
    ] {
        let host = FakeHost::new();
        host.apply(&message(&[
            ("cloud-config", "runcmd: [a, b]"),
            (
                &format!("cloud-config\nX-Merge-Type: {header}"),
                &format!("runcmd: [c]\nmerge_how: {own}"),
            ),
        ]));
        assert_eq!(
            script(&host, "runcmd"),
            format!("{SCRIPT}{}\n", expected.replace(' ', "\n")),
            "{header} {own}"
        );
    }
}

#[test]
fn errors_name_the_part_and_its_line() {
    let found = errors(&message(&[
        ("cloud-config; name=a.yaml", "\nruncmds: []"),
        ("x-shellscript", "date"),
        ("cloud-config", "merge_how: list(append)"),
        ("jinja2", "## template: jinja\n#cloud-config\n{{ distro }}: 1"),
    ]));
    let expected = [
        "a.yaml:2: runcmds",
        "part-002:1: the script",
        "part-003:1: merge_how",
        "part-004:3: debian",
    ];
    assert_eq!(found.len(), expected.len(), "{found:?}");
    for (error, start) in found.iter().zip(expected) {
        assert!(error.starts_with(&format!("d.yaml: {start}")), "{error}");
    }
    assert!(errors(&message(&[]))[0].contains("has no parts"));
}

#[test]
fn template_sees_the_name_from_before_the_renaming() {
    let host = FakeHost::new();
    for role in ["web", "db"] {
        host.apply(&format!(
            "## template: jinja\n#cloud-config\nhostname: {role}-{{{{ v1.local_hostname }}}}\n"
        ));
        assert_eq!(host.read("/etc/hostname"), format!("{role}-old\n"));
    }
}

#[test]
fn data_of_the_cloud_comes_only_from_the_file_of_cloud_init() {
    let text =
        "## template: jinja\n#!/bin/sh\n{{ ds.meta_data.a_b }} {{ region | default('x') }}\n\n";
    Document::check("d", text).unwrap();
    assert!(Document::check("d", "## template: jinja\n{% if %}").is_err());
    assert!(errors(text)[0].contains("uses ds.meta_data.a_b, region, which"));
    let host = FakeHost::new();
    let data = r#"{"ds": {"meta-data": {"a-b": 1}}, "v1": {"region": "north"}}"#;
    host.put("/run/cloud-init/instance-data-sensitive.json", data);
    host.apply(text);
    assert_eq!(script(&host, "part-001"), "#!/bin/sh\n1 north\n\n");
    let error = Document::parse("d", &text.replace("a_b", "typo"), &host).unwrap_err();
    assert!(error.to_string().contains("typo"), "{error}");
}
