//! Provides the program `cloud-init-per` to commands and scripts.

use crate::host::{SEARCH_PATH, STATE_DIR};
use crate::{Action, FileAction};

const NAME: &str = "cloud-init-per";
const PROGRAM: &str = include_str!("cloud_init_per.sh");

/// The action that installs the program, if `script` uses it.
pub fn install(script: &str) -> Option<Action> {
    let file = FileAction::new(format!("{STATE_DIR}/bin/{NAME}"), PROGRAM);
    script.contains(NAME).then_some(Action::StateFile(FileAction { mode: 0o700, ..file }))
}

/// The value of `PATH` for `script`. If cloud-init is installed, its own `cloud-init-per` has
/// priority, since that program knows which commands have run before.
pub fn search_path(script: &str) -> String {
    match script.contains(NAME) {
        true => format!("{SEARCH_PATH}:{STATE_DIR}/bin"),
        false => SEARCH_PATH.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn commands_run_as_often_as_requested() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("bin").join(NAME);
        std::fs::create_dir(folder.path().join("bin")).unwrap();
        std::fs::write(&program, PROGRAM).unwrap();
        for (frequency, name, expected_output, expected_code) in [
            ("once", "a-b", "ran\n", 3),
            ("once", "a-b", "", 0),
            ("once", "a_b", "", 0),
            ("once", "c", "ran\n", 3),
            ("instance", "c", "ran\n", 3),
            ("instance", "c", "", 0),
            ("always", "c", "ran\n", 3),
            ("always", "c", "ran\n", 3),
            ("weekly", "d", "", 1),
            ("once", "../d", "", 1),
        ] {
            let arguments = [frequency, name, "sh", "-c", "echo ran; exit 3"];
            let output = Command::new("sh").arg(&program).args(arguments).output().unwrap();
            assert_eq!(String::from_utf8_lossy(&output.stdout), expected_output, "{arguments:?}");
            assert_eq!(output.status.code(), Some(expected_code), "{arguments:?}");
        }
    }
}
