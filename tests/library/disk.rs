//! A disk for a test: a loop device backed by a file.

use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use crate::run::run;

const COMMAND_TIMEOUT: Duration = Duration::from_secs(30);

/// An empty disk. The kernel removes the device and its partitions when this value is dropped, or
/// when the test process ends.
pub struct Disk {
    device: String,
    _open: File,
}

impl Disk {
    pub fn new(file: &Path, mib: u64) -> Self {
        File::create(file).unwrap().set_len(mib << 20).unwrap();
        let mut losetup = Command::new("losetup");
        let attached =
            run(losetup.args(["--find", "--show", "--partscan"]).arg(file), COMMAND_TIMEOUT);
        let device = attached.expect_success().text().to_owned();
        let open = File::open(&device).unwrap();
        // The kernel removes the device when the last process has closed it.
        run(Command::new("losetup").args(["--detach", &device]), COMMAND_TIMEOUT).expect_success();
        Self { device, _open: open }
    }

    /// The path of the device, such as `/dev/loop5`.
    pub fn device(&self) -> &str {
        &self.device
    }
}
