//! Compares the CPU time of `mesoform play` and of ansible-core, for plays that change nothing on one host. It counts all
//! processes, so the machine must be idle.

#![allow(clippy::unwrap_used, reason = "benches stop at the first error")]

use mesoform_benches::{Goal, Sample, Table, runs};
use mesoform_tests::Rig;
use std::fs;
use std::time::Duration;

const BUILT_IN: &str = "
  - template: {src: settings.j2, dest: /srv/settings}
  - copy: {content: '{{ inventory_hostname }}', dest: /srv/name, mode: '0640'}
  - lineinfile: {path: /srv/lines, line: 'a=1', create: true}
  - file: {path: /srv/folder, state: directory}
";
const TEMPLATE: &str = "{% for n in range(20) %}\n{{ n }}={{ inventory_hostname }}\n{% endfor %}\n";
const MODULE: &str =
    "from ansible.module_utils.basic import AnsibleModule\nAnsibleModule({}).exit_json()\n";
const ROLES: &str = "roles: [debops.debops.machine, debops.debops.pam_access, debops.debops.sudo]";

fn main() {
    let Some(rig) = Rig::new("bench play_cpu") else { return };
    let _host = rig.server_host("h1");
    rig.write_inventory(
        "[all:vars]\nansible_user=admin\nansible_pipelining=true\nansible_managed=managed\n",
    );
    fs::create_dir(rig.dir().join("library")).unwrap();
    fs::write(rig.dir().join("library/nothing.py"), MODULE).unwrap();
    fs::write(rig.dir().join("settings.j2"), TEMPLATE).unwrap();
    let tasks =
        |lines: &str, count| format!("gather_facts: false\n  tasks:\n{}", lines.repeat(count));
    let (programs, mut table) = (rig.ansible().with_public_roles(), Table::default());
    for (name, play, goal) in [
        ("100 built-in modules", tasks(BUILT_IN, 25), 100.0),
        ("3 roles of DebOps", ROLES.to_owned(), 30.0),
        ("100 modules in Python", tasks("  - nothing:\n", 100), 8.0),
    ] {
        fs::write(rig.dir().join("site.yml"), format!("- hosts: all\n  become: true\n  {play}\n"))
            .unwrap();
        let arguments = ["play", "site.yml", "-i", "cluster.ini"];
        programs.mesoform(&arguments).expect_success();
        let (mut mesoform, mut ansible) = (Sample::default(), Sample::default());
        for _ in 0..runs(3) {
            let begin = cpu_time();
            programs.mesoform(&arguments).expect_success().expect_output("changed=0");
            let middle = cpu_time();
            programs.playbook(&arguments[1..]).expect_success().expect_output("changed=0");
            mesoform.add(middle - begin);
            ansible.add(cpu_time() - middle);
        }
        table.row(format!("{name}: mesoform"), &mesoform, String::new());
        let ratio = Goal::TimesFaster(goal).remark(&mesoform, &ansible);
        table.row(format!("{name}: ansible-core"), &ansible, ratio);
    }
    table.print();
}

/// The fields `user`, `nice` and `system` of the machine, which count in units of 10 ms.
fn cpu_time() -> Duration {
    let stat = fs::read_to_string("/proc/stat").unwrap();
    let times = stat.split_whitespace().skip(1).take(3);
    times.map(|ticks| Duration::from_millis(10 * ticks.parse::<u64>().unwrap())).sum()
}
