use crate::exit::Exit;
use std::path::Path;

/// `mesoform executor --dir DIR`: runs one task in a separate process that survives the agent.
pub fn run(dir: &Path) -> anyhow::Result<Exit> {
    mesoform_agent::executor::run(dir)?;
    Ok(Exit::Success)
}

/// `mesoform pause`: waits until the process is killed.
pub fn pause() -> ! {
    loop {
        std::thread::park();
    }
}
