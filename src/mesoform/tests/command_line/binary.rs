//! How mesoform finds the binary for hosts, and the messages if there is none.

use crate::kit::{CommandOutput, Folder, REFUSED, USAGE};
use mesoform_artifact::VERSION_MARKER;
use std::process::Command;

const HOSTS: &str = "[masters]\nm1 ansible_host=127.0.0.1 ansible_port=1\n";
const URL: &str = "-e mesoform_artifact_url=http://10.0.0.9/";

/// A folder with files that look like static binaries for both architectures.
fn folder_with_valid_binaries() -> Folder {
    let folder = Folder::with_binaries(HOSTS);
    for arch in ["x86_64", "aarch64"] {
        let name = format!("mesoform-{}-{arch}-unknown-linux-musl", env!("CARGO_PKG_VERSION"));
        let elf_header = std::fs::read(folder.path().join(name)).unwrap();
        folder.write(arch, &[&elf_header, VERSION_MARKER.as_bytes()].concat());
    }
    folder
}

#[test]
fn documents_contain_hash_of_named_binary() {
    let folder = folder_with_valid_binaries();
    let sum = CommandOutput::of(Command::new("sha256sum").arg(folder.path().join("x86_64")));
    let sum = sum.stdout.split(' ').next().unwrap();
    let render = |args: &str| folder.call(&format!("render --plan -i hosts.ini {args}"));
    for args in ["--binary x86_64", "--binary aarch64 --binary x86_64"] {
        let plan = render(args).expect_code(0).stdout;
        assert!(plan.contains(sum), "{plan}");
    }
    let other = render("--binary aarch64").expect_code(REFUSED).stderr;
    assert!(other.contains("--binary names no binary for x86_64 hosts, only aarch64"), "{other}");
}

#[test]
fn unusable_binary_is_refused_before_connecting() {
    let folder = Folder::with_binaries(HOSTS);
    folder.write("script", b"#!/bin/sh\n");
    folder.write("document", b"#cloud-config\nhostname: a\n");
    let binary_without_marker =
        format!("mesoform-{}-x86_64-unknown-linux-musl", env!("CARGO_PKG_VERSION"));
    for command in ["up", "render --plan", "serve", "push document"] {
        for (file, cause) in [
            ("script", "not a Linux executable"),
            ("/bin/sh", "dynamically linked"),
            (binary_without_marker.as_str(), "not mesoform"),
            ("none", "No such file"),
        ] {
            let line = format!("{command} -i hosts.ini --binary {file}");
            let result = folder.call(&line).expect_code(REFUSED);
            assert!(result.stderr.contains(&format!("{file}: ")), "{line}: {result:?}");
            assert!(result.stderr.contains(cause), "{line}: {result:?}");
        }
    }
    let error = folder.call("up --binary script").expect_code(USAGE).stderr;
    assert!(error.contains("--binary need an inventory"), "{error}");
}

#[test]
fn binary_is_required_only_for_plans_and_download_urls() {
    let folder = Folder::with_inventory(HOSTS);
    for format in ["cloud-config", "ignition", "units"] {
        let result = folder.call(&format!("render --{format} -i hosts.ini")).expect_code(0);
        assert!(result.stderr.contains("not included: the binary"), "{result:?}");
        assert!(!result.stdout.contains("/opt/mesoform/versions/mesoform"), "{}", result.stdout);
        let with_url =
            folder.call(&format!("render --{format} -i hosts.ini {URL}")).expect_code(REFUSED);
        assert!(
            with_url.stderr.contains("the output contains the hash of the binary for hosts"),
            "{with_url:?}"
        );
    }
    folder.call("render --plan -i hosts.ini").expect_code(REFUSED);
}

/// The test installs only the `mesoform` executable, as `cargo install` does.
#[test]
fn installed_static_program_is_used_for_hosts() {
    let folder = Folder::with_inventory(HOSTS);
    let program = folder.install_program();
    let mut command = Command::new(&program);
    let arch = format!("mesoform_arch={}", std::env::consts::ARCH);
    command.args(["render", "--plan", "-i", "hosts.ini", "-e", &arch]);
    command.current_dir(folder.path()).env_remove("MESOFORM_DIST");
    let result = CommandOutput::of(&mut command);
    if cfg!(target_env = "musl") {
        let sum = CommandOutput::of(Command::new("sha256sum").arg(&program)).stdout;
        let plan = result.expect_code(0).stdout;
        assert!(plan.contains(sum.split(' ').next().unwrap()), "{plan}");
    } else {
        let message = result.expect_code(REFUSED).stderr;
        assert_eq!(message.lines().count(), 1, "{message}");
        assert!(message.contains("rustup target add"), "{message}");
    }
}

/// A statically linked program is itself the binary for hosts of its own architecture, so the test
/// uses another architecture.
#[test]
fn error_for_missing_binary_says_how_to_get_one() {
    let folder = Folder::with_inventory(HOSTS);
    let mut command = Command::new(folder.install_program());
    let other = if std::env::consts::ARCH == "x86_64" { "aarch64" } else { "x86_64" };
    command.args(["render", "--plan", "-i", "hosts.ini", "-e", &format!("mesoform_arch={other}")]);
    command.current_dir(folder.path()).env_remove("MESOFORM_DIST");
    let message = CommandOutput::of(&mut command).expect_code(REFUSED).stderr;
    assert_eq!(message.lines().count(), 1, "{message}");
    for solution in ["--binary FILE", "mesoform_artifact_url=https://", "cargo run -- bundle"] {
        assert!(message.contains(solution), "{solution}: {message}");
    }
}
