//! Checks the progress output of `up` in a terminal, as a part of the test `first_cluster`. With
//! `MESOFORM_RECORDING=FOLDER`, saves the recording for `tests/picture.py`, which draws the picture
//! in the README.

use mesoform_tests::{Cluster, Rig, Run};

/// Output files of `script`.
const FILES: [&str; 2] = ["output", "times"];
const TERMINAL: &str = "stty cols 106 rows 50; export TERM=xterm-256color; unset NO_COLOR";

/// Runs `up` in a terminal of the operator.
pub fn up_in_a_terminal(rig: &Rig, cluster: &Cluster<'_>) -> Run {
    let binary = std::env::var("MESOFORM_BIN").expect("MESOFORM_BIN names the binary to test");
    let command = format!("{TERMINAL}; exec {binary} up -i {}", cluster.inventory().display());
    let [output, times] = FILES;
    let mut args = vec!["--quiet", "--return", "--command", command.as_str()];
    args.extend(["--log-out", output, "--log-timing", times]);
    let up = rig.run("script", &args).expect_success();
    assert!(up.stdout.contains("\x1b["), "no colours and no progress\n{up}");
    assert!(!up.stdout.contains("h1:\x1b[0m \x1b[33m"), "the first run lists its changes\n{up}");
    if let Some(folder) = std::env::var_os("MESOFORM_RECORDING").map(std::path::PathBuf::from) {
        for file in FILES {
            std::fs::copy(rig.dir().join(file), folder.join(file)).unwrap();
        }
    }
    up
}
