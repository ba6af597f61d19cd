//! The formats that this binary can read, and those that a cluster has stored.
//!
//! To add a kind of stored data, give it a format number, and add it to [`SUPPORTED`] and to
//! `stored`.

mod stored;

pub use stored::{in_backup, report};

use anyhow::bail;
use mesoform_artifact::SupportedFormats;
use std::path::Path;

const LIST: &[u8] = b"quorum=3 master=1 scheduler=6 agent.json=2 images.json=1 launch.json=2 \
    progress.json=1 task.json=3 exit.json=1 pulled.json=1 reservations.json=1 plan=2 settings=1";

/// The newest format of each kind of data. Command lines read it from the file of this binary
/// before they install it; see [`SupportedFormats::of_binary`].
#[cfg_attr(target_os = "linux", unsafe(link_section = ".mesoform.formats"))]
static SUPPORTED: [u8; LIST.len()] = match LIST.first_chunk() {
    Some(list) => *list,
    None => [0; LIST.len()],
};

fn supported() -> SupportedFormats {
    // Without `black_box`, the compiler could inline the list and remove its section.
    SupportedFormats::parse(&String::from_utf8_lossy(std::hint::black_box(&SUPPORTED)))
}

/// Refuses the data of the stopped cluster on this machine, whose settings are in `etc`, if it is
/// too new for this binary.
pub fn check_local_cluster(etc: &Path) -> anyhow::Result<()> {
    let supported = supported();
    let stored = stored::in_stopped_cluster(etc)?;
    let causes: Vec<String> = stored.iter().filter_map(|s| s.conflict_with(&supported)).collect();
    if !causes.is_empty() {
        bail!(
            "this version of mesoform is too old for the cluster on this machine, so nothing was \
             changed; use the version that wrote the following data, or another --data-dir:\n  {}",
            causes.join("\n  ")
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn formats_of_the_crates() -> Vec<(&'static str, u32)> {
        let mut formats = vec![
            ("quorum", mesoform_quorum::NEWEST_LEVEL),
            ("master", mesoform_master::RECORD_FORMAT),
            ("scheduler", mesoform_scheduler::RECORD_FORMAT),
            ("plan", mesoform_plan::FORMAT),
            ("settings", mesoform_settings::FORMAT),
        ];
        formats.extend(mesoform_agent::FILE_FORMATS);
        formats
    }

    #[test]
    fn the_file_of_the_binary_lists_the_formats_of_all_crates() {
        let entry = |(kind, format): (&str, u32)| format!("{kind}={format}");
        let list: Vec<String> = formats_of_the_crates().into_iter().map(entry).collect();
        assert_eq!(supported(), SupportedFormats::parse(&list.join(" ")), "update `LIST`");
        let in_file = SupportedFormats::of_binary(&std::env::current_exe().unwrap()).unwrap();
        assert_eq!(in_file, supported());
    }

    /// The command line of release 6e12f08e checks only the level of the quorum. Its services refuse
    /// the formats in `refused_by_services` themselves (its agent never touches the folder with
    /// `reservations.json`), and only a cluster that uses a new feature stores those.
    #[test]
    fn the_release_refuses_each_format_that_it_cannot_read() {
        let release = SupportedFormats::parse("quorum=3 scheduler=2 agent.json=2 task.json=2");
        let refused_by_services =
            SupportedFormats::parse("scheduler=6 launch.json=2 task.json=3 reservations.json=1");
        let is_refused = mesoform_quorum::NEWEST_LEVEL > release.newest("quorum");
        for (kind, format) in formats_of_the_crates() {
            let is_rewritten_by_up = matches!(kind, "plan" | "settings");
            let newest = release.newest(kind).max(refused_by_services.newest(kind));
            assert!(is_refused || is_rewritten_by_up || format <= newest, "{kind}");
        }
    }
}
