//! Fills the disk of a voter (a server of the quorum, the key-value store).

use crate::host::Host;

/// Moves the data of a voter to a new file system. `SIZE` stands for its size.
const TO_SMALL_DISK: &str = "cd /var/lib/mesoform && systemctl stop mesoform-quorum && mv quorum kept && \
    mkdir quorum && mount -t tmpfs -o size=SIZE tmpfs quorum && \
    chown --reference=kept quorum && chmod --reference=kept quorum && \
    cp -a kept/. quorum && systemctl start mesoform-quorum";
/// Fills the voter's new file system, except for 8 MiB.
const FILL: &str = "cd /var/lib/mesoform/quorum && \
    free=$(df --output=avail -k . | tail -1) && head -c $((free - 8192))K /dev/zero > ballast";
/// Moves the data back. The old copy must not be used: it lacks the votes that the voter has
/// cast on the small disk.
const TO_OWN_DISK: &str = "cd /var/lib/mesoform && systemctl stop mesoform-quorum && rm -rf kept && \
    cp -a quorum kept && umount quorum && rmdir quorum && mv kept quorum && \
    systemctl start mesoform-quorum";

/// These functions restart the voter, or change how much space it has. A host with a small disk must not lose its
/// power, since that disk is in memory.
impl Host {
    #[track_caller]
    pub fn move_voter_to_small_disk(&self, mib: u32) {
        self.run(&TO_SMALL_DISK.replace("SIZE", &format!("{mib}m"))).expect_success();
    }

    #[track_caller]
    pub fn fill_small_disk(&self) {
        self.run(FILL).expect_success();
    }

    #[track_caller]
    pub fn empty_small_disk(&self) {
        self.run("rm /var/lib/mesoform/quorum/ballast").expect_success();
    }

    #[track_caller]
    pub fn move_voter_to_own_disk(&self) {
        self.run(TO_OWN_DISK).expect_success();
    }
}
