//! Keeps needrestart from ending tasks after an update of a library. Ubuntu runs it unattended.

use mesoform_plan::paths::NEEDRESTART_FILE;
use mesoform_plan::{Ownership, Step};

const RULE: &str = "# Written by mesoform.\n$nrconf{override_rc}{qr(^mesoform-task-)} = 0;\n";

/// Also for hosts without the program, which may be installed later.
pub(super) fn steps() -> Vec<Step> {
    let folder =
        |path: &str| Step::Directory { path: path.into(), ownership: Ownership::root(0o755) };
    let file = Step::File {
        path: NEEDRESTART_FILE.into(),
        ownership: Ownership::root(0o644),
        content: RULE.into(),
    };
    vec![folder("/etc/needrestart"), folder("/etc/needrestart/conf.d"), file]
}

pub(super) fn removal() -> Vec<Step> {
    vec![Step::Absent { path: NEEDRESTART_FILE.into(), recursive: false }]
}
