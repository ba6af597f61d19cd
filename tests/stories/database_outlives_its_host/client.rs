//! Writes numbered rows through the web app, and remembers those that were confirmed.

use super::{MARKER, PATIENCE};
use mesoform_tests::{Answer, Request, Rig, eventually};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const WRITE_INTERVAL: Duration = Duration::from_millis(300);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);

pub struct Client<'a> {
    rig: &'a Rig,
    address: Ipv4Addr,
    confirmed: Mutex<Vec<(u32, Instant)>>,
}

impl<'a> Client<'a> {
    pub fn new(rig: &'a Rig, address: Ipv4Addr) -> Self {
        Self { rig, address, confirmed: Mutex::default() }
    }

    pub fn write_until(&self, stop: &AtomicBool) {
        for number in (1..u32::MAX).take_while(|_| !stop.load(Ordering::Relaxed)) {
            if self.write(number) {
                self.confirmed.lock().unwrap().push((number, Instant::now()));
            }
            std::thread::sleep(WRITE_INTERVAL);
        }
    }

    pub fn write(&self, number: u32) -> bool {
        let url = format!("http://{}/{number}", self.address);
        self.send(Request::new("POST", &url).body(MARKER)).ok()
    }

    pub fn confirmed(&self) -> BTreeSet<u32> {
        self.confirmed.lock().unwrap().iter().map(|(number, _)| *number).collect()
    }

    pub fn stored(&self) -> BTreeSet<u32> {
        let mut rows = String::new();
        eventually("the app lists the rows", PATIENCE, || {
            let answer = self.send(Request::get(&format!("http://{}/rows", self.address)));
            rows.clone_from(&answer.body);
            answer.ok()
        });
        rows.lines().map(|line| line.parse().unwrap()).collect()
    }

    /// Expects that writes resume after `event`, and that no confirmed row is missing. Logs the longest pause.
    pub fn outlast(&self, name: &str, event: impl FnOnce()) {
        let count = || self.confirmed.lock().unwrap().len();
        let last_before = count().saturating_sub(1);
        event();
        let goal = count() + 5;
        eventually(&format!("writes resume: {name}"), PATIENCE, || count() >= goal);
        let writes = self.confirmed.lock().unwrap()[last_before..].to_vec();
        let pause = writes.windows(2).map(|pair| pair[1].1 - pair[0].1).max().unwrap();
        let missing = &self.confirmed() - &self.stored();
        assert!(missing.is_empty(), "{name}: the confirmed rows {missing:?} are missing");
        self.rig.log(&format!("{name}: writes paused for {pause:.1?}; {} rows", count()));
    }

    fn send(&self, request: Request) -> Answer {
        self.rig.http(&request.header("Host: shop.example.com").within(REQUEST_TIMEOUT))
    }
}
