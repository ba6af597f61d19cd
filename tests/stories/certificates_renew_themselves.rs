//! `up` replaces missing certificates while the cluster runs. When all certificates are about to expire, the hosts
//! renew them through the masters without an operator or an interruption. After all have expired, `up` renews them.

use std::fs;
use std::path::Path;
use std::time::Duration;

use mesoform_tests::{Cluster, Host, Rig, Run, eventually};

use crate::services_restart::services_restart;
use crate::suggested_commands::{expect_logs, run_suggested_commands};

const TIMEOUT: Duration = Duration::from_secs(300);
const SERVICES: [&str; 4] = ["quorum", "master", "scheduler", "agent"];
/// The certificate that each port presents.
const PORTS: [(u16, &str); 7] = [
    (2379, "quorum"),
    (2380, "quorum"),
    (5050, "master"),
    (5055, "master"),
    (5056, "master"),
    (8080, "scheduler"),
    (5051, "agent"),
];

#[test]
fn certificates_renew_themselves_long() {
    let Some(rig) = Rig::with_binary("certificates_renew_themselves") else { return };
    let hosts = rig.hosts(["h1", "h2", "h3"]);
    let cluster = rig.cluster("[masters]\nh[1:3]\n\n[agents]\nh[1:3]\n");
    cluster.up().expect_success();
    let web = cluster.create_web("/web", 3);
    let tasks = web.expect_responding(3);
    let prober = web.probe(&tasks);
    up_replaces_missing_certificates(&cluster, &hosts);
    rig.log("`up` has replaced all certificates");
    // New connections of all kinds use the new certificates.
    services_restart(&cluster, &web, &tasks);
    rig.log("all services have restarted");

    let pids = pids(&hosts);
    install_certificates(&hosts[0], &cluster.operator_dir(), &SERVICES, 10);
    run_suggested_commands(&cluster, &hosts, |status| {
        status.success() && !status.has_output("expire on")
    });
    assert!(SERVICES.iter().all(|role| is_long_lived(&hosts[0], role)));
    rig.log("`up` has renewed certificates that expire soon");

    // The certificates are replaced by ones that are valid for ten days, without restarts.
    for host in &hosts {
        install_certificates(host, &cluster.operator_dir(), &SERVICES, 10);
    }
    for host in &hosts {
        expect_certificates_in_use(host);
        assert!(SERVICES.iter().all(|role| !is_long_lived(host, role)), "{}", host.name());
    }
    cluster.expect_healthy().expect_output("expire on");
    rig.log("ten days are left");

    // `status` reports masters that cannot sign certificates.
    for host in &hosts {
        host.run("mv /etc/mesoform/pki/issuer.key /root").expect_success();
        run_timer_often(host);
    }
    eventually("the status warns that certificates are not renewed", TIMEOUT, || {
        cluster.status().has_output("its certificates have not been renewed since")
    });
    expect_logs(&hosts, &cluster.status());
    rig.log("the status warns that certificates are not renewed");
    for host in &hosts {
        host.run("mv /root/issuer.key /etc/mesoform/pki").expect_success();
    }
    for host in &hosts {
        for role in SERVICES {
            let what = format!("{} has a new certificate of the {role}", host.name());
            eventually(&what, TIMEOUT, || is_long_lived(host, role));
            let print_issuer =
                format!("openssl x509 -noout -issuer -in /etc/mesoform/pki/{role}.crt");
            host.run(&print_issuer).expect_success().expect_output("issuer@");
        }
    }
    rig.log("all certificates are renewed");
    for host in &hosts {
        expect_certificates_in_use(host);
        host.run("test -z \"$(ls /etc/mesoform/pki | grep -v -e 'crt$' -e 'key$')\"")
            .expect_success();
    }
    assert_eq!(self::pids(&hosts), pids, "nothing was restarted");
    eventually("the warnings have ended", TIMEOUT, || {
        let status = cluster.status();
        status.success() && !status.has_output("warning")
    });

    // All new connections use certificates of the masters' CAs. etcd clients accept them, too.
    let all: Vec<&Host> = hosts.iter().collect();
    cluster.etcdctl(&all, &["endpoint", "status"]).expect_success();
    // `restart` also accepts the names of services of Mesos and Marathon.
    for service in ["quorum", "mesos-master", "marathon", "mesos-slave"] {
        cluster.restart(service).expect_success();
    }
    cluster.up().expect_success().expect_output("0 changes on 3 hosts");
    cluster.etcdctl(&all, &["endpoint", "health"]).expect_success();
    web.scale(4).expect_status(200);
    web.expect_responding(4);
    prober.expect_all_answered();

    // All certificates expire, as if the hosts had been switched off for a long time.
    for host in &hosts {
        host.run("systemctl stop 'mesoform-certificates.*'").expect_success();
        install_certificates(
            host,
            &cluster.operator_dir(),
            &[&SERVICES[..], &["issuer"]].concat(),
            0,
        );
    }
    for host in &hosts {
        let units = SERVICES.map(|service| format!("mesoform-{service}")).join(" ");
        host.run(&format!("systemctl restart --no-block {units}")).expect_success();
    }
    eventually("the services crash in a loop", TIMEOUT, || {
        cluster.status().has_output("crashes in a loop")
    });
    cluster.status().expect_problem().expect_output("expired on");
    run_suggested_commands(&cluster, &hosts, Run::success);
    web.expect_responding(4);
    rig.log("the cluster runs again after all certificates had expired");
}

