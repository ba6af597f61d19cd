//! Reports the restarts by the watchdog. Agents, voters and balancers each report all services of their host, since a
//! host may have only one of the three.

use crate::SUPERVISOR_FD;
use mesoform_api::Timestamp;
use mesoform_api::monitoring::{Kind, Problem};
use std::fs::{self, DirEntry};
use std::path::Path;
use std::time::{Duration, SystemTime};

/// After a restart, the unit's `ExecStopPost=` writes a file with the name of the service here.
const FOLDER: &str = "/run/mesoform/hung";
const REPORT_TIME: Duration = Duration::from_secs(600);

/// One finding for each service of this host that the watchdog has restarted lately.
pub fn recent_restarts() -> Vec<Problem> {
    if std::env::var_os(SUPERVISOR_FD).is_some() {
        return Vec::new();
    }
    read(FOLDER.as_ref(), SystemTime::now())
}

fn read(folder: &Path, now: SystemTime) -> Vec<Problem> {
    let finding = |file: DirEntry| {
        let service = file.file_name().into_string().ok()?;
        let time = file.metadata().ok()?.modified().ok()?;
        if now.duration_since(time).ok()? >= REPORT_TIME {
            return None;
        }
        let millis = time.duration_since(SystemTime::UNIX_EPOCH).ok()?.as_millis();
        let problem = Problem::new(
            Kind::Restarted,
            &service,
            format!("the {service} service hung, so systemd has restarted it"),
            format!("`mesoform logs {service} --since 15m` may show the cause"),
        );
        Some(problem.happened_at(Timestamp::from_millis(millis.try_into().ok()?)))
    };
    fs::read_dir(folder).into_iter().flatten().flatten().filter_map(finding).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restart_is_reported_for_ten_minutes_with_its_time() {
        let folder = tempfile::tempdir().unwrap();
        let at = |seconds| SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
        fs::File::create(folder.path().join("dns")).unwrap().set_modified(at(1000)).unwrap();
        let [found] = &read(folder.path(), at(1599))[..] else { panic!("not one finding") };
        assert_eq!((found.kind, found.subject.as_str()), (Kind::Restarted, "dns"));
        assert_eq!(found.happened, Some(Timestamp::from_millis(1_000_000)));
        assert_eq!(read(folder.path(), at(1600)), []);
        assert_eq!(read(&folder.path().join("missing"), at(1000)), []);
    }
}
