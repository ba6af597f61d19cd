//! Copies the volumes of an instance as they are at one moment, which is what a power cut would leave.

use super::pause::while_paused;
use super::{Request, pass};
use crate::volumes::staging::StagedCopy;
use mesoform_streams::exec::Frame;
use mesoform_streams::transfer::{Channel, MAX_PAUSE, OTHER_METHODS};
use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

/// After a pass that took less than this, few changes are left for the pause.
const SHORT_PASS: Duration = Duration::from_millis(200);
const MAX_PASSES: usize = 5;
const MAX_PAUSES: usize = 3;
/// After a pause that was too short, the app gets this long to catch up.
const RECOVERY_TIME: Duration = Duration::from_secs(10);

struct Snapshot<'a> {
    request: &'a Request,
    copies: Vec<StagedCopy>,
}

pub fn send(request: &Request, channel: &mut Channel) -> io::Result<()> {
    let copies = take(request, channel).map_err(|error| match error.kind() {
        ErrorKind::StorageFull | ErrorKind::TimedOut | ErrorKind::Unsupported => {
            io::Error::other(format!("{error}; {OTHER_METHODS}"))
        }
        _ => error,
    })?;
    request.runtime.block_on(channel.sender.end(Ok(())))?;
    for copy in copies {
        request.runtime.block_on(channel.receiver.finish())?;
        channel.sender.write_stream(|output| copy.pack(output))?;
    }
    Ok(())
}

fn take(request: &Request, channel: &mut Channel) -> io::Result<Vec<StagedCopy>> {
    let copy =
        |folder: &std::path::PathBuf| StagedCopy::new(&request.api.paths.volumes(), folder.clone());
    let copies = request.folders.iter().map(copy).collect::<io::Result<_>>()?;
    let mut snapshot = Snapshot { request, copies };
    snapshot.update(None)?;
    for attempt in 0..MAX_PAUSES {
        if attempt > 0 {
            std::thread::sleep(RECOVERY_TIME);
        }
        let Some(last_pass) = snapshot.catch_up()? else { return Ok(snapshot.copies) };
        // The app is spared a pause that has no chance.
        if last_pass < 2 * MAX_PAUSE && snapshot.finish_in_turn(channel)? {
            return Ok(snapshot.copies);
        }
    }
    let message = format!("its files change too much for a pause of {} s", MAX_PAUSE.as_secs());
    Err(io::Error::new(ErrorKind::TimedOut, message))
}

impl Snapshot<'_> {
    /// Returns whether any volume may have changed since the last pass.
    fn update(&mut self, deadline: Option<Instant>) -> io::Result<bool> {
        let pass = pass(&self.request.writers()?, deadline)?;
        self.copies.iter_mut().try_fold(false, |any, copy| Ok(copy.update(&pass)? || any))
    }

    /// Leaves as little as possible for the pause. Returns how long the last pass took, or `None` if no pause is needed,
    /// since nothing has changed.
    fn catch_up(&mut self) -> io::Result<Option<Duration>> {
        let mut last_pass = Duration::ZERO;
        for number in 0..MAX_PASSES {
            let began = Instant::now();
            if !self.update(None)? {
                return Ok(None);
            }
            last_pass = began.elapsed();
            if number > 0 && last_pass < SHORT_PASS {
                break;
            }
            // The kernel may be slowing down the writes. Otherwise, waiting for the disk would only delay the backup.
            if number == 1 {
                self.copies.iter().try_for_each(StagedCopy::sync)?;
            }
        }
        Ok(Some(last_pass))
    }

    /// The scheduler lets one instance pause at a time. Returns whether the copies are complete.
    fn finish_in_turn(&mut self, channel: &mut Channel) -> io::Result<bool> {
        let runtime = &self.request.runtime;
        runtime.block_on(async {
            channel.sender.send(Frame::Stdout("pause".into())).await?;
            channel.sender.end(Ok(())).await?;
            channel.receiver.finish().await
        })?;
        let (writers, began) = (self.request.writers()?, Instant::now());
        let result = while_paused(&writers, |deadline| {
            let pass = pass(&writers, Some(deadline))?;
            // A process that is not paused may write, too, such as one that has just been started from outside.
            loop {
                self.copies.iter_mut().try_for_each(|copy| copy.update(&pass).map(drop))?;
                let current = self.copies.iter().map(|copy| copy.is_current(deadline));
                if !current.collect::<io::Result<Vec<_>>>()?.contains(&false) {
                    return Ok(());
                }
            }
        });
        let (millis, is_complete) = (began.elapsed().as_millis(), result.is_ok());
        tracing::info!(volumes = ?self.request.ids, millis, is_complete, "paused for a snapshot");
        runtime.block_on(channel.sender.end(Ok(())))?;
        match result {
            Err(error) if error.kind() != ErrorKind::TimedOut => Err(error),
            _ => Ok(is_complete),
        }
    }
}