/// Services present the new certificates without a restart.
fn up_replaces_missing_certificates(cluster: &Cluster<'_>, hosts: &[Host]) {
    let status = cluster.run(&["status", "--output", "json"]).expect_success();
    for role in SERVICES.iter().chain(&["ca"]) {
        assert!(status.has_output(&format!(r#""role":"{role}""#)), "{status}");
    }
    // `not_after` is a date: its year begins with 2.
    assert!(status.has_output(r#""not_after":"2"#), "{status}");

    let pids = pids(hosts);
    for host in hosts {
        host.run("cd /etc/mesoform/pki && rm quorum.crt master.crt scheduler.crt agent.crt")
            .expect_success();
    }
    cluster.status().expect_problem().expect_output("the certificate of the quorum is not valid");
    cluster.up().expect_success().expect_output("12 changes on 3 hosts");
    hosts.iter().for_each(expect_certificates_in_use);
    assert_eq!(self::pids(hosts), pids, "nothing was restarted");
}

/// Replaces the certificates of these roles by ones that are valid for this number of days. `operator_dir` has the
/// key of the CA.
#[track_caller]
pub fn install_certificates(host: &Host, operator_dir: &Path, roles: &[&str], days: u32) {
    let ca_folder = host.root().join("root/ca");
    fs::create_dir(&ca_folder).unwrap();
    for file in ["ca.crt", "ca.key"] {
        fs::copy(operator_dir.join(file), ca_folder.join(file)).unwrap();
    }
    for role in roles {
        let path = format!("/etc/mesoform/pki/{role}");
        let commands = [
            "cd /root/ca && all='-copy_extensions copyall'".to_owned(),
            format!("openssl x509 -x509toreq $all -in {path}.crt -signkey {path}.key -out csr"),
            format!(
                "openssl x509 -req -in csr $all -CA ca.crt -CAkey ca.key -CAcreateserial \
                 -days {days} -out crt"
            ),
            format!("cat crt > {path}.crt"),
        ];
        host.run(&commands.join(" && ")).expect_success();
    }
    host.run("rm -r /root/ca").expect_success();
}

/// Runs the renewal timer several times a minute instead of several times a day.
#[track_caller]
fn run_timer_often(host: &Host) {
    let folder = host.root().join("etc/systemd/system/mesoform-certificates.timer.d");
    fs::create_dir(&folder).unwrap();
    // The empty `OnActiveSec=` resets the times in the original unit file.
    let timer = "[Timer]\nOnActiveSec=\nOnActiveSec=1\nOnUnitInactiveSec=2\n\
                 RandomizedDelaySec=0\nAccuracySec=100ms\n";
    fs::write(folder.join("often.conf"), timer).unwrap();
    host.run("systemctl daemon-reload && systemctl restart mesoform-certificates.timer")
        .expect_success();
}

/// Whether the certificate is valid for more than 80 days.
#[track_caller]
fn is_long_lived(host: &Host, role: &str) -> bool {
    let check = format!("openssl x509 -noout -checkend 6912000 -in /etc/mesoform/pki/{role}.crt");
    host.run(&check).success()
}

#[track_caller]
fn expect_certificates_in_use(host: &Host) {
    for (port, role) in PORTS {
        let connect = format!("openssl s_client -connect 127.0.0.1:{port} </dev/null 2>/dev/null");
        let file = host.root().join(format!("etc/mesoform/pki/{role}.crt"));
        let what = format!("{} presents the new certificate at {port}", host.name());
        eventually(&what, TIMEOUT, || {
            let presented = first_certificate(&host.run(&connect).stdout);
            presented.is_some()
                && presented == first_certificate(&fs::read_to_string(&file).unwrap())
        });
    }
}

/// The first certificate in PEM in this text, without line breaks.
fn first_certificate(text: &str) -> Option<String> {
    let (_, rest) = text.split_once("-----BEGIN CERTIFICATE-----")?;
    let (body, _) = rest.split_once("-----END CERTIFICATE-----")?;
    Some(body.split_whitespace().collect())
}

fn pids(hosts: &[Host]) -> Vec<i32> {
    let service_pids = |host: &Host| SERVICES.map(|service| host.service(service).pid());
    hosts.iter().flat_map(service_pids).collect()
}
