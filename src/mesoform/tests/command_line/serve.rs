//! `mesoform serve` serves the binary over HTTP. Hosts with a boot document (user data) download it
//! at their first boot.

use crate::kit::{Folder, REFUSED, USAGE};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Stdio};
use std::time::Duration;

const HOSTS: &str = "[masters]\nm1 ansible_host=10.0.0.1\nm2 mesoform_arch=arm64\nm3\n";
const ELF: [u8; 7] = *b"\x7fELF\x02\x01\x01";

struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub fn get(address: &str, path: &str) -> (String, Vec<u8>) {
    send(address, "GET", path, "")
}

fn send(address: &str, method: &str, path: &str, headers: &str) -> (String, Vec<u8>) {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
    write!(
        stream,
        "{method} {path} HTTP/1.1\r\nHost: {address}\r\n{headers}Connection: close\r\n\r\n"
    )
    .unwrap();
    let mut response = Vec::new();
    stream.read_to_end(&mut response).unwrap();
    let end = response.windows(4).position(|four| four == b"\r\n\r\n").unwrap() + 4;
    let head = String::from_utf8(response[..end].to_vec()).unwrap();
    (head.lines().next().unwrap().to_owned(), response[end..].to_vec())
}

#[test]
fn serve_offers_binaries_for_all_architectures() {
    let folder = Folder::with_binaries(HOSTS);
    let mut command = folder.command("serve -i hosts.ini --listen 127.0.0.1:0");
    let mut server = Server(command.stdout(Stdio::piped()).spawn().unwrap());
    let mut lines = BufReader::new(server.0.stdout.take().unwrap()).lines();
    let first = lines.next().unwrap().unwrap();
    let address = first.strip_prefix("mesoform_artifact_url=http://").unwrap();
    let address = address.strip_suffix('/').unwrap();
    for machine in ["aarch64", "x86_64"] {
        let name = format!("mesoform-{}-{machine}-unknown-linux-musl", env!("CARGO_PKG_VERSION"));
        assert!(lines.next().unwrap().unwrap().ends_with(&name));
        for path in [format!("/{name}"), format!("/{machine}")] {
            let (status, body) = get(address, &path);
            assert_eq!(
                (status.as_str(), &body[..7], body.len()),
                ("HTTP/1.1 200 OK", &ELF[..], 64)
            );
        }
    }
    // A browser sends these headers for a page of another site.
    let cross_site = "Sec-Fetch-Site: cross-site\r\nContent-Length: 0\r\n";
    assert_eq!(send(address, "POST", "/anything", cross_site).0, "HTTP/1.1 403 Forbidden");
    assert_eq!(get(address, "/admin.yml").0, "HTTP/1.1 404 Not Found");
    assert_eq!(get(address, "/../hosts.ini").0, "HTTP/1.1 404 Not Found");
}

#[test]
fn serve_errors_are_printed() {
    let folder = Folder::with_binaries(HOSTS);
    for (line, code, expected) in [
        ("serve", USAGE, "no inventory; use -i"),
        ("serve -i hosts.ini --listen here", USAGE, "--listen"),
        ("serve -i hosts.ini --listen 192.0.2.1:1", REFUSED, "192.0.2.1:1"),
    ] {
        let result = folder.call_with_binaries(line).expect_code(code);
        assert!(result.stderr.contains(expected), "{line}: {result:?}");
    }
}
