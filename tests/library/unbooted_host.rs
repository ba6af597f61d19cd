//! Runs commands in the root folder of a host that is switched off, as at its first boot.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::host::Host;
use crate::run::{Run, run};

/// Long enough for a first boot with cloud-init on a slow machine.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(300);

/// Runs a command in the root folder `$1`, with its own `/proc`, `/dev` and `/run`. The tested binary is
/// `/run/mesoform` there.
const ENTER: &str = r#"set -e
root=$1; shift
mount -t proc proc "$root/proc"
mount -t sysfs sysfs "$root/sys" 2>/dev/null || true
mount -t tmpfs tmpfs "$root/run"
mkdir -p "$root/run/systemd/system" "$root/run/lock"
mount -t tmpfs tmpfs "$root/dev"
for node in null zero full random urandom; do
    : >"$root/dev/$node"
    mount --bind "/dev/$node" "$root/dev/$node"
done
ln -s /proc/self/fd "$root/dev/fd"
: >"$root/run/mesoform"
mount --bind "$MESOFORM_BIN" "$root/run/mesoform"
exec chroot "$root" env -i LANG=C.UTF-8 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$@""#;

/// Programs that could affect the machine that runs the tests, and their replacements.
const STUBS: [(&str, &str); 6] = [
    ("systemctl", ""),
    ("mount", ""),
    ("swapon", ""),
    ("modprobe", ""),
    // Records a shutdown.
    ("shutdown", "echo \"$@\" >>/srv/shutdown"),
    // Runs the command after `--` in the background. In its arguments, `$$` stands for `$`, as in unit files.
    (
        "systemd-run",
        "while [ \"$1\" != -- ]; do shift; done; shift\n\
         for word; do shift; set -- \"$@\" \"$(printf %s \"$word\" | sed 's/\\$\\$/$/g')\"; done\n\
         setsid \"$@\" &",
    ),
];

/// Runs a command, and waits until its background processes have ended, too.
const RUN_AND_WAIT: &str = r#""$@"; code=$?
while set -- /proc/[0-9]*; [ $# -gt 1 ]; do sleep 0.02; done
exit $code"#;

impl Host {
    /// Replaces programs that could affect the machine that runs the tests.
    pub fn stub_system_programs(&self) {
        use std::os::unix::fs::PermissionsExt;
        for (name, script) in STUBS {
            let file = self.root().join("usr/local/bin").join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, format!("#!/bin/sh\n{script}\n")).unwrap();
            fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
        }
    }

    /// Runs a command in the root folder of a host that is switched off.
    #[track_caller]
    pub fn run_in_root(&self, args: &[&str]) -> Run {
        assert!(!self.has_power(), "its disk is in use");
        let mut unshare = Command::new("unshare");
        unshare.args(["--mount", "--uts", "--ipc", "--net", "--pid", "--fork", "--kill-child"]);
        unshare.args(["sh", "-c", ENTER, "sh"]).arg(self.root());
        unshare.args(["sh", "-c", RUN_AND_WAIT, "sh"]).args(args);
        run(&mut unshare, COMMAND_TIMEOUT)
    }

    /// Files that were changed since the disk was created, as absolute paths.
    pub fn changed_files(&self) -> BTreeSet<PathBuf> {
        let mut paths = BTreeSet::new();
        let upper = self.root().with_file_name("upper");
        collect_paths(&upper, Path::new("/"), &mut paths);
        paths
    }
}

fn collect_paths(upper: &Path, path: &Path, paths: &mut BTreeSet<PathBuf>) {
    let folder = upper.join(path.strip_prefix("/").unwrap());
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = path.join(entry.file_name());
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            collect_paths(upper, &path, paths);
        }
        paths.insert(path);
    }
}
