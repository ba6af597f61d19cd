//! A cluster under constant change does not grow without bounds.

use crate::local_cluster::Cluster;
use mesoform_etcd::client::{KvClient, MaintenanceClient};
use mesoform_etcd::pb::{CompactionRequest, StatusRequest};
use mesoform_identity::Identity;
use mesoform_settings::{SchedulerSettings, load};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

const QUARTER: Duration = Duration::from_secs(15 * 60);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes minutes"]
async fn memory_files_and_the_quorum_level_off_in_an_hour_long() {
    let cluster = Cluster::start();
    let data = cluster.folder.path().join("data");
    let deploy = |kind: &str, definition: serde_json::Value| {
        cluster.folder.write("next.json", definition.to_string().as_bytes());
        cluster.call(&format!("{kind} next.json")).expect_code(0);
    };
    deploy(
        "job deploy",
        json!({ "name": "tick", "command": "date", "schedule": "* * * * * *", "cpus": 0.01, "mem": 16 }),
    );
    deploy(
        "app deploy --no-wait",
        json!({ "id": "loop", "cmd": "sleep 1; exit 1", "cpus": 0.01, "mem": 16, "maxLaunchDelaySeconds": 1 }),
    );
    let settings: SchedulerSettings = load(&data.join("etc/scheduler.yml")).unwrap();
    let voter = mesoform_coordination::dial(
        &settings.quorum.endpoints[0],
        &Identity::load(&settings.pki).unwrap(),
    )
    .unwrap();

    let (began, mut peaks) = (Instant::now(), BTreeMap::<String, [u64; 4]>::new());
    while let quarter @ ..4 = began.elapsed().div_duration_f64(QUARTER) as usize {
        let status = MaintenanceClient::new(voter.clone())
            .status(StatusRequest {})
            .await
            .unwrap()
            .into_inner();
        deploy(
            "app deploy",
            json!({ "id": "web", "cmd": format!("exec sleep 99{}", status.raft_index), "cpus": 0.01, "mem": 16 }),
        );
        // The quorum itself would keep its revisions for the whole hour.
        KvClient::new(voter.clone())
            .compact(CompactionRequest {
                revision: status.header.unwrap().revision,
                physical: false,
            })
            .await
            .unwrap();
        let tasks = fs::read_dir(data.join("var/agent/tasks")).unwrap().count() as u64;
        let of_disk = [
            ("quorum: KiB on disk".to_owned(), status.db_size as u64 >> 10),
            ("agent: folders of tasks".to_owned(), tasks),
        ];
        for (name, value) in of_services(&data).into_iter().chain(of_disk) {
            let peak = &mut peaks.entry(name).or_default()[quarter];
            *peak = value.max(*peak);
        }
    }
    println!("the peaks of each quarter: {peaks:?}");
    assert!(peaks.contains_key("agent: KiB of memory"));
    peaks.retain(|_, [.., third, last]| *last > *third + *third / 8 + 10);
    assert!(peaks.is_empty(), "still growing: {peaks:?}");
}

fn of_services(data: &Path) -> Vec<(String, u64)> {
    let measure = |process: fs::DirEntry| {
        let read = |name| fs::read_to_string(process.path().join(name)).ok();
        let (command, status) = (read("cmdline")?, read("status")?);
        let service = command
            .split('\0')
            .find(|it| Path::new(it).starts_with(data.join("etc")))?
            .strip_suffix(".yml")?
            .rsplit('/')
            .next()?;
        let memory = status.split_once("RssAnon:")?.1.split_whitespace().next()?.parse().ok()?;
        let files = fs::read_dir(process.path().join("fd")).ok()?.count() as u64;
        Some([
            (format!("{service}: KiB of memory"), memory),
            (format!("{service}: open files"), files),
        ])
    };
    fs::read_dir("/proc").unwrap().flatten().filter_map(measure).flatten().collect()
}
