use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::network::OPERATOR;
use crate::rig::Rig;
use crate::run::Running;
use crate::wait::eventually;
use mesoform_skip::Port;

/// A Prism proxy in front of a fake cloud API. It refuses requests and responses that violate a
/// published OpenAPI document. The environment variable `MESOFORM_PRISM` names the Prism
/// executable. Without the variable or the document, requests go directly to the fake API.
pub struct Prism {
    url: String,
    process: Option<Running>,
    /// Reserves the loopback port, so that no other process gets it.
    _port: Option<Port>,
}

impl Prism {
    /// Listens on loopback. `document` is the path of the OpenAPI document in `../shared/specs`.
    pub fn on_loopback(fake: &str, document: &str) -> Self {
        let Some((program, document)) = find(document) else { return Self::direct(fake) };
        let port = Port::reserve();
        let address = port.address();
        let listens = || TcpStream::connect(address).is_ok();
        let mut prism = Self::start(Command::new(program), address, fake, &document, listens);
        prism._port = Some(port);
        prism
    }

    /// Listens on the operator's machine in a rig (the hosts and the network of a test).
    pub fn of_rig(rig: &Rig, port: u16, fake: &str, document: &str) -> Self {
        let Some((program, document)) = find(document) else { return Self::direct(fake) };
        let address = SocketAddr::from((OPERATOR, port));
        let listens = || rig.inside(move || TcpStream::connect(address).is_ok());
        Self::start(rig.program(&program), address, fake, &document, listens)
    }

    fn direct(fake: &str) -> Self {
        Self { url: fake.to_owned(), process: None, _port: None }
    }

    fn start(
        mut command: Command,
        address: SocketAddr,
        fake: &str,
        document: &Path,
        listens: impl Fn() -> bool,
    ) -> Self {
        let (host, port) = (address.ip().to_string(), address.port().to_string());
        command.args(["proxy", "--errors", "--multiprocess", "false", "-h", &host, "-p", &port]);
        let mut process = Running::start(command.arg(document).arg(fake));
        eventually("Prism listens", Duration::from_secs(180), || {
            assert!(process.is_running(), "Prism: {}{}", process.stdout(), process.stderr());
            listens()
        });
        Self { url: format!("http://{address}"), process: Some(process), _port: None }
    }

    pub fn url(&self) -> String {
        self.url.clone()
    }
}

impl Drop for Prism {
    /// If the test has failed, prints Prism's log, which names the refused requests.
    fn drop(&mut self) {
        if let (Some(process), true) = (&self.process, std::thread::panicking()) {
            println!("{}", process.stdout());
        }
    }
}

/// The Prism executable, and the path of the document.
fn find(document: &str) -> Option<(String, PathBuf)> {
    let document = mesoform_skip::shared(&format!("specs/{document}"))?;
    let Ok(program) = std::env::var("MESOFORM_PRISM") else {
        mesoform_skip::skip("MESOFORM_PRISM is not set, so Prism checks no requests");
        return None;
    };
    Some((program, document))
}
