use crate::common::Cluster;
use std::process::{Child, Command, Stdio};

/// The environment variable with the command that runs a member, for example
/// `qemu-aarch64-static dist/mesoform-…-linux-musl`.
pub const COMMAND_VAR: &str = "MESOFORM_VOTER";

/// A member as a separate program, for example for another architecture. It is killed on drop.
pub struct Program(Child);

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Program {
    /// Starts the first member of `cluster`. Returns `None` if [`COMMAND_VAR`] is not set.
    pub fn start(cluster: &Cluster) -> Option<Self> {
        let words = std::env::var(COMMAND_VAR).ok()?;
        let (mut words, settings) = (words.split_whitespace(), cluster.settings(1));
        let file = settings.data_dir.with_file_name("quorum.yml");
        // JSON is also valid YAML.
        std::fs::write(&file, serde_json::to_vec(&settings).unwrap()).unwrap();
        let program = words.next().expect("the variable is empty");
        let process = Command::new(program)
            .args(words)
            .args(["quorum", "--config"])
            .arg(&file)
            .stdin(Stdio::null())
            .spawn();
        Some(Self(process.unwrap_or_else(|error| panic!("{program}: {error}"))))
    }
}
