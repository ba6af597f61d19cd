//! Runs `release/build` with a fake cargo, and the `install.sh` that it writes.

#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Output};
use tempfile::TempDir;

const BUILD: &str = "checkout/release/build v1.2.3 https://127.0.0.1/v1 dist";
const INSTALLED: &str = r#""$HOME/.local/bin/mesoform""#;
const LIST_FILES: &str = r#"find "$HOME" "$TMPDIR" -mindepth 1 -printf '%P\n'"#;

/// A tagged checkout with the scripts, and a home folder with a space in its name.
struct Machine(TempDir);

impl Machine {
    fn new() -> Self {
        let machine = Self(tempfile::tempdir().unwrap());
        machine.run(include_str!("release_scripts.sh"));
        machine
    }

    fn with_release() -> Self {
        let machine = Self::new();
        machine.run(BUILD);
        machine
    }

    fn output(&self, script: &str) -> Output {
        let folder = self.0.path();
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(folder).env_clear();
        shell.env("PATH", format!("{}/fakes:{}", folder.display(), std::env::var("PATH").unwrap()));
        shell.env("HOME", folder.join("my home")).env("TMPDIR", folder.join("my tmp"));
        shell.env("SCRIPTS", Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../release"));
        shell.output().unwrap()
    }

    #[track_caller]
    fn run(&self, script: &str) -> String {
        let output = self.output(script);
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    #[track_caller]
    fn expect_error(&self, script: &str, message: &str) {
        let output = self.output(script);
        let has_message = String::from_utf8_lossy(&output.stderr).contains(message);
        assert!(!output.status.success() && has_message, "{script}: {output:?}");
    }

    /// Serves the release, and returns a command that installs from there with `client`. Below
    /// `/cut/`, responses end early; below `/changed/`, they have a wrong byte.
    fn installer(&self, client: &str, path: &str) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, dist) = (listener.local_addr().unwrap(), self.0.path().join("dist"));
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map(Result::unwrap) {
                let lines = BufReader::new(&stream).lines().map(Result::unwrap);
                let request: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                let (path, name) = request[0].split(' ').nth(1).unwrap().rsplit_once('/').unwrap();
                let mut body = fs::read(dist.join(name)).unwrap();
                let length = body.len();
                match path {
                    "/cut" => body.truncate(length / 2),
                    "/changed" => body[length - 1] = b' ',
                    _ => {}
                }
                let head = format!("HTTP/1.0 200 OK\r\ncontent-length: {length}\r\n\r\n");
                stream.write_all(&[head.as_bytes(), &body].concat()).unwrap();
            }
        });
        format!(r#"PATH="$PWD/{client}" sh <dist/install.sh -s -- --url http://{address}/{path}"#)
    }
}

fn clients() -> impl Iterator<Item = &'static str> {
    ["curl", "wget"].into_iter().filter(|client| mesoform_skip::has_program(client))
}

#[test]
#[ignore = "needs git"]
fn release_is_flat_and_has_a_checksum_for_each_file() {
    let machine = Machine::with_release();
    let verified = machine.run("cd dist; sha256sum -c SHA256SUMS").replace(": OK", "");
    assert_eq!(machine.run("ls dist"), format!("SHA256SUMS\n{verified}"));
    assert_eq!(machine.run("grep ^url= dist/install.sh"), "url='https://127.0.0.1/v1/'\n");
    machine.expect_error(BUILD, "dist exists");
}

