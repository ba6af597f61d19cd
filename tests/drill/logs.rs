use std::fs;
use std::time::Duration;

use mesoform_tests::{Host, Rig};

/// Writes the services' logs of the last `time` to a folder, for debugging.
pub fn keep(rig: &Rig, hosts: &[Host], name: &str, time: Duration) {
    let folder = std::env::temp_dir().join(format!("mesoform-drill-{name}"));
    fs::create_dir_all(&folder).unwrap();
    let seconds = time.as_secs() + 5;
    let logs =
        format!("journalctl --no-pager -o short-precise -u 'mesoform-*' --since=-{seconds}s");
    for host in hosts.iter().filter(|host| host.has_power()) {
        fs::write(folder.join(format!("{}.log", host.name())), host.run(&logs).stdout).unwrap();
    }
    rig.log(&format!("   logs: {}", folder.display()));
}
