//! Sets the kernel settings that containers need, and finds the files that undo them.

use crate::launcher::write_kernel_setting;
use mesoform_api::monitoring::{Kind, Problem};
use mesoform_hostfiles::{KERNEL_SETTINGS, KernelSetting, SYSCTL_FILES, SYSCTL_FOLDERS};
use std::fs;

pub async fn restore_settings() -> Vec<Problem> {
    let mut problems = Vec::new();
    let files = tokio::task::spawn_blocking(read_files).await.unwrap_or_default();
    for setting @ KernelSetting { name, value, effect, .. } in KERNEL_SETTINGS {
        if fs::read_to_string(setting.path()).is_ok_and(|found| found.trim() != value) {
            match write_kernel_setting(&setting.path(), value).await {
                Ok(()) => tracing::info!("set {name}={value}, which containers need"),
                Err(error) => problems.push(Problem::new(
                    Kind::Kernel,
                    name,
                    format!("{name} is not {value}, so {effect} ({error})"),
                    format!("run `sysctl {name}={value}` there"),
                )),
            }
        }
        problems.extend(setting.undone_by(&files).map(|file| {
            let cause = format!(
                "{file} undoes {name}={value}: whenever it is loaded, {effect} for some seconds"
            );
            Problem::new(
                Kind::KernelFile,
                name,
                cause,
                "correct that line, also in the playbook that writes it",
            )
            .into_warning()
        }));
    }
    problems
}

fn read_files() -> Vec<(String, String)> {
    let entries = SYSCTL_FOLDERS.iter().flat_map(fs::read_dir).flatten().flatten();
    let paths =
        entries.map(|it| it.path().display().to_string()).chain(SYSCTL_FILES.map(str::to_owned));
    let read = |path: String| {
        Some((path.clone(), String::from_utf8_lossy(&fs::read(path).ok()?).into_owned()))
    };
    paths.filter(|path| path.ends_with(".conf")).filter_map(read).collect()
}
