//! Tests of `bootstrap.sh` on hosts with few tools. Its status lines start with `mesoform-carry`.

use std::fs::Permissions;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::Artifact;
use super::context::{OnMissing, UploadContext};
use crate::{Connection, Target};

/// Tools that every host has.
const TOOLS: &[&str] = &[
    "cat",
    "chmod",
    "cksum",
    "cut",
    "df",
    "gzip",
    "head",
    "ln",
    "mkdir",
    "mv",
    "rm",
    "sh",
    "sha256sum",
    "sync",
    "tail",
    "timeout",
    "tr",
];

fn find(tool: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path).map(|folder| folder.join(tool)).find(|file| file.exists())
}

/// Serves `content` at the path `/once`. Ignores the connections with which bash tests the port.
fn serve(content: Vec<u8>) -> String {
    let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
    let authority = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head = BufReader::new(stream.try_clone().unwrap()).lines();
            let head: Vec<String> =
                head.map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
            if head.first().is_some_and(|line| line.starts_with("GET /once HTTP/1.")) {
                let length = content.len();
                write!(stream, "HTTP/1.1 200 OK\r\nContent-Length: {length}\r\n\r\n").unwrap();
                stream.write_all(&content).unwrap();
            }
        }
    });
    authority
}

/// Replaces `timeout` by a script that also writes each timeout value to `log`.
fn record_time_limits(tools: &Path, log: &Path) {
    let program = tools.join("timeout");
    let original = std::fs::read_link(&program).unwrap();
    std::fs::remove_file(&program).unwrap();
    let (log, original) = (log.display(), original.display());
    let script = format!("#!/bin/sh\necho \"$1\" >>{log}\nexec {original} \"$@\"\n");
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, Permissions::from_mode(0o755)).unwrap();
}

/// Runs `bootstrap.sh` with `tool` as the only download tool. Returns the script's output, and the
/// time limits that the script passed to `timeout`.
async fn output_with_download_tool(tool: Option<&str>) -> Option<(String, String)> {
    let dir = TempDir::new().unwrap();
    let tools = dir.path().join("tools");
    std::fs::create_dir(&tools).unwrap();
    for name in TOOLS.iter().copied().chain(tool) {
        let Some(program) = find(name) else {
            mesoform_skip::skip(format!("{name} is not installed"));
            return None;
        };
        symlink(program, tools.join(name)).unwrap();
    }
    let log = dir.path().join("limits");
    record_time_limits(&tools, &log);
    let content = b"#!/bin/sh\necho \"called $*\"\n".repeat(3);
    std::fs::write(dir.path().join("binary"), &content).unwrap();
    let artifact = Artifact::load(&dir.path().join("binary")).await.unwrap();
    let connection = Connection::open(&Target::local("here"), &Default::default()).await.unwrap();
    let versions = dir.path().join("versions");
    let context = UploadContext::new(&connection, &artifact, versions.to_str().unwrap());
    let output =
        run(&context.bootstrap(OnMissing::Wait, "some arguments"), &tools, &serve(content));
    Some((output, std::fs::read_to_string(log).unwrap_or_default()))
}

fn run(command: &str, path: &Path, authority: &str) -> String {
    let mut child = Command::new(find("sh").unwrap())
        .args(["-c", command])
        .env("PATH", path)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    // The script may already have ended, if it needs no download.
    let _ = writeln!(child.stdin.take().unwrap(), "fetch {authority} once 20");
    String::from_utf8(child.wait_with_output().unwrap().stdout).unwrap()
}

#[tokio::test]
#[ignore = "needs curl and wget"]
async fn download_works_with_curl_wget_or_bash() {
    for tool in ["curl", "wget", "bash"] {
        let Some((reply, limits)) = output_with_download_tool(Some(tool)).await else { continue };
        let lines: Vec<&str> = reply.lines().collect();
        assert_eq!(
            lines[..3],
            ["mesoform-carry missing ", "mesoform-carry ready", "called some arguments"],
            "{tool}"
        );
        assert_eq!(limits.lines().last(), Some("20"), "{tool} has the requested time limit");
    }
}

#[tokio::test]
async fn missing_download_tools_are_reported() {
    let (reply, _) = output_with_download_tool(None).await.unwrap();
    assert!(reply.contains("missing there is none of curl, wget and bash"), "{reply}");
}

