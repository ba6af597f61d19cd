//! `mesoform apply` and cloud-init create the same partitions, file systems and fstab entries.
//! Existing data is kept unless the document allows otherwise.

use std::fs;
use std::path::{Path, PathBuf};

use mesoform_tests::{Disk, Host, Rig, Run};

/// Runs only the stages of cloud-init with the disk modules.
const CLOUD_INIT: &str = "
import sys
from cloudinit.cmd.main import main
main(['cloud-init', 'init', '--local'])
main(['cloud-init', 'init'])
";

/// Disables cloud-init's default actions, which mesoform does not take unless the document asks for them.
const NO_DEFAULT_MODULES: &str = "users: []\ngrowpart: {mode: 'off'}\nresize_rootfs: false\n";

/// Scripts that make the test's loop devices look like disks, and that replace udev. cloud-init
/// omits the `p` in names like `nvme0n1p1`, so each partition also gets a symlink without the `p`.
const STUBS: [(&str, &str); 3] = [
    ("lsblk", "/usr/bin/lsblk \"$@\" | sed 's/\"loop\"/\"disk\"/'"),
    ("partprobe", "exec partx --update \"$1\""),
    ("udevadm", UDEV),
];

/// Creates device nodes of partitions, and the file system data for `lsblk`.
const UDEV: &str = r#"for part in /sys/class/block/loop*p*; do
    [ -e "$part/dev" ] || continue
    name=${part##*/}
    rm -f "/dev/$name"
    mknod "/dev/$name" b $(tr : ' ' <"$part/dev")
    ln -sfn "$name" "/dev/${name%p*}${name##*p}"
done
mkdir -p /run/udev/data
for device in /dev/loop*; do
    [ ! -L "$device" ] || continue
    { echo I:1; blkid -p -o udev "$device" | sed s/^/E:/; } \
        >"/run/udev/data/b$(cat "/sys/class/block/${device##*/}/dev")"
done"#;

struct Machine {
    host: Host,
    disks: [Disk; 2],
}

#[test]
fn disks_as_cloud_init_does_long() {
    let Some(rig) = Rig::new("disks_as_cloud_init_does") else { return };
    let mut failures = Vec::new();
    for document in documents() {
        let name = document.file_stem().unwrap().to_string_lossy().into_owned();
        let text = fs::read_to_string(&document).unwrap();
        // For `layout: true`, cloud-init makes sfdisk start at sector 0, which fails. So cloud-init
        // gets the equivalent `layout: [100]`.
        let intended = text.replace("layout: true", "layout: [100]");
        let [cloud_init, mesoform] = [("c", &intended), ("m", &text)]
            .map(|(side, text)| Machine::new(&rig, &format!("{side}-{name}"), text));
        let output = cloud_init.run(&["python3", "-c", CLOUD_INIT]).expect_success();
        let before = mesoform.disk_state();
        let check_run = mesoform.apply(&["--check"]).expect_success();
        assert_eq!(before, mesoform.disk_state(), "{name}: a check changes nothing");
        let apply_run = mesoform.apply(&[]);
        let times = format!("{:?} and {:?}", output.took, apply_run.took);
        rig.log(&format!("{name}: {times}: {}{}", apply_run.stdout, apply_run.stderr));
        let [expected, found] = [&cloud_init, &mesoform].map(Machine::disk_state);
        if expected != found {
            failures.push(format!(
                "{name}: cloud-init:\n{expected}\nmesoform:\n{found}\n{}",
                apply_run.stderr
            ));
        }
        let changes =
            |run: &Run| run.stdout.lines().filter(|line| line.contains("create ")).count();
        if apply_run.success() && changes(&check_run) != changes(&apply_run) {
            failures.push(format!("{name}: the check said {}", check_run.stdout));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// All documents, or the one in `MESOFORM_DOCUMENT`.
fn documents() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("oracles/disks");
    let wanted = std::env::var("MESOFORM_DOCUMENT").ok();
    let mut all: Vec<PathBuf> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    all.retain(|path| {
        wanted.as_ref().is_none_or(|name| path.file_stem().unwrap() == name.as_str())
    });
    all.sort();
    assert!(!all.is_empty());
    all
}

impl Machine {
    /// Creates the host and its disks. Prepares the disks with the commands in the document's
    /// comment `# before:`, if it has one.
    fn new(rig: &Rig, name: &str, text: &str) -> Self {
        let host = rig.cloud_host(name);
        host.stub_system_programs();
        let disk = |number| Disk::new(&rig.dir().join(format!("{name}-{number}.img")), 200);
        let machine = Self { host, disks: [disk(1), disk(2)] };
        for (program, script) in STUBS {
            machine
                .write_file(&format!("usr/local/bin/{program}"), &format!("#!/bin/sh\n{script}\n"));
        }
        machine.write_file("etc/cloud/cloud.cfg.d/99-disks.cfg", NO_DEFAULT_MODULES);
        let text = machine.with_device_names(text);
        machine.host.write_user_data(&text);
        machine.write_file("document", &text);
        if let Some(before) = text.lines().find_map(|line| line.strip_prefix("# before: ")) {
            machine.run(&["sh", "-e", "-c", before]).expect_success();
        }
        machine
    }

    fn with_device_names(&self, text: &str) -> String {
        let [one, two] = &self.disks;
        text.replace("ONE", one.device()).replace("TWO", two.device())
    }

    fn write_file(&self, path: &str, text: &str) {
        use std::os::unix::fs::PermissionsExt;
        let path = self.host.root().join(path);
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Creates device nodes for both disks, and runs a command in the host's root folder.
    fn run(&self, args: &[&str]) -> Run {
        let node = |disk: &Disk| {
            let number = disk.device().trim_start_matches("/dev/loop").to_owned();
            format!("mknod {} b 7 {number}; ", disk.device())
        };
        let nodes: String = self.disks.iter().map(node).collect();
        let script = format!("{nodes}udevadm settle; exec \"$@\"");
        self.host.run_in_root(&[&["sh", "-c", &script, "sh"], args].concat())
    }

    fn apply(&self, extra_args: &[&str]) -> Run {
        self.run(&[&["/run/mesoform", "apply", "--cloud-config", "/document"], extra_args].concat())
    }

    /// Partition tables, file systems and fstab, without random ids.
    fn disk_state(&self) -> String {
        let [one, two] = &self.disks;
        let script = "for disk; do sfdisk --dump $disk 2>/dev/null | grep -e ^label: -e start= | sed 's/, uuid=.*//'; \
                      for each in $disk ${disk}p*; do [ ! -b $each ] || echo $each \
                      $(blkid -c /dev/null -o export $each | grep -e ^TYPE= -e ^LABEL=); done; done; cat /etc/fstab";
        let output =
            self.run(&["sh", "-c", script, "sh", one.device(), two.device()]).expect_success();
        output
            .stdout
            .replace(one.device(), "ONE")
            .replace(two.device(), "TWO")
            .replace("x-systemd.requires=cloud-init.service,", "")
    }
}
