//! Pauses the processes of tasks for a moment.
//!
//! A thread of the agent attaches to each of their threads, as a debugger does, and interrupts it. The kernel resumes them
//! when that thread ends, so no crash of the agent can leave an app paused. A frozen control group or SIGSTOP would
//! outlast the agent. See PTRACE_SEIZE in ptrace(2).

use super::writers::Writers;
use crate::executor::pause_mark;
use mesoform_streams::transfer::MAX_PAUSE;
use std::collections::BTreeSet;
use std::sync::mpsc;
use std::time::{Duration, Instant, SystemTime};
use std::{fs, io, ptr, thread};

/// The part of [`MAX_PAUSE`] that is left for resuming on a busy host.
const RESUME_TIME: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Runs `work` while the writers are paused. They resume at the deadline that it gets, even if it hangs, and then the
/// result is [`io::ErrorKind::TimedOut`].
pub fn while_paused<T>(
    writers: &Writers,
    work: impl FnOnce(Instant) -> io::Result<T>,
) -> io::Result<T> {
    let deadline = Instant::now() + MAX_PAUSE - RESUME_TIME;
    let mark = |end| writers.task_folders().for_each(|folder| pause_mark::set(folder, end));
    mark(SystemTime::now() + MAX_PAUSE);
    let result = thread::scope(|scope| {
        let ((report, paused), (release, released)) = (mpsc::channel(), mpsc::channel::<()>());
        let hold = move || {
            let _ = report.send(interrupt_all(writers, deadline));
            let _ = released.recv_timeout(deadline.saturating_duration_since(Instant::now()));
        };
        thread::Builder::new().name("pause".into()).spawn_scoped(scope, hold)?;
        paused.recv().map_err(io::Error::other)??;
        let result = work(deadline)?;
        let is_in_time = Instant::now() < deadline;
        drop(release);
        if is_in_time { Ok(result) } else { Err(io::ErrorKind::TimedOut.into()) }
    });
    mark(SystemTime::now());
    result
}

/// Repeats the search until it finds nothing new, since the processes may start others meanwhile.
fn interrupt_all(writers: &Writers, deadline: Instant) -> io::Result<()> {
    let mut known = BTreeSet::new();
    loop {
        let mut new = Vec::from_iter(writers.processes()?.into_iter().flat_map(threads_of));
        new.retain(|thread| known.insert(*thread));
        if new.is_empty() {
            return Ok(());
        }
        new.iter().try_for_each(|thread| interrupt(*thread))?;
        // A thread that waits for the disk stops when its call returns. That call is like one during a power cut.
        for thread in new {
            while matches!(state_of(thread), Some('R' | 'S')) && Instant::now() < deadline {
                thread::sleep(POLL_INTERVAL);
            }
        }
        if Instant::now() >= deadline {
            return Err(io::ErrorKind::TimedOut.into());
        }
    }
}

fn interrupt(thread: i32) -> io::Result<()> {
    let none = ptr::null_mut::<libc::c_void>();
    for request in [libc::PTRACE_SEIZE, libc::PTRACE_INTERRUPT] {
        // SAFETY: these requests use no memory of this process.
        if unsafe { libc::ptrace(request, thread, none, none) } == 0 {
            continue;
        }
        let error = io::Error::last_os_error();
        if matches!(state_of(thread), None | Some('Z' | 'X')) {
            break;
        }
        let message = format!(
            "the process {thread} cannot be paused, since it has a debugger or the host forbids ptrace: {error}"
        );
        return Err(io::Error::new(io::ErrorKind::Unsupported, message));
    }
    Ok(())
}

fn threads_of(pid: i32) -> Vec<i32> {
    let entries = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// The letter that `ps` shows; `None` if the thread has ended.
fn state_of(thread: i32) -> Option<char> {
    let stat = fs::read(format!("/proc/{thread}/task/{thread}/stat")).ok()?;
    String::from_utf8_lossy(&stat).rsplit_once(") ")?.1.chars().next()
}
