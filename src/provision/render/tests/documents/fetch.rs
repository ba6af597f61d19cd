//! Runs the shell command that downloads the binary at the first boot: it retries, and checks the
//! hash.

use crate::support::script;
use mesoform_plan::paths::BINARY_LINK;
use mesoform_plan::{PackageManager, Plan, Step, sha256_hex};
use mesoform_render::{BootConfig, Compressor, RenderContext};
use mesoform_template::Templates;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

const BINARY: &str = "content of the binary\n";
/// Size of the binary in the plan, which limits the size of the download.
const PLANNED_SIZE: u64 = 77;

/// Starts an HTTP server and returns a URL on it. The server answers each request with the next status
/// and body of `answers`, and then keeps repeating the last response.
fn serve(answers: &'static [(&'static str, &'static str)]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        let last = answers.last().into_iter().cycle();
        for ((status, body), stream) in answers.iter().chain(last).zip(listener.incoming()) {
            let Ok(mut stream) = stream else { return };
            let lines = BufReader::new(stream.try_clone().unwrap()).lines();
            let request: Vec<String> =
                lines.map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            assert!(request[0].starts_with("GET /a%20b "), "{request:?}");
            let length = body.len();
            let head = format!(
                "HTTP/1.1 {status}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n"
            );
            let _ = stream.write_all(format!("{head}{body}").as_bytes());
        }
    });
    format!("http://{address}/a%20b")
}

/// The unit that downloads the binary.
fn unit(binary: &Path, url: &str) -> String {
    unit_of_host_with(binary, url, &[])
}

/// Same as [`unit`], for a host that also has these `units`.
fn unit_of_host_with(binary: &Path, url: &str, units: &[&str]) -> String {
    let mut steps =
        vec![Step::Binary { path: binary.into(), sha256: sha256_hex(BINARY), size: PLANNED_SIZE }];
    let enabled =
        |name: &&str| Step::Unit { name: (*name).to_owned(), enabled: true, inputs: Vec::new() };
    steps.extend(units.iter().map(enabled));
    let templates = Templates::embedded().unwrap();
    let context = RenderContext {
        templates: &templates,
        compressor: &Compressor::default(),
        artifact_url: Some(url),
        join: None,
        address: None,
        package_manager: PackageManager::Apt,
        extra_cloud_config: None,
    };
    let boot = BootConfig::of(&Plan::new("demo", "h1", steps), &context).unwrap();
    assert!(boot.missing_parts.is_empty());
    boot.files[0].content.clone()
}

#[test]
#[ignore = "needs curl"]
fn download_unit_verifies_binary() {
    if !mesoform_skip::has_program("curl") {
        return;
    }
    let url = serve(&[
        ("503 Busy", "not yet"),
        ("404 Not Found", "not here"),
        ("200 OK", "another binary"),
        ("200 OK", "and another"),
        ("200 OK", "and one more"),
        ("200 OK", "and the last"),
        ("200 OK", BINARY),
    ]);
    let folder = tempfile::tempdir().unwrap();
    let binary = folder.path().join("versions/abc/mesoform");
    // Replaces `sleep`, so that retries are immediate.
    let programs = folder.path().join("programs");
    fs::create_dir(&programs).unwrap();
    let pauses = folder.path().join("pauses");
    let sleep = format!("#!/bin/sh\necho $1 >> {}\n", pauses.display());
    fs::write(programs.join("sleep"), sleep).unwrap();
    fs::set_permissions(programs.join("sleep"), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", programs.display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("/bin/sh");
    // Use a path that does not exist, since mesoform may be installed on this machine.
    let missing = folder.path().join("bin/mesoform").display().to_string();
    let script = script(&unit(&binary, &url)).replace(BINARY_LINK, &missing);
    shell.args(["-c", &script]).env("PATH", path).env("no_proxy", "*");
    let output = shell.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(fs::read_to_string(&binary).unwrap(), BINARY);
    assert_eq!(fs::metadata(&binary).unwrap().permissions().mode() & 0o7777, 0o755);
    let pauses = fs::read_to_string(pauses).unwrap();
    let seconds: Vec<u32> = pauses.lines().map(|line| line.parse().unwrap()).collect();
    assert!(seconds.starts_with(&[5, 10, 20, 40]), "{seconds:?}");
    assert!(seconds.iter().all(|pause| *pause <= 60), "{seconds:?}");
    let file_count = fs::read_dir(binary.parent().unwrap()).unwrap().count();
    assert_eq!(file_count, 1, "rejected files are removed");
}

#[test]
fn download_unit_ends_if_host_has_a_binary() {
    let folder = tempfile::tempdir().unwrap();
    let binary = folder.path().join("versions/abc/mesoform");
    let unit = unit(&binary, "file:///dev/null");
    assert!(!unit.contains("\nCondition"), "a skipped unit does not remove itself: {unit}");
    // `/bin/sh` stands in for an installed binary, since any existing program will do.
    let script = script(&unit).replace(BINARY_LINK, "/bin/sh");
    let output = Command::new("timeout").args(["60", "/bin/sh", "-c", &script]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(!folder.path().join("versions").exists(), "nothing is downloaded");
}

/// The operator's mounts or VPN may be needed for the download.
#[test]
fn only_mesoform_units_wait_for_download() {
    let units = ["data.mount", "mesoform-agent.service", "vpn.service"];
    let unit = unit_of_host_with(Path::new("/opt/v/a/mesoform"), "http://192.0.2.1/", &units);
    assert!(unit.contains("\nBefore=mesoform-agent.service shutdown.target\n"), "{unit}");
}

#[test]
fn download_has_time_and_size_limits() {
    let unit = unit(Path::new("/opt/v/a/mesoform"), "http://[2001:db8::1]/m");
    assert!(unit.contains(&format!("\nLimitFSIZE={PLANNED_SIZE}\n")), "{unit}");
    assert!(unit.contains("timeout 900 wget ") && unit.contains("curl -g"), "{unit}");
}

/// Shell functions replace the tools that read and set the SELinux type.
#[test]
fn downloaded_binary_gets_a_selinux_type_that_systemd_may_execute() {
    let unit = unit(Path::new("/opt/v/mesoform"), "http://127.0.0.1/");
    let command = unit.lines().find_map(|line| line.strip_prefix("ExecStartPost=-+/bin/sh -c '"));
    let command = command.unwrap().trim_end_matches('\'');
    for (file_type, expected) in [("var_t", "-t bin_t /opt/v/mesoform\n"), ("usr_t", "")] {
        let tools = format!("ls() {{ echo u:r:{file_type}:s0; }}; chcon() {{ echo \"$*\"; }}");
        let output = Command::new("/bin/sh").args(["-c", &format!("{tools}; {command}")]).output();
        let output = output.unwrap();
        assert!(output.status.success(), "{output:?}");
        assert_eq!(String::from_utf8_lossy(&output.stdout), expected);
    }
}
