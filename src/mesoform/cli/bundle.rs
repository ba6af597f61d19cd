use super::OutputOptions;
use clap::Args;
use mesoform_artifact::{PackageFormat, Target};
use std::collections::BTreeSet;
use std::path::PathBuf;

#[derive(Debug, Args)]
pub struct BundleArgs {
    /// Target to build for; may be repeated [default: x86_64- and aarch64-unknown-linux-musl]
    #[arg(long = "target", value_name = "TARGET")]
    pub targets: Vec<Target>,
    /// Folder to write to [default: dist/ in the checkout]
    #[arg(long, value_name = "DIR")]
    pub output_dir: Option<PathBuf>,
    /// Also build a Debian package, with `cargo deb`
    #[arg(long)]
    pub deb: bool,
    /// Also build an RPM package, with `cargo generate-rpm`
    #[arg(long)]
    pub rpm: bool,
    #[command(flatten)]
    pub output: OutputOptions,
}

impl BundleArgs {
    /// The targets without duplicates.
    pub fn targets(&self) -> Vec<Target> {
        let mut seen = BTreeSet::new();
        let requested = if self.targets.is_empty() { &Target::STATIC[..] } else { &self.targets };
        requested.iter().filter(|target| seen.insert(**target)).copied().collect()
    }

    pub fn package_formats(&self) -> BTreeSet<PackageFormat> {
        let formats = [(self.deb, PackageFormat::Deb), (self.rpm, PackageFormat::Rpm)];
        formats.into_iter().filter_map(|(is_wanted, format)| is_wanted.then_some(format)).collect()
    }
}
