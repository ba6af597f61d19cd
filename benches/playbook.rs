//! Compares `mesoform play` with ansible-core and Mitogen, for a play of 60 tasks with templates and files and for a loop,
//! and with `scp` for a large file. `PARTS` selects some of `tasks`, `loop`, `memory` and `file`.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "benches print their results and stop at the first error"
)]

use mesoform_benches::{
    Comparison, Goal, Peer, Provisioners, Sample, SshHosts, Table, Targets, runs, selected,
};
use mesoform_tests::Rig;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;

const LOOP: &str = "\
- hosts: all
  gather_facts: false
  tasks:
    - file: {path: '{{ dir }}-loop/{{ item }}', state: directory}
      loop: '{{ range(200) | list }}'
";

fn main() {
    let Some(rig) = Rig::new("bench playbook") else { return };
    let comparison = Comparison::new(&["60 tasks"]);
    let hosts = comparison.boot(&rig);
    fs::write(
        rig.dir().join("settings.j2"),
        "{% for n in range(20) %}\n{{ n }}={{ inventory_hostname }}\n{% endfor %}\n",
    )
    .unwrap();
    let programs = Provisioners::new(&rig);
    let peers = || {
        vec![
            Peer {
                name: "ansible-core",
                goal: Goal::TimesFaster(50.0),
                run: Box::new(|targets, dir| programs.ansible(targets, dir)),
            },
            Peer {
                name: "Mitogen",
                goal: Goal::TimesFaster(10.0),
                run: Box::new(|targets, dir| programs.mitogen(targets, dir)),
            },
        ]
    };
    for part in selected("PARTS", ["tasks", "loop", "memory", "file"].map(String::from).to_vec()) {
        fs::write(
            rig.dir().join("site.yml"),
            if part == "loop" { LOOP.to_owned() } else { play() },
        )
        .unwrap();
        match part.as_str() {
            "tasks" => comparison.run(&hosts, &programs, peers()),
            "loop" => Comparison::new(&["200 items"]).run(&hosts, &programs, peers()),
            "memory" => play_on_many_hosts(&rig, &hosts),
            "file" => copy_large_file(&rig, &hosts),
            _ => panic!("PARTS: {part} is unknown"),
        }
    }
}

/// Gives one host 200 names. Each has its own connection, process and folder.
fn play_on_many_hosts(rig: &Rig, hosts: &SshHosts<'_>) {
    let (one, programs) = (hosts.targets(1, 0), Provisioners::new(rig));
    programs.mesoform(&one, "/srv/one");
    let text = fs::read_to_string(rig.dir().join(&one.inventory)).unwrap();
    let many = Targets { inventory: "many.ini".to_owned(), ..one };
    fs::write(rig.dir().join(&many.inventory), text.replacen("h1 ", "h[1:200] ", 1)).unwrap();
    let took = programs.mesoform(&many, "/srv/many/{{inventory_hostname}}").as_secs_f64();
    println!(
        "\n200 hosts: {took:.1} s, peak memory {} MB; goal: under 300 MB",
        programs.peak_memory() / 1024
    );
}

/// Copies 200 MB that cannot be compressed to one host.
fn copy_large_file(rig: &Rig, hosts: &SshHosts<'_>) {
    let (file, targets) = (rig.dir().join("large"), hosts.targets(1, 0));
    let mut random = File::open("/dev/urandom").unwrap().take(200_000_000);
    io::copy(&mut random, &mut File::create(&file).unwrap()).unwrap();
    let play =
        "- {hosts: all, gather_facts: false, tasks: [copy: {src: large, dest: '{{ dir }}'}]}\n";
    fs::write(rig.dir().join("site.yml"), play).unwrap();
    let programs = Provisioners::new(rig);
    let (mut mesoform, mut scp) = (Sample::default(), Sample::default());
    for run in 0..runs(3) {
        mesoform.add(programs.mesoform(&targets, &format!("/srv/large-mesoform-{run}")));
        let mut command = programs.command(Path::new("scp"));
        command.args(hosts.ssh_options().split(' ')).arg("-i").arg(rig.key()).arg(&file);
        command.arg(format!("root@{}:/srv/large-scp-{run}", targets.addresses[0]));
        scp.add(programs.time(command));
    }
    println!();
    let mut table = Table::default();
    table.row(
        "200 MB: mesoform",
        &mesoform,
        format!("peak memory: {} MB", programs.peak_memory() / 1024),
    );
    table.row("200 MB: scp", &scp, Goal::AtMostTimesAsLong(1.5).remark(&mesoform, &scp));
    table.print();
}

/// Each of the 20 rounds changes two files and edits one of them.
fn play() -> String {
    let tasks = (0..20).map(|n| {
        format!(
            "    - template: {{src: settings.j2, dest: '{{{{ dir }}}}/t{n}'}}\n\
             \x20   - copy: {{content: 'file {n}', dest: '{{{{ dir }}}}/f{n}', mode: '0640'}}\n\
             \x20   - lineinfile: {{path: '{{{{ dir }}}}/t{n}', regexp: '^7=', line: '7={n}'}}\n"
        )
    });
    let folder = "- hosts: all\n  tasks:\n    - file: {path: '{{ dir }}', state: directory}\n";
    folder.to_owned() + &tasks.collect::<String>()
}
