use clap::Args;

/// The option of all commands that stop voters.
#[derive(Debug, Default, Clone, Copy, Args)]
pub struct MajorityOptions {
    /// Stop voters even if the quorum loses its majority
    #[arg(long)]
    pub allow_majority_loss: bool,
}
