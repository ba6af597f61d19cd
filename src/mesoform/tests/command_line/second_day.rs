//! Times of logs, past events, archives of volumes and backups to a folder, on the cluster on this machine.

use crate::kit::{CommandOutput, HOST_FAILED, REFUSED};
use crate::local_cluster::Cluster;
use std::time::{Duration, Instant};

pub const STORE: &str = "
id: store
cmd: echo start >>data/starts; echo start >>other/starts; exec sleep 1000
cpus: 0.1
mem: 16
healthChecks: [{protocol: COMMAND, command: {value: 'true'}, delaySeconds: 0}]
container:
  type: MESOS
  volumes: [{containerPath: data, persistent: {size: 8}}, {containerPath: other, persistent: {size: 8}}]
";

impl Cluster {
    pub fn deploy_text(&self, definition: &str) -> CommandOutput {
        self.folder.write("app.yml", definition.as_bytes());
        self.call("app deploy app.yml")
    }

    #[track_caller]
    pub fn await_output(&self, line: &str, is_awaited: impl Fn(&str) -> bool) -> String {
        let deadline = Instant::now() + Duration::from_secs(120);
        loop {
            let (options, command) = line.split_at(line.find(" -- ").unwrap_or(line.len()));
            let text = self.folder.call(&format!("{options} --data-dir data{command}")).stdout;
            if is_awaited(&text) {
                return text;
            }
            assert!(Instant::now() < deadline, "{line}: {text}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    #[track_caller]
    pub fn expect_starts(&self, data: usize, other: usize) {
        self.await_output("app exec store -- grep -hc start data/starts other/starts", |text| {
            text == format!("{data}\n{other}\n")
        });
    }
}

#[test]
fn lines_of_all_instances_and_streams_are_in_the_order_of_time() {
    let cluster = Cluster::start();
    let cmd = "for n in 1 2 3; do seq 9000; sleep 0.2; echo error $n >&2; sleep 0.2; done; exec sleep 1000";
    cluster
        .deploy_text(&format!("{{id: web, instances: 2, cpus: 0.1, mem: 16, cmd: '{cmd}'}}"))
        .expect_code(0);
    let all = cluster.await_output("app logs web --timestamps --no-prefix", |text| {
        text.lines().count() == 6 * 9001
    });
    let times = Vec::from_iter(all.lines().map(|line| line.split(' ').next().unwrap()));
    assert!(times.is_sorted() && times.first() < times.last());
    let (since, until) = (times[20_000], times[40_000]);
    let selected = cluster
        .call(&format!("app logs web --since {since} --until {until}"))
        .expect_code(0)
        .stdout;
    assert_eq!(
        selected.lines().count(),
        times.iter().filter(|time| (since..=until).contains(*time)).count()
    );

    cluster.call("app scale web 1").expect_code(0);
    cluster.await_output("app events web --since 1h", |text| {
        text.contains("/web: a deployment has begun: scale /web to 1 (by anonymous)")
    });
    cluster.await_output("app show web", |text| text.contains("all now use"));
}

#[test]
fn the_instance_runs_again_while_the_reader_of_its_export_stalls() {
    let cluster = Cluster::start();
    cluster.deploy_text(&STORE.replace("size: 8", "size: 200")).expect_code(0);
    cluster.expect_starts(1, 1);
    // More than all buffers on the way can hold.
    cluster
        .folder
        .call("app exec store --data-dir data -- dd if=/dev/urandom of=data/rows bs=1M count=80")
        .expect_code(0);
    let mut export =
        cluster.folder.command("volume export store - --path data --stop --data-dir data");
    let export = export.stdout(std::process::Stdio::piped()).spawn().unwrap();
    cluster.expect_starts(2, 2);

    let exported = export.wait_with_output().unwrap();
    assert!(exported.status.success() && exported.stdout.len() > 80 << 20);
    cluster.folder.write("a.tar", &exported.stdout);
    cluster.call("volume import store a.tar --path data").expect_code(0);
    // The archive is from before the second start.
    cluster.expect_starts(2, 3);
}

#[test]
fn an_import_keeps_the_old_data_and_a_bad_one_changes_nothing() {
    let cluster = Cluster::start();
    cluster.deploy_text(STORE).expect_code(0);
    cluster.expect_starts(1, 1);
    cluster.call("volume export store a.tgz").expect_code(REFUSED).expect_text("has data, other");
    cluster
        .call("volume export store a.tgz --path data")
        .expect_code(REFUSED)
        .expect_text("add --stop");
    cluster.call("volume export store a.tgz --path data --stop").expect_code(0);
    cluster.expect_starts(2, 2);

    let archive = std::fs::read(cluster.folder.path().join("a.tgz")).unwrap();
    cluster.folder.write("cut.tgz", &archive[..archive.len() - 4]);
    cluster.call("volume import store cut.tgz --path data").expect_code(HOST_FAILED);
    cluster.await_output("volume list", |text| text.lines().count() == 3);
    cluster.expect_starts(2, 2);

    let told = cluster.call("volume import store a.tgz --path data").expect_code(0).stdout;
    cluster.expect_starts(2, 3);
    cluster.call("volume wipe store --yes").expect_code(REFUSED).expect_text("has an old copy");
    let wipe = told.split('`').find_map(|text| text.strip_prefix("mesoform ")).unwrap();
    cluster.call(&format!("{wipe} --yes")).expect_code(0);
    cluster.await_output("volume list", |text| text.lines().count() == 3);
    cluster.expect_starts(2, 3);
}

#[test]
fn a_failed_dump_is_a_problem_and_the_last_good_one_stays() {
    let cluster = Cluster::start();
    let with_dump = |command: &str| {
        let labels = format!(
            "labels: {{MESOFORM_BACKUP_COMMAND: '{command}', MESOFORM_RESTORE_COMMAND: cat >>data/starts}}"
        );
        cluster.deploy_text(&format!("{STORE}{labels}")).expect_code(0)
    };
    cluster
        .deploy_text(&format!("{STORE}labels: {{MESOFORM_BACKUP: daily}}"))
        .expect_text("mysql, stop, live or none");
    with_dump("seq 300000 | sed s/.*/start/");
    cluster.call("status").expect_code(HOST_FAILED).expect_text("none are scheduled");
    let folder = cluster.folder.path().join("nas");
    let place = format!("{} --backup-key key", folder.display());
    cluster
        .call(&format!("backup schedule {place}"))
        .expect_code(REFUSED)
        .expect_text("no such folder");
    std::fs::create_dir(folder).unwrap();
    cluster.call(&format!("backup schedule {place} --keep 1s")).expect_code(0);
    cluster
        .call(&format!("backup schedule {place}2"))
        .expect_code(REFUSED)
        .expect_text("another key");
    cluster.call("backup now").expect_code(0);

    with_dump("echo half; echo denied >&2; exit 3");
    cluster.call("backup now").expect_code(HOST_FAILED).expect_text("exit code 3: denied");
    cluster.await_output("alerts", |text| text.contains("the backup of /store has failed"));
    cluster.call("backup now");
    cluster.call("backup list").expect_text("pruned");
    assert!(
        !cluster.call("volume list").stdout.contains(" ago"),
        "no label says what the dump has"
    );
    cluster.call(&format!("volume import store {place}")).expect_code(0);
    cluster.expect_starts(300_001, 1);
}

#[test]
fn a_job_is_disabled_and_enabled_without_another_change() {
    let cluster = Cluster::start();
    cluster
        .deploy_text("{name: report, command: 'true', schedule: 0 0 1 1 *, env: {A: b}}")
        .expect_code(0);
    cluster.call("job disable report").expect_code(0);
    cluster.call("job list").expect_text("disabled");
    cluster.call("job enable report").expect_code(0);
    assert_eq!(
        cluster.call("job deploy app.yml --check -o json").events().last().unwrap()["changed"],
        0
    );
}
