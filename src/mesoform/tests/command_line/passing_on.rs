//! `mesoform pass-on`: other hosts can download this binary, and nothing else, while the operator
//! is connected.

use crate::kit::Folder;
use crate::serve::get;
use std::io::{BufRead as _, BufReader};
use std::net::TcpStream;
use std::process::Stdio;

#[test]
fn binary_is_served_until_the_connection_ends() {
    let folder = Folder::with_inventory("");
    let mut command = folder.command("pass-on --listen 127.0.0.1 --path word");
    let mut host = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(host.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let port = line.trim_end().strip_prefix("mesoform-carry offers ").unwrap();
    let address = format!("127.0.0.1:{port}");

    let (status, content) = get(&address, "/word");
    assert_eq!(status, "HTTP/1.1 200 OK");
    assert!(content == std::fs::read(env!("CARGO_BIN_EXE_mesoform")).unwrap());
    for path in ["/", "/other", "/word/", "/../etc/passwd"] {
        assert_eq!(get(&address, path).0, "HTTP/1.1 404 Not Found", "{path}");
    }

    drop(host.stdin.take());
    assert!(host.wait().unwrap().success());
    assert!(TcpStream::connect(&address).is_err());
}
