//! When a kill is released, with a fake clock. `api/tests/endpoints.rs` tests the whole feed.

use super::DrainLimits;
use super::balancers::Balancers;
use super::held_kills::HeldKills;
use crate::core::TaskRef;
use crate::model::{AppId, InstanceId};
use mesoform_endpoints::traffic::AppTraffic;
use mesoform_endpoints::{
    Acknowledgement, App, AppEntry, Health, Instance, Position, Report, Table,
};
use std::time::Duration;
use tokio::time::Instant;

const EPOCH: u64 = 7;

/// One instance whose kill has arrived, while the table does not mark it yet.
struct Drain {
    held: HeldKills,
    balancers: Balancers,
    app: App,
    instance: Instance,
    number: u64,
    now: Instant,
}

impl Drain {
    fn new(balancers: &[&str], labels: &[(&str, &str)]) -> Self {
        let id = InstanceId::new(&AppId::parse("/web").unwrap(), uuid::Uuid::from_u128(1));
        let instance = Instance {
            task_id: format!("{id}._app.1").into(),
            agent_id: "S1".into(),
            host: "h1".into(),
            address: [192, 0, 2, 1].into(),
            container_address: None,
            is_on_overlay: false,
            ports: Vec::new(),
            health: Health::Healthy,
            index: None,
            is_draining: false,
            is_canary: false,
            names: Vec::new(),
        };
        let labels = labels.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        let app = App { id: "/web".into(), labels, ..App::default() };
        let hosts: Vec<String> = balancers.iter().map(|host| (*host).into()).collect();
        let now = Instant::now();
        Self {
            held: HeldKills::default(),
            balancers: Balancers::new(&hosts, now),
            app,
            instance,
            number: 1,
            now,
        }
    }

    fn table(&self) -> Table {
        let entry = AppEntry::new(self.app.clone(), [self.instance.clone()]);
        Table {
            position: Position { epoch: EPOCH, number: self.number },
            ..Table::from_iter([entry])
        }
    }

    /// Returns whether the kill is held.
    fn kill(&mut self) -> bool {
        let task = TaskRef { task_id: self.instance.task_id.to_string(), agent_id: None };
        self.held.hold(task, &self.table(), &self.balancers, self.now).is_none()
    }

    fn withdraw(&mut self) {
        (self.instance.is_draining, self.number) = (true, self.number + 1);
    }

    fn acknowledge(&mut self, (host, process): (&str, u64), number: u64, is_busy: bool) {
        let busy = is_busy.then(|| self.instance.task_id.clone()).into_iter().collect();
        let acknowledgement =
            Some(Acknowledgement { position: Position { epoch: EPOCH, number }, busy });
        let report = Report { process, address: host.into(), acknowledgement, ..Report::default() };
        self.balancers.record(host, &report, self.now);
    }

    fn is_released_after(&mut self, seconds: u64) -> bool {
        self.now += Duration::from_secs(seconds);
        !self.held.take_due(&self.table(), &self.balancers, self.now).is_empty()
    }
}

#[test]
fn nothing_waits_without_a_balancer_or_for_an_unhealthy_instance() {
    assert!(!Drain::new(&[], &[]).kill());
    let mut drain = Drain::new(&["b1"], &[]);
    drain.instance.health = Health::Unhealthy;
    assert!(!drain.kill());

    let mut drain = Drain::new(&["b1"], &[]);
    assert!(drain.kill());
    drain.instance.health = Health::Unhealthy;
    assert!(drain.is_released_after(0));
}

#[test]
fn kill_waits_until_every_process_has_the_table_and_is_idle() {
    let mut drain = Drain::new(&["b1", "b2"], &[]);
    let processes = [("b1", 1), ("b1", 2), ("b2", 3)];
    processes.iter().for_each(|process| drain.acknowledge(*process, 1, false));
    assert!(drain.kill());
    assert!(!drain.is_released_after(0), "the instance is still servable");
    drain.withdraw();
    drain.acknowledge(processes[1], 2, false);
    drain.acknowledge(processes[2], 2, false);
    assert!(!drain.is_released_after(0), "one process has the old table");
    drain.acknowledge(processes[0], 2, true);
    assert!(drain.kill() && !drain.is_released_after(1), "one process has a request");
    drain.acknowledge(processes[0], 2, false);
    drain.acknowledge(processes[2], 1, false);
    assert!(drain.is_released_after(0), "a late acknowledgement is ignored");
    assert!(drain.held.is_empty());
}

#[test]
fn absent_balancers_delay_a_kill_for_seconds() {
    let mut drain = Drain::new(&["never-seen"], &[]);
    assert!(drain.kill());
    drain.withdraw();
    assert!(!drain.is_released_after(9) && drain.is_released_after(1));

    drain.acknowledge(("crashes", 1), 2, true);
    assert!(drain.kill());
    assert!(!drain.is_released_after(5) && drain.is_released_after(1));
}

#[test]
fn labels_set_the_longest_and_the_shortest_wait() {
    let mut drain = Drain::new(&["b1"], &[("MESOFORM_DRAIN_TIMEOUT_SECONDS", "3")]);
    assert!(drain.kill());
    drain.withdraw();
    drain.acknowledge(("b1", 1), 2, true);
    assert!(!drain.is_released_after(2) && drain.is_released_after(1));

    let mut drain = Drain::new(&[], &[("MESOFORM_DRAIN_DELAY_SECONDS", "40")]);
    assert!(drain.kill());
    drain.withdraw();
    assert!(!drain.is_released_after(39) && drain.is_released_after(1));
}

#[test]
fn invalid_limit_is_reported() {
    let limits = DrainLimits::of(&[("MESOFORM_DRAIN_TIMEOUT_SECONDS".into(), "1m".into())].into());
    assert_eq!(limits.timeout, Duration::from_secs(30));
    insta::assert_snapshot!(limits.warnings.concat(), @r#"the label MESOFORM_DRAIN_TIMEOUT_SECONDS has no effect, since it is "1m"; set it to an integer from 0 to 86400"#);
}

#[test]
fn requests_are_added_up_and_incomplete_while_a_balancer_is_silent_or_old() {
    let now = Instant::now();
    let mut balancers = Balancers::new(&["h1".to_owned(), "h2".to_owned()], now);
    let mut report = |host: &str, rate: Option<f64>, at| {
        let web = |requests_per_second| AppTraffic { requests_per_second, open_requests: 1.0 };
        let traffic = rate.map(|rate| [("/web".into(), web(rate))].into());
        let (address, services) = (host.to_owned(), [].into());
        let report = Report { process: 1, address, services, traffic, ..Report::default() };
        balancers.record(host, &report, at);
        let sum = balancers.traffic("/web", at).unwrap().requests_per_second;
        (sum, balancers.missing_traffic(at).unwrap_or_default())
    };
    let silent = "the load balancer on h2 does not report its requests".to_owned();
    assert_eq!(report("h1", Some(3.0), now), (3.0, silent.clone()));
    assert!(report("h2", None, now).1.contains("h2 has an older version"));
    assert_eq!(report("h2", Some(4.0), now), (7.0, String::new()));
    assert_eq!(report("h1", Some(5.0), now + Duration::from_secs(7)), (5.0, silent));
}
