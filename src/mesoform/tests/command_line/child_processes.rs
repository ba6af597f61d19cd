//! What the programs that mesoform starts inherit from it.

use crate::kit::Folder;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;

/// An allocator can switch huge pages off for its process. A database that a play starts would inherit that.
#[test]
fn started_programs_keep_transparent_huge_pages() {
    let folder = Folder::empty();
    folder.write("hosts", b"#!/bin/sh\ncat /proc/self/status >status\necho '{\"all\": [\"h\"]}'\n");
    std::fs::set_permissions(folder.path().join("hosts"), Permissions::from_mode(0o755)).unwrap();
    folder.call("inventory --list -i ./hosts").expect_code(0);

    let setting = |status: String| {
        status.lines().find(|line| line.starts_with("THP_enabled:")).unwrap().to_owned()
    };
    let own_status = std::fs::read_to_string("/proc/self/status").unwrap();
    assert_eq!(setting(folder.read("status")), setting(own_status));
}
