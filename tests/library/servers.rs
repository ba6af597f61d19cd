//! Servers on the operator's machine: container registries, a package archive, S3, and files.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::json;

use crate::base;
use crate::http::Request;
use crate::network::{OPERATOR, PACKAGES_PORT, REGISTRY_PORT};
use crate::rig::Rig;
use crate::run::{Running, run};
use crate::wait::eventually;

const START_TIMEOUT: Duration = Duration::from_secs(60);

const PRIVATE_REGISTRY_PORT: u16 = 5001;

/// User and password of the private registry, in plain text and as a line of its `htpasswd` file.
pub const REGISTRY_USER: &str = "someone:correct horse";
const REGISTRY_HASH: &str =
    "someone:$2y$05$meso/form.tests.salt.Ob.mM19uzFkeXVcqIg3HNtFwoPWIUfMO\n";

/// A server in the test's network. Dropping it kills the process.
pub struct Server<'a> {
    rig: &'a Rig,
    port: u16,
    command: Box<dyn Fn() -> Command + 'a>,
    running: Option<Running>,
}

impl Rig {
    /// Starts the container registry, which is also the hosts' mirror of docker.io.
    #[track_caller]
    pub fn start_registry(&self) -> Server<'_> {
        self.start_server(REGISTRY_PORT, move || self.registry_command(REGISTRY_PORT))
    }

    /// Starts a registry with the same images that requires [`REGISTRY_USER`].
    #[track_caller]
    pub fn start_private_registry(&self) -> Server<'_> {
        let users = self.dir().join("registry-users");
        fs::write(&users, REGISTRY_HASH).unwrap();
        self.start_server(PRIVATE_REGISTRY_PORT, move || {
            let mut command = self.registry_command(PRIVATE_REGISTRY_PORT);
            command.env("REGISTRY_AUTH", "htpasswd").env("REGISTRY_AUTH_HTPASSWD_REALM", "rig");
            command.env("REGISTRY_AUTH_HTPASSWD_PATH", &users);
            command
        })
    }

    /// Starts an empty registry on a host, which accepts pushes. Returns its address.
    #[track_caller]
    pub fn start_registry_on(&self, host: &crate::Host) -> String {
        let (program, address) = (
            base::containers().program("docker-registry"),
            format!("{}:{REGISTRY_PORT}", host.address()),
        );
        fs::copy(program, host.root().join("usr/local/bin/registry")).unwrap();
        let settings = format!(
            "{{version: 0.1, storage: {{filesystem: {{rootdirectory: /var/lib/registry}}}}, http: {{addr: '{address}'}}}}"
        );
        fs::write(host.root().join("etc/registry.yml"), settings).unwrap();
        host.run("systemd-run --unit registry /usr/local/bin/registry serve /etc/registry.yml")
            .expect_success();
        eventually("the registry answers", START_TIMEOUT, || {
            host.run("systemctl is-active registry || ! journalctl --unit registry")
                .expect_success();
            self.http(&Request::get(&format!("http://{address}/v2/"))).ok()
        });
        address
    }

    /// Serves the package archive for [`Rig::container_host`], with Docker and its dependencies.
    #[track_caller]
    pub fn serve_packages(&self) -> Server<'_> {
        self.serve_files(PACKAGES_PORT, &base::containers().packages())
    }

    /// Serves a folder over HTTP.
    #[track_caller]
    pub fn serve_files(&self, port: u16, folder: &Path) -> Server<'_> {
        let (busybox, folder) = (base::containers().program("busybox"), folder.to_owned());
        self.start_server(port, move || {
            let mut command = self.background_command(&busybox);
            command.args(["httpd", "-f", "-p", &format!("{OPERATOR}:{port}"), "-h"]).arg(&folder);
            command
        })
    }

    /// Serves a folder over HTTPS. Writes the certificate that clients must trust to `certificate`.
    #[track_caller]
    pub fn serve_files_with_tls(&self, port: u16, folder: &Path, certificate: &Path) -> Server<'_> {
        let (folder, certificate) = (folder.to_owned(), certificate.to_owned());
        let key = self.dir().join(format!("server-{port}.key"));
        let request = format!(
            "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=files \
             -addext subjectAltName=IP:{OPERATOR} -addext basicConstraints=CA:FALSE"
        );
        let mut openssl = Command::new("openssl");
        openssl.args(request.split(' ')).arg("-keyout").arg(&key).arg("-out").arg(&certificate);
        run(&mut openssl, START_TIMEOUT).expect_success();
        self.start_server(port, move || {
            let mut command = self.background_command(Path::new("python3"));
            command.args(["-c", include_str!("https_server.py")]).current_dir(&folder);
            command.args([OPERATOR.to_string(), port.to_string()]).arg(&certificate).arg(&key);
            command
        })
    }

    /// Starts SeaweedFS with the bucket `safe`. S3 is on port 8333, for the key `operator` with the secret `right`.
    /// Port 8888 serves the same files without credentials.
    #[track_caller]
    pub fn start_s3(&self, weed: &Path) -> Running {
        let credentials = [json!({ "accessKey": "operator", "secretKey": "right" })];
        let actions = ["Read", "Write", "List"];
        let user = json!({ "name": "operator", "credentials": credentials, "actions": actions });
        fs::write(self.dir().join("s3.json"), json!({ "identities": [user] }).to_string()).unwrap();
        fs::create_dir(self.dir().join("s3")).unwrap();
        // Some of its sockets have fixed names in /tmp, so it gets a /tmp of its own. That can hide the program and the
        // rig's folder. The script therefore opens the program first, and mounts the working directory again.
        let script = "exec 3<\"$0\" && mount -t tmpfs s3 /tmp && mkdir /tmp/rig && \
            mount --no-canonicalize --bind . /tmp/rig && cd /tmp/rig && \
            exec /proc/self/fd/3 server -dir=s3 -ip=127.0.0.1 -ip.bind=0.0.0.0 -s3 -s3.config=s3.json \
            -volume.max=50 -master.volumeSizeLimitMB=100";
        let mut server =
            self.start("unshare", &["--mount", "sh", "-c", script, weed.to_str().unwrap()]);
        let create = Request::new("POST", "http://127.0.0.1:8888/buckets/safe/");
        server.expect_ready("the bucket exists", || self.http(&create).ok());
        let status = Request::get("http://127.0.0.1:8333/status");
        server.expect_ready("S3 answers", || self.http(&status).ok());
        server
    }

    /// Starts a server on the operator's machine, and waits until it accepts connections on `port`.
    #[track_caller]
    pub fn start_on_port(&self, port: u16, program: &str, arguments: &[&str]) -> Running {
        let mut server = self.start(program, arguments);
        self.expect_listening(&mut server, port);
        server
    }

    #[track_caller]
    fn expect_listening(&self, server: &mut Running, port: u16) {
        let addresses = [OPERATOR, Ipv4Addr::LOCALHOST].map(|ip| SocketAddr::from((ip, port)));
        server.expect_ready(&format!("port {port} is served"), || {
            self.inside(move || TcpStream::connect(&addresses[..]).is_ok())
        });
    }

    #[track_caller]
    fn start_server<'a>(&'a self, port: u16, command: impl Fn() -> Command + 'a) -> Server<'a> {
        let mut server = Server { rig: self, port, command: Box::new(command), running: None };
        server.start();
        server
    }

    fn registry_command(&self, port: u16) -> Command {
        let containers = base::containers();
        let settings = self.dir().join("registry.yml");
        fs::write(&settings, "version: 0.1\nstorage: {filesystem: {}}\n").unwrap();
        let mut command = self.background_command(&containers.program("docker-registry"));
        command.arg("serve").arg(settings).env("REGISTRY_HTTP_ADDR", format!("{OPERATOR}:{port}"));
        command.env("REGISTRY_LOG_LEVEL", "warn").env("REGISTRY_LOG_ACCESSLOG_DISABLED", "true");
        command.env("REGISTRY_STORAGE_FILESYSTEM_ROOTDIRECTORY", containers.images());
        // The storage is read-only, since concurrent tests share it.
        command.env("REGISTRY_STORAGE_MAINTENANCE_READONLY", "{enabled: true}");
        command
    }

    /// A command whose process the kernel kills when the test ends.
    fn background_command(&self, program: &Path) -> Command {
        let mut command = self.program("setpriv");
        command.args(["--pdeathsig", "KILL", "--"]).arg(program);
        command
    }
}

impl Server<'_> {
    /// The server's address and port, such as `10.77.0.1:5000`.
    pub fn address(&self) -> String {
        self.socket_address().to_string()
    }

    /// Kills the server and its connections.
    pub fn stop(&mut self) {
        self.running = None;
    }

    /// Starts or restarts the server, and waits until it accepts connections.
    #[track_caller]
    pub fn start(&mut self) {
        let mut running = Running::start(&mut (self.command)());
        self.rig.expect_listening(&mut running, self.port);
        self.running = Some(running);
    }

    fn socket_address(&self) -> SocketAddrV4 {
        SocketAddrV4::new(OPERATOR, self.port)
    }
}