#[test]
#[ignore = "needs git"]
fn refused_or_failed_build_leaves_no_folder() {
    for (script, message) in [
        (BUILD.replace("v1.2.3", "v1.2.4"), "Cargo.toml has the version 1.2.3"),
        (BUILD.replace("https", "http"), "use https://"),
        (format!("git -C checkout tag -d v1.2.3; {BUILD}"), "there is no tag"),
        (format!("git -C checkout commit --allow-empty -m next; {BUILD}"), "not checked out"),
        (format!("echo >>checkout/Cargo.toml; {BUILD}"), "M Cargo.toml"),
        (format!("touch checkout/new; {BUILD}"), "?? new"),
        (format!("{BUILD} mesoform-1.2.2-aarch64-apple-darwin"), "not mesoform 1.2.3 for macOS"),
        (format!("MESOFORM_BUNDLER=./missing {BUILD}"), "./missing"),
    ] {
        let machine = Machine::new();
        machine.expect_error(&script, message);
        assert_eq!(machine.run("find . -name 'dist*'"), "", "{script}");
    }
}

#[test]
#[ignore = "needs curl"]
fn second_installation_downloads_nothing() {
    for client in clients() {
        let machine = Machine::with_release();
        let output = machine.run(&machine.installer(client, ""));
        assert!(output.contains("my home/.local/bin:$PATH"), "{output}");
        assert_eq!(machine.run(INSTALLED), "x86_64-unknown-linux-musl https://127.0.0.1/v1/\n");
        let output = machine.run(&machine.installer(client, "cut"));
        assert!(output.contains("already installed"), "{output}");
        assert_eq!(machine.run(LIST_FILES), ".local\n.local/bin\n.local/bin/mesoform\n");
    }
}

#[test]
#[ignore = "needs curl"]
fn bad_download_leaves_nothing_and_keeps_the_installed_version() {
    for client in clients() {
        for (path, message) in [("cut", "cannot download"), ("changed", "wrong checksum")] {
            let machine = Machine::with_release();
            let (good, bad) = (machine.installer(client, ""), machine.installer(client, path));
            machine.expect_error(&bad, message);
            assert_eq!(machine.run(LIST_FILES), "");

            machine.run(&format!("{good}; echo 'echo older' >{INSTALLED}"));
            let files = machine.run(LIST_FILES);
            machine.expect_error(&bad, message);
            assert_eq!(machine.run(LIST_FILES), files);
            assert_eq!(machine.run(INSTALLED), "older\n");
            machine.run(&good);
            assert!(machine.run(INSTALLED).starts_with("x86_64"));
        }
    }
}

#[test]
#[ignore = "needs curl"]
fn incomplete_script_does_nothing() {
    let Some(client) = clients().next() else { return };
    let machine = Machine::with_release();
    let (install, path) = (machine.installer(client, ""), machine.0.path().join("dist/install.sh"));
    let script = fs::read_to_string(&path).unwrap();
    let end = script.trim_end().len();
    for length in (0..end).step_by(97).chain(end - 20..end) {
        fs::write(&path, &script[..length]).unwrap();
        assert!(machine.output(&install).stdout.is_empty(), "{length} bytes");
    }
    assert_eq!(machine.run(LIST_FILES), "");
}

#[test]
#[ignore = "needs curl"]
fn each_system_gets_its_binary() {
    let Some(client) = clients().next() else { return };
    let machine = Machine::new();
    machine.run(&format!("SYSTEM=Darwin {BUILD}-macos; {BUILD} dist-macos/*"));
    let install = machine.installer(client, "");
    machine.expect_error(&format!("ARCH=riscv64 {install}"), "no binary for Linux on riscv64");
    machine.expect_error(&format!("SYSTEM=FreeBSD {install}"), "no binary for FreeBSD on x86_64");
    for (system, target) in [
        ("ARCH=aarch64", "aarch64-unknown-linux-musl"),
        ("SYSTEM=Darwin", "x86_64-apple-darwin"),
        ("SYSTEM=Darwin ARCH=arm64", "aarch64-apple-darwin"),
    ] {
        machine.run(&format!("{system} {install} --dir 'my tools'"));
        assert_eq!(machine.run("'my tools/mesoform'"), format!("{target} https://127.0.0.1/v1/\n"));
    }
    assert_eq!(machine.run(LIST_FILES), "");
}