#[tokio::test]
async fn uncompressed_upload_is_verified_after_a_sample() {
    let (dir, content) = (TempDir::new().unwrap(), "#!/bin/sh\necho called\n");
    std::fs::write(dir.path().join("binary"), content).unwrap();
    let artifact = Artifact::load(&dir.path().join("binary")).await.unwrap();
    let connection = Connection::open(&Target::local("here"), &Default::default()).await.unwrap();
    for with_dd in [false, true] {
        let host = TempDir::new().unwrap();
        for name in TOOLS.iter().chain(with_dd.then_some(&"dd")) {
            symlink(find(name).unwrap(), host.path().join(name)).unwrap();
        }
        let folder = host.path().to_str().unwrap();
        let script =
            UploadContext::new(&connection, &artifact, folder).bootstrap(OnMissing::Wait, "");
        let command = format!("PATH={folder}; {script}");
        for (sent, expected) in
            [(content.to_uppercase(), "error hash"), (content.to_owned(), "ready\ncalled")]
        {
            let input = format!("skip 3\nabcplain {}\n{sent}", sent.len());
            let output = connection.exec(&command, input.as_bytes()).await.unwrap().text();
            assert!(output.contains(expected), "{output}");
        }
    }
}

#[tokio::test]
async fn error_of_the_first_flush_fails_the_upload() {
    let (host, content) = (TempDir::new().unwrap(), "#!/bin/sh\necho called\n");
    std::fs::write(host.path().join("binary"), content).unwrap();
    let artifact = Artifact::load(&host.path().join("binary")).await.unwrap();
    let connection = Connection::open(&Target::local("here"), &Default::default()).await.unwrap();
    // Like the kernel, it reports the error only once.
    let sync = host.path().join("sync");
    let fails_once = "#!/bin/sh\nrm \"$0\"\necho Input/output error >&2\nexit 1\n";
    std::fs::write(&sync, fails_once).unwrap();
    std::fs::set_permissions(&sync, Permissions::from_mode(0o755)).unwrap();
    let folder = host.path().to_str().unwrap();
    let script = UploadContext::new(&connection, &artifact, folder).bootstrap(OnMissing::Wait, "");
    let command = format!("PATH={folder}:$PATH; {script}");
    let input = format!("plain {}\n{content}", content.len());
    let output = connection.exec(&command, input.as_bytes()).await.unwrap().text();
    assert!(output.trim_end().ends_with("error place Input/output error"), "{output}");
    assert_eq!(host.path().join(artifact.version()).read_dir().unwrap().count(), 0);
}

/// The fake wget prints its help like busybox, with tabs before the options.
#[test]
fn busybox_wget_is_called_with_a_timeout() {
    let tools = TempDir::new().unwrap();
    for name in ["sh", "timeout"] {
        symlink(find(name).unwrap(), tools.path().join(name)).unwrap();
    }
    let help = r"\n\t-T SEC\t\tNetwork read timeout is SEC seconds\n";
    let script = format!(
        "#!/bin/sh\n[ \"$1\" != --help ] || {{ printf '{help}' >&2; exit; }}\necho \"$*\"\n"
    );
    let wget = tools.path().join("wget");
    std::fs::write(&wget, script).unwrap();
    std::fs::set_permissions(&wget, Permissions::from_mode(0o755)).unwrap();
    let (_, functions) = include_str!("bootstrap.sh").split_once("\nhttp_get() {").unwrap();
    let (body, _) = functions.split_once("\n}\n").unwrap();
    let command = format!("http_get() {{{body}\n}}\nhttp_get h1:80 once 20");
    let arguments = run(&command, tools.path(), "");
    assert_eq!(arguments, "-q -t 1 -T 5 -O - http://h1:80/once\n");
}

