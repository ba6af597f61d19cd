//! An operator gives the load balancer certificates, exposes a TCP port, and restarts it under load.

use mesoform_tests::{App, Cluster, Host, Request, Rig, eventually, with_background};
use serde_json::json;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(90);
const SERVICE_PORT: u16 = 10_100;
/// A web server that keeps its connections open, unlike that of busybox.
const KEEP_ALIVE_SERVER: &str = r#"cat >answer <<'END'
while read -r line; do [ ${#line} -gt 1 ] || printf 'HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok'; done
END
exec busybox nc -ll -p $PORT0 -e sh answer"#;

#[test]
fn balancer_serves_tls_and_tcp_long() {
    let Some(rig) = Rig::with_binary("balancer_serves_tls_and_tcp_long") else { return };
    let [h1, h2] = rig.hosts(["h1", "h2"]);
    let first_ca = create_certificate(&rig, "first");
    let cluster = rig.cluster(&format!(
        "[masters]\nh1\n[agents]\nh1\nh2\n[balancers]\nh1\n[all:vars]\n\
        mesoform_domain=example.com\nmesoform_balancer_certificates={}/tls\n",
        rig.dir().display()
    ));
    cluster.up().expect_success();
    h1.run("stat -c '%a %U' /etc/mesoform/pki/balancer-public.pem")
        .expect_output("600 mesoform-balancer");
    cluster.create_app("/www", &App::web_with_check("/www", 1));
    let resolve = format!("www.example.com:443:{}", h1.address());
    let get = |ca: &str| {
        rig.run("curl", &["-sSf", "--cacert", ca, "--resolve", &resolve, "https://www.example.com"])
    };
    eventually("the app answers with TLS", PATIENCE, || get(&first_ca).has_output("www."));
    metrics_need_the_password(&rig, &cluster, &h1);
    let mut connection = service_port_opens_when_it_is_free(&rig, &cluster, &h1);

    let second_ca = create_certificate(&rig, "second");
    let both = rig.dir().join("both.crt").display().to_string();
    let contents = [&first_ca, &second_ca].map(|ca| std::fs::read_to_string(ca).unwrap());
    std::fs::write(&both, contents.concat()).unwrap();
    let send_requests = |stopped: &AtomicBool| {
        while !stopped.load(Ordering::Relaxed) {
            get(&both).expect_success();
        }
    };
    with_background(send_requests, || {
        let process = h1.service("balancer").pid();
        cluster.up().expect_success();
        eventually("the new certificate is in use", PATIENCE, || get(&second_ca).success());
        assert_eq!(h1.service("balancer").pid(), process);
        cluster.restart("balancer").expect_success();
        assert_ne!(h1.service("balancer").pid(), process);
    });
    echo(&mut connection);
    echo(&mut connect(&rig, &h1));
    drop(connection);
    eventually("the old process has ended", PATIENCE, || {
        h1.run("pgrep -c -u mesoform-balancer").stdout.trim() == "2"
    });
    cluster.expect_healthy();
    rig.log("a new certificate and a restart have cost no request and no connection");

    lost_host_costs_no_request(&rig, &cluster, &h1, &h2);
    let mut connection = connect(&rig, &h1);
    echo(&mut connection);
    cluster.down().expect_success();
    h1.run("ss -Hltn; cat /etc/passwd")
        .expect_no_output(":443 ")
        .expect_no_output("mesoform-balancer");
}

/// Replaces the certificate in the folder `tls`, and returns the path of a copy.
fn create_certificate(rig: &Rig, name: &str) -> String {
    let script = format!(
        "cd {} && mkdir -p tls && openssl req -x509 -newkey rsa:2048 -nodes -subj /CN={name} \
        -addext 'subjectAltName=DNS:*.example.com' -keyout tls/site.key -out tls/site.crt && cp tls/site.crt {name}.crt",
        rig.dir().display()
    );
    rig.run("sh", &["-c", &script]).expect_success();
    format!("{}/{name}.crt", rig.dir().display())
}

fn metrics_need_the_password(rig: &Rig, cluster: &Cluster<'_>, balancer: &Host) {
    let metrics =
        cluster.send(&cluster.request("GET", balancer, 5057, "/metrics")).expect_status(200);
    assert!(metrics.body.contains("balancer_instances{app=\"/www\"} 1\n"), "{}", metrics.body);
    let url = format!("https://{}:5057/metrics", balancer.address());
    rig.run("curl", &["-sk", "-w", "%{http_code}", &url]).expect_output("401");
}

fn service_port_opens_when_it_is_free(
    rig: &Rig,
    cluster: &Cluster<'_>,
    balancer: &Host,
) -> TcpStream {
    balancer
        .run(&format!("systemd-run --unit other busybox httpd -f -p {SERVICE_PORT}"))
        .expect_success();
    eventually("another program listens", PATIENCE, || {
        balancer.run("ss -Hltn").has_output(&format!(":{SERVICE_PORT} "))
    });
    let definition = json!({
        "cmd": "exec busybox nc -ll -p $PORT0 -e cat",
        "constraints": [["hostname", "IS", balancer.name()]],
        "portDefinitions": [{ "port": SERVICE_PORT }],
        "labels": { "HAPROXY_GROUP": "external" },
    });
    cluster.create_app("/echo", &definition).expect_running(1);
    let warning = format!("port {SERVICE_PORT} for the app /echo is in use");
    eventually("status reports the port", PATIENCE, || cluster.status().has_output(&warning));
    balancer.run("systemctl stop other").expect_success();
    eventually("the port is open", PATIENCE, || !cluster.status().has_output(&warning));
    let mut connection = connect(rig, balancer);
    echo(&mut connection);
    connection
}

/// The balancer has open connections to the host that fails, and no FIN ends them.
fn lost_host_costs_no_request(rig: &Rig, cluster: &Cluster<'_>, balancer: &Host, other: &Host) {
    let definition = json!({
        "cmd": KEEP_ALIVE_SERVER, "instances": 2, "constraints": [["hostname", "UNIQUE"]],
        "portDefinitions": [{ "port": 0 }],
    });
    cluster.create_app("/pooled", &definition).expect_running(2);
    let request = Request::get(&format!("http://{}/", balancer.address()));
    let request = request.header("Host: pooled.example.com").within(Duration::from_secs(20));
    eventually("the balancer keeps a connection to the other host", PATIENCE, || {
        rig.http(&request).ok() && other.run("ss -Htnp state established").has_output("\"sh\"")
    });
    rig.isolate(other);
    for _ in 0..8 {
        rig.http(&request).expect_status(200);
    }
    rig.reconnect(other);
    rig.log("the loss of a host has cost no request");
}

fn connect(rig: &Rig, balancer: &Host) -> TcpStream {
    let address = (balancer.address(), SERVICE_PORT);
    let connection = rig.inside(move || TcpStream::connect(address).unwrap());
    connection.set_read_timeout(Some(PATIENCE)).unwrap();
    connection
}

#[track_caller]
fn echo(connection: &mut TcpStream) {
    connection.write_all(b"hello\n").unwrap();
    let mut line = String::new();
    BufReader::new(connection).read_line(&mut line).unwrap();
    assert_eq!(line, "hello\n");
}
