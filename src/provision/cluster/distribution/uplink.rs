//! Estimates how long uploads from the operator's machine take.

use std::collections::BTreeMap;
use std::time::Duration;

/// Sent bytes that may still be in the buffers of SSH and of this process.
const BUFFERED_BYTES: u64 = 3 << 20;
/// The speed of an upload is known after the host has received this many bytes.
const MIN_SAMPLE_BYTES: u64 = 256 << 10;

/// An upload that has sent nothing yet counts as started after this time, since the binary may have
/// to be compressed first.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// Estimates the speed of the operator's uplink from the current uploads. Does no IO.
#[derive(Debug, Default)]
pub(super) struct Uplink {
    uploads: BTreeMap<String, Upload>,
    /// Size of one upload in bytes.
    size: u64,
    /// Bytes per second, for all uploads together.
    rate: Option<u64>,
}

#[derive(Debug)]
struct Upload {
    started_at: Duration,
    /// When the first bytes were sent.
    first_bytes_at: Option<Duration>,
    /// Bytes per second.
    rate: Option<u64>,
}

impl Uplink {
    pub fn upload_started(&mut self, host: &str, now: Duration) {
        let upload = Upload { started_at: now, first_bytes_at: None, rate: None };
        self.uploads.insert(host.to_owned(), upload);
    }

    /// Records the progress of an upload.
    pub fn upload_progressed(&mut self, host: &str, sent: u64, total: u64, now: Duration) {
        self.size = total;
        let Some(upload) = self.uploads.get_mut(host) else { return };
        let first_bytes_at = *upload.first_bytes_at.get_or_insert(now);
        let arrived = sent.saturating_sub(BUFFERED_BYTES);
        if arrived >= MIN_SAMPLE_BYTES {
            upload.rate = Some(per_second(arrived, now.saturating_sub(first_bytes_at)));
            self.rate = Some(self.uploads.values().filter_map(|upload| upload.rate).sum());
        }
    }

    /// Ends the upload to a host that has the binary. Returns whether such an upload was running.
    pub fn binary_arrived(&mut self, host: &str, now: Duration) -> bool {
        let Some(upload) = self.uploads.remove(host) else { return false };
        // The binary was too small to measure the speed during the upload.
        if self.rate.is_none()
            && let Some(first_bytes_at) = upload.first_bytes_at
        {
            self.rate = Some(per_second(self.size, now.saturating_sub(first_bytes_at)));
        }
        true
    }

    /// Forgets the upload to a host that failed. Returns whether such an upload was running.
    pub fn host_failed(&mut self, host: &str) -> bool {
        self.uploads.remove(host).is_some()
    }

    pub fn active_uploads(&self) -> usize {
        self.uploads.len()
    }

    /// When the latest of the current uploads sent its first bytes. An upload that has sent nothing
    /// yet counts with its start time plus [`START_TIMEOUT`].
    pub fn latest_start(&self) -> Option<Duration> {
        self.uploads
            .values()
            .map(|upload| upload.first_bytes_at.unwrap_or(upload.started_at + START_TIMEOUT))
            .max()
    }

    /// Estimated time for the current uploads plus `additional` more uploads. `None` if the speed
    /// is unknown.
    pub fn estimated_duration(&self, additional: usize) -> Option<Duration> {
        let count = u64::try_from(additional + self.uploads.len()).unwrap_or(u64::MAX);
        let millis = count.saturating_mul(self.size).saturating_mul(1000) / self.rate?.max(1);
        Some(Duration::from_millis(millis))
    }
}

fn per_second(bytes: u64, time: Duration) -> u64 {
    let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX).max(1);
    bytes.saturating_mul(1000) / millis
}
