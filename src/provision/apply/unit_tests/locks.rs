//! The lock that a session takes for its operator.

use super::job_processes::ProcessJobs;
use super::test_host::{TestHost, failure, file, plan, small_plan, user};
use crate::runs::RunFolder;
use crate::session::OperatorHeartbeat;
use crate::{ApplyError, PlanSecrets, lock};
use mesoform_plan::{Reply, Request};
use std::fs;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

#[test]
fn lock_excludes_second_operator() {
    let test_host = TestHost::new();
    let mut ann = test_host.session();
    ann.lock("ann@desk");
    let mut bob = test_host.session();
    let Reply::Busy { lock, .. } = bob.lock("bob") else { panic!("not busy") };
    assert_eq!(lock.owner, "ann@desk");
    assert!(
        failure(bob.apply("r1", &small_plan()).1)
            .contains("this session does not hold the lock of the host")
    );
    // The same operator reconnects for the same run after a lost connection.
    let mut next = test_host.session();
    assert!(matches!(next.lock("ann@desk"), Reply::Locked { .. }));
    // The end of the old session does not release the lock.
    ann.close().unwrap();
    assert!(matches!(next.apply("r1", &small_plan()).1, Reply::Applied { .. }));
    next.close().unwrap();
    assert!(matches!(bob.lock("bob"), Reply::Locked { .. }));
    assert_eq!(bob.request(Request::ReleaseLock).1, Reply::Released);
    assert!(!test_host.at("/var/lib/mesoform/lock").exists());
}

#[test]
fn expired_lock_can_be_taken() {
    let test_host = TestHost::new();
    let mut ann = test_host.session();
    ann.lock("ann");
    let text = test_host.text("/var/lib/mesoform/lock");
    let mut stale: mesoform_plan::Lock = serde_json::from_str(&text).unwrap();
    stale.expires_ms = lock::now_ms() - 1;
    fs::write(test_host.at("/var/lib/mesoform/lock"), serde_json::to_string(&stale).unwrap())
        .unwrap();
    let mut bob = test_host.session();
    assert!(matches!(bob.lock("bob"), Reply::Locked { .. }));
    let lost = failure(ann.apply("r1", &small_plan()).1);
    assert!(lost.contains("bob took it"), "{lost}");
    let run = RunFolder::create(&test_host.state(), "r2", &small_plan(), &PlanSecrets::default());
    ann.close().unwrap();
    assert!(test_host.text("/var/lib/mesoform/lock").contains("bob"));
    assert_eq!(
        run.unwrap().outcome(),
        None,
        "with an outcome, the job of bob's run would not start"
    );
}

#[test]
fn lock_expires_30_s_after_its_last_renewal() {
    let test_host = TestHost::new();
    let taken = lock::take(&test_host.state(), "ann", "r1", Duration::from_secs(7)).unwrap();
    let renewed = lock::renew(&test_host.state(), &taken, Duration::ZERO).unwrap();
    assert!(renewed.expires_ms >= taken.expires_ms && renewed.since_ms == taken.since_ms);
    // The lock expires 30 s after `take`, which was 7 s after the operator's last message.
    assert_eq!(taken.last_message_ms, Some(taken.expires_ms - 37_000));
    assert_eq!(renewed.last_message_ms, Some(renewed.expires_ms - 30_000));
    let end = renewed.expires_ms;
    assert!(renewed.is_valid_at(end - 1) && !renewed.is_valid_at(end));
    // The lock is not valid if the clock was set back by an hour after it was written.
    assert!(!renewed.is_valid_at(renewed.expires_ms - 3_600_000));
    lock::release(&test_host.state(), &renewed).unwrap();
    assert!(lock::renew(&test_host.state(), &renewed, Duration::ZERO).is_err());
    // A crash has damaged the file.
    for content in [&b"{\"owner\": \"cut"[..], b"", b"\0\0", b"\xff"] {
        fs::write(test_host.at("/var/lib/mesoform/lock"), content).unwrap();
        lock::take(&test_host.state(), "bob", "r2", Duration::ZERO).unwrap();
    }
}

