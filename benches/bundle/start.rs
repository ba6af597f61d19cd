use mesoform_benches::{Sample, Table, runs};
use mesoform_tests::{Host, Rig};
use std::time::Duration;

/// In dependency order.
const SERVICES: [&str; 4] = ["quorum", "master", "agent", "scheduler"];

/// Measures the time from the start of each service until systemd considers it ready, with and without the binary in the
/// page cache.
pub fn measure(table: &mut Table) {
    let Some(rig) = Rig::new("bench bundle") else { return };
    let host = rig.host("h1");
    rig.cluster("[masters]\nh1\n\n[agents]\nh1\n").up().expect_success();
    for service in SERVICES {
        let (mut cold, mut warm) = (Sample::default(), Sample::default());
        for _ in 0..runs(5) {
            host.run(&format!("systemctl stop mesoform-{service}")).expect_success();
            // Pages that the other services use stay in memory.
            std::fs::write("/proc/sys/vm/drop_caches", "3").unwrap();
            cold.add(start(&host, service));
            host.run(&format!("systemctl stop mesoform-{service}")).expect_success();
            warm.add(start(&host, service));
        }
        table.row(format!("start of the {service}, caches dropped"), &cold, "");
        table.row("  again", &warm, "");
    }
}

fn start(host: &Host, service: &str) -> Duration {
    host.run(&format!("systemctl start mesoform-{service}")).expect_success();
    let unit = host.service(service);
    unit.ready_at().unwrap().saturating_sub(unit.started_at().unwrap())
}