/// Runs the script with an installed binary. Returns the first and the last line of the output.
async fn start_installed(tools: &[&str], damage: impl Fn(&Path)) -> (String, String) {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("tools");
    std::fs::create_dir(&path).unwrap();
    for name in tools {
        symlink(find(name).unwrap(), path.join(name)).unwrap();
    }
    let content = b"#!/bin/sh\necho \"called $*\"\n".repeat(5000);
    let binary = dir.path().join("binary");
    std::fs::write(&binary, &content).unwrap();
    let artifact = Artifact::load(&binary).await.unwrap();
    let connection = Connection::open(&Target::local("here"), &Default::default()).await.unwrap();
    let versions = dir.path().join("versions");
    let installed = versions.join(artifact.version()).join("mesoform");
    std::fs::create_dir_all(installed.parent().unwrap()).unwrap();
    std::fs::copy(&binary, &installed).unwrap();
    std::fs::set_permissions(&installed, Permissions::from_mode(0o755)).unwrap();
    damage(&installed);
    let context = UploadContext::new(&connection, &artifact, versions.to_str().unwrap());
    let reply = run(&context.bootstrap(OnMissing::Fail, "some arguments"), &path, "");
    let line = |line: Option<&str>| line.unwrap_or_default().to_owned();
    (line(reply.lines().next()), line(reply.lines().last()))
}

#[tokio::test]
async fn damaged_binary_counts_as_missing() {
    let ready = ("mesoform-carry ready".to_owned(), "called some arguments".to_owned());
    let without =
        |tool: &str| TOOLS.iter().copied().filter(|name| *name != tool).collect::<Vec<_>>();
    assert_eq!(start_installed(TOOLS, |_| {}).await, ready);
    assert_eq!(start_installed(&without("cksum"), |_| {}).await, ready);
    // With cksum, a valid binary needs no sha256sum.
    assert_eq!(start_installed(&without("sha256sum"), |_| {}).await, ready);
    let flip_one_bit = |binary: &Path| {
        let mut content = std::fs::read(binary).unwrap();
        content[70_000] ^= 1;
        std::fs::write(binary, content).unwrap();
    };
    let missing = "mesoform-carry missing".to_owned();
    assert_eq!(start_installed(TOOLS, flip_one_bit).await.0.trim_end(), missing);
}

/// Runs the script with an installed binary of this SELinux type, and with stubs for the tools of
/// SELinux. Returns the script's message, and the options that `chcon` got.
async fn start_with_selinux(file_type: &str, mode: &str, chcon_code: u8) -> (String, String) {
    let calls = TempDir::new().unwrap();
    let log = calls.path().join("chcon");
    let add_tools = |binary: &Path| {
        let tools = binary.ancestors().nth(3).unwrap().join("tools");
        for (name, script) in [
            ("stat", format!("echo system_u:object_r:{file_type}:s0")),
            ("getenforce", format!("echo {mode}")),
            ("chcon", format!("echo \"$1 $2\" >{}; exit {chcon_code}", log.display())),
        ] {
            std::fs::write(tools.join(name), format!("#!/bin/sh\n{script}\n")).unwrap();
            std::fs::set_permissions(tools.join(name), Permissions::from_mode(0o755)).unwrap();
        }
    };
    let (reply, _) = start_installed(TOOLS, add_tools).await;
    (reply, std::fs::read_to_string(log).unwrap_or_default())
}

#[tokio::test]
async fn binary_gets_a_selinux_type_that_systemd_may_execute() {
    let ready = |chcon: &str| ("mesoform-carry ready".to_owned(), chcon.to_owned());
    assert_eq!(start_with_selinux("var_t", "Enforcing", 0).await, ready("-t bin_t\n"));
    assert_eq!(start_with_selinux("usr_t", "Enforcing", 0).await, ready(""));
    assert_eq!(start_with_selinux("var_t", "Permissive", 1).await, ready("-t bin_t\n"));
    let (reply, _) = start_with_selinux("var_t", "Enforcing", 1).await;
    assert!(reply.starts_with("mesoform-carry error place SELinux"), "{reply}");
}

#[tokio::test]
async fn a_host_that_cannot_serve_its_binary_is_reported() {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("mesoform");
    // The content is unique, so this version is not installed on this machine.
    std::fs::write(&path, dir.path().as_os_str().as_encoded_bytes()).unwrap();
    let artifact = Artifact::load(&path).await.unwrap();
    let connection = Connection::open(&Target::local("h1"), &Default::default()).await.unwrap();
    let error = connection.serve_binary(&artifact, "127.0.0.1").await.unwrap_err().to_string();
    assert!(error.contains("does not start as a server"), "{error}");
}