#[test]
fn clock_that_was_set_back_gives_no_negative_duration() {
    let lock = lock::take(&TestHost::new().state(), "ann", "r1", Duration::ZERO).unwrap();
    let busy = ApplyError::LockBusy { now_ms: lock.since_ms - 3_600_000, lock };
    let message = busy.failure().to_string();
    assert!(message.contains("ann has been changing this host for 0 s"), "{message}");
}

/// Returns a clock that the test advances, in seconds, and a heartbeat that uses it.
fn heartbeat_with_clock() -> (Arc<AtomicU64>, Arc<OperatorHeartbeat>) {
    let now = Arc::new(AtomicU64::new(0));
    let shared_now = Arc::clone(&now);
    let heartbeat = OperatorHeartbeat::new(Arc::new(move || {
        Duration::from_secs(shared_now.load(Ordering::Acquire))
    }));
    (now, heartbeat)
}

#[test]
fn disconnected_operator_loses_lock() {
    let test_host = TestHost::new();
    let (now, heartbeat) = heartbeat_with_clock();
    let mut ann = test_host.session_with_heartbeat(heartbeat, test_host.thread_jobs());
    ann.request(Request::Hello { protocol: 2 });
    ann.lock("ann");
    // The session stays open while heartbeats arrive.
    for time in [20, 45, 70] {
        now.store(time, Ordering::Release);
        ann.send(&serde_json::to_string(&Request::Heartbeat).unwrap());
        assert!(matches!(ann.request(Request::RenewLock).1, Reply::Locked { .. }));
    }
    // The last heartbeat was 25 s ago, so the session still holds the lock.
    now.store(95, Ordering::Release);
    let mut bob = test_host.session();
    let Reply::Locked { lock } = ann.request(Request::RenewLock).1 else { panic!("not locked") };
    assert!(lock.last_message_ms.is_some());
    let Reply::Busy { has_active_job, .. } = bob.lock("bob") else { panic!("not busy") };
    assert!(!has_active_job);
    let (session, _open_connection) = ann.stop_sending();
    now.store(126, Ordering::Release);
    session.join().unwrap().unwrap();
    assert!(matches!(bob.lock("bob"), Reply::Locked { .. }));
}

#[test]
fn old_protocol_needs_no_heartbeats() {
    let test_host = TestHost::new();
    let (now, heartbeat) = heartbeat_with_clock();
    let mut ann = test_host.session_with_heartbeat(heartbeat, test_host.thread_jobs());
    ann.lock("ann");
    // Sessions without heartbeats end after 600 s without requests.
    now.store(590, Ordering::Release);
    assert!(matches!(ann.apply("r1", &small_plan()).1, Reply::Applied { .. }));
    ann.close().unwrap();
}

#[test]
fn running_job_keeps_lock_after_disconnect() {
    let test_host = TestHost::new();
    let wanted = plan(vec![file("/etc/a", "a"), user("mesoform"), file("/etc/b", "b")]);
    let jobs = ProcessJobs::new(&test_host);
    let (now, heartbeat) = heartbeat_with_clock();
    let mut ann = test_host.session_with_heartbeat(heartbeat, jobs.clone());
    ann.request(Request::Hello { protocol: 2 });
    ann.lock("ann");
    let apply = Request::Apply { run_id: "r1".into(), plan: wanted, secrets: Default::default() };
    ann.send(&serde_json::to_string(&apply).unwrap());
    assert!(matches!(ann.reply(), Reply::Event { .. }));
    let (session, _open_connection) = ann.stop_sending();
    now.store(31, Ordering::Release);
    let reply = test_host.session().lock("bob");
    let Reply::Busy { has_active_job, .. } = reply else { panic!("not busy") };
    assert!(has_active_job);
    let mut job = jobs.process.lock().unwrap().take().unwrap();
    drop(job.stdin.take());
    job.wait().unwrap();
    assert!(matches!(session.join().unwrap(), Err(ApplyError::Closed)));
    assert_eq!(test_host.text("/etc/b"), "b");
    assert!(!test_host.at("/var/lib/mesoform/lock").exists());
}
