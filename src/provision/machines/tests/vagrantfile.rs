//! Tests of the Vagrantfile. Vagrant itself validates it for the providers that can be installed on
//! the test machine. A snapshot has the settings for the other providers, and for other processors.

#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "tests print, and fail by panicking")]

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(path)
}

/// Installs Vagrant if necessary. Returns false if this is not possible; in CI, the test fails instead.
fn has_vagrant() -> bool {
    mesoform_skip::installed_by("vagrant.sh").is_some()
}

/// A folder with the Vagrantfile and these options.
fn folder(options: &str) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let copy = folder.path().join("Vagrantfile");
    std::fs::copy(repository("vagrant/Vagrantfile"), copy).unwrap();
    std::fs::write(folder.path().join("machines.json"), options).unwrap();
    folder
}

fn output_text(output: &Output) -> String {
    let texts = [&output.stdout, &output.stderr].map(|text| String::from_utf8_lossy(text));
    texts.concat()
}

#[test]
#[ignore = "needs vagrant"]
fn vagrant_accepts_the_vagrantfile() {
    if !has_vagrant() {
        return;
    }
    let validate = |provider: &str, cpu: &str| {
        let folder = folder(&format!(r#"{{"provider": "{provider}", "emulate": true}}"#));
        // The folder `documents` contains cloud-init user data, but not the mesoform binary. This
        // is the state after the binary was deleted.
        std::fs::create_dir(folder.path().join("documents")).unwrap();
        std::fs::write(folder.path().join("documents/node1.yaml"), "#cloud-config\n").unwrap();
        // Vagrant runs `VBoxManage` to get its version before it validates the file.
        let program = folder.path().join("VBoxManage");
        std::fs::write(&program, "#!/bin/sh\necho 7.0.20r163906\n").unwrap();
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
        let path = format!("{}:{}", folder.path().display(), std::env::var("PATH").unwrap());
        // The Vagrantfile chooses its settings by the processor of the host, as Ruby reports it.
        let host = folder.path().join("host.rb");
        std::fs::write(&host, format!("RbConfig::CONFIG['host_cpu'] = '{cpu}'\n")).unwrap();
        let mut vagrant = Command::new("vagrant");
        vagrant.arg("validate").current_dir(&folder).env("PATH", path);
        vagrant.env("RUBYOPT", format!("-r{}", host.display()));
        vagrant.env("VAGRANT_HOME", folder.path()).env("VAGRANT_CHECKPOINT_DISABLE", "1");
        let output = vagrant.output().unwrap();
        assert!(output.status.success(), "{provider} on {cpu}: {}", output_text(&output));
    };
    std::thread::scope(|scope| {
        for (provider, cpu) in
            [("libvirt", "x86_64"), ("libvirt", "aarch64"), ("virtualbox", "x86_64")]
        {
            scope.spawn(move || validate(provider, cpu));
        }
    });
}

#[test]
#[ignore = "needs vagrant"]
fn settings_match_the_snapshot() {
    if !has_vagrant() {
        return;
    }
    let mut all = String::new();
    for (provider, cpu, os, options) in [
        ("vmware_desktop", "arm64", "darwin23", "{}"),
        ("libvirt", "aarch64", "linux-gnu", r#"{"count": 1}"#),
        ("qemu", "arm64", "darwin23", r#"{"count": 1}"#),
        (
            "virtualbox",
            "arm64",
            "darwin23",
            r#"{"count": 1, "box_url": "https://example.org/a.box"}"#,
        ),
        (
            "qemu",
            "x86_64",
            "linux-gnu",
            r#"{"count": 1, "memory": 512, "box": "my/box", "emulate": true}"#,
        ),
    ] {
        let folder = folder(options);
        // This script runs the Vagrantfile without Vagrant, and prints the settings.
        let mut ruby = Command::new("ruby");
        ruby.arg(repository("src/provision/machines/tests/record.rb"))
            .arg(folder.path().join("Vagrantfile"));
        let output = ruby.args([provider, cpu, os]).output().unwrap();
        assert!(output.status.success(), "{}", output_text(&output));
        all += &format!("# {provider} on {os} ({cpu}) with {options}\n{}\n", output_text(&output));
    }
    insta::assert_snapshot!(all);
}
