//! Modules that call programs of the host, with the fakes in `programs/`.

use super::fakes::{self, PROGRAMS};
use crate::{Call, Worker};
use serde_json::{Map, Value, json};
use std::fs;
use std::process::Command;

/// Runs a module on a host with these files. Returns the result, and the commands that change something. In files,
/// arguments and commands, `DIR` is the folder of the files. The fakes read their state from files such as `disk` and
/// `error`, which their scripts describe.
fn run(module: &str, files: &[(&str, &str)], arguments: Value) -> (Map<String, Value>, String) {
    let (programs, home) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    fakes::write(PROGRAMS, programs.path());
    let location = home.path().display().to_string();
    for (name, text) in files {
        fs::write(home.path().join(name), text.replace("DIR", &location)).unwrap();
    }
    let arguments = arguments.to_string().replace("DIR", &location);
    let path = format!("{}:/usr/bin:/bin", programs.path().display());
    let environment = vec![("PATH".to_owned(), path), ("HOME".to_owned(), location.clone())];
    let arguments = serde_json::from_str(&arguments).unwrap();
    let call = Call { environment, ..super::call(module, arguments) };
    let result = Worker::default().run(call, None).0;
    let log = fs::read_to_string(home.path().join("log")).unwrap_or_default();
    (result, log.replace(&location, "DIR"))
}

#[test]
fn force_does_not_reformat_for_a_resize_or_uuid_change() {
    let new_uuid = "tune2fs -U 1 DIR/disk\n";
    for (more, expected) in [(json!({ "resizefs": true }), ""), (json!({ "uuid": "1" }), new_uuid)]
    {
        let mut arguments = json!({ "dev": "DIR/disk", "fstype": "ext4", "force": true });
        arguments.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        let (result, commands) = run("filesystem", &[("disk", "ext4\n")], arguments);
        assert_eq!(commands, expected, "{more}: {result:?}");
    }
}

#[test]
fn a_disk_with_several_file_system_signatures_is_not_empty() {
    let files = [("disk", "ambivalent\n")];
    let (result, commands) =
        run("filesystem", &files, json!({ "dev": "DIR/disk", "fstype": "ext4" }));
    assert_eq!((&result["failed"], &commands[..]), (&json!(true), ""), "{result:?}");
    let (_, commands) = run("filesystem", &files, json!({ "dev": "DIR/disk", "state": "absent" }));
    assert_eq!(commands, "wipefs --all DIR/disk\n");
}

/// `mklabel` deletes all partitions, so the module must not run it on a disk whose partition table
/// it has failed to read or parse.
#[test]
fn an_unreadable_partition_table_is_not_replaced() {
    let present = |unit: &str| json!({ "device": "/dev/sdb", "number": 1, "state": "present", "label": "gpt", "unit": unit });
    let disk = "/dev/sdb:1:scsi:512:512:gpt:Disk:;";
    for (unit, table) in [
        ("KiB", format!("BYT;\n{disk}\n1:1kiB:9kiB:8kiB:ext4:EFI: boot:;\n")),
        ("cyl", format!("CYL;\n{disk}\n1044:255:63:8225kB;\n1:0cyl:9cyl:9cyl:ext4:data:;\n")),
        ("chs", format!("CHS;\n{disk}\n1044:255:63:8225kB;\n1:0,32,33:9,0,0:ext4:data:;\n")),
    ] {
        let (result, commands) = run("parted", &[("disk", table.as_str())], present(unit));
        assert_eq!((&result["changed"], &commands[..]), (&json!(false), ""), "{unit}: {result:?}");
    }
    let corrupt = "Error: Both the primary and backup GPT tables are corrupt.\n";
    let unknown = "BYT;\n/dev/sdb:1:scsi:512:512:unknown:Disk:;\n";
    let files = [("disk", unknown), ("error", corrupt)];
    let (result, commands) = run("parted", &files, present("KiB"));
    assert_eq!((&result["failed"], &commands[..]), (&json!(true), ""), "{result:?}");
    assert!(result["msg"].to_string().contains("tables are corrupt"), "{result:?}");
    let empty = "Error: /dev/sdb: unrecognised disk label\n";
    let (_, commands) = run("parted", &[("error", empty)], present("KiB"));
    assert!(commands.contains("mklabel gpt mkpart primary"), "{commands}");
}

/// This crate keeps at most 64 MiB of a program's output in memory, so Git must write the archive to a file.
#[test]
#[ignore = "needs git"]
fn archives_of_large_repositories_are_complete() {
    let folder = tempfile::tempdir().unwrap();
    let script = "git init -q r; cd r; truncate -s 65M f; git add f; \
                  git -c user.name=a -c user.email=a@b commit -qm 1";
    let output = Command::new("sh").args(["-ec", script]).current_dir(folder.path()).output();
    assert!(output.as_ref().unwrap().status.success(), "{output:?}");
    let path = |name: &str| folder.path().join(name).display().to_string();
    let arguments = json!({ "repo": path("r"), "dest": path("w"), "archive": path("r.tar") });
    for changed in [true, false] {
        let (result, _) = run("git", &[], arguments.clone());
        assert_eq!(result["changed"], changed, "{result:?}");
    }
    assert!(fs::metadata(path("r.tar")).unwrap().len() > 65 << 20);
}

/// LVM may show a symlink, such as `/dev/mapper/data`, or the device.
#[test]
fn devices_of_a_volume_group_can_have_several_names() {
    let files = [("d1", ""), ("vgs", "  vg0;1;0\n"), ("pvs", "  DIR/./d1;vg0\n")];
    let (result, commands) = run("lvg", &files, json!({ "vg": "vg0", "pvs": "DIR/d1" }));
    assert_eq!((&result["changed"], &commands[..]), (&json!(false), ""), "{result:?}");
}

#[test]
fn the_size_of_a_snapshot_can_be_a_percentage_of_its_origin() {
    let volumes = "  data;1024.00;owi-a-s---\n  before;512.00;swi-a-s---\n";
    let files = [("vgs", "  vg0;10240.00;5120.00;4.00\n"), ("lvs", volumes)];
    for (size, expected) in
        [("50%ORIGIN", ""), ("100%ORIGIN", "lvextend -l 100%ORIGIN vg0/before\n")]
    {
        let snapshot = json!({ "vg": "vg0", "lv": "data", "snapshot": "before", "size": size });
        let (result, commands) = run("lvol", &files, snapshot);
        assert_eq!(commands, expected, "{result:?}");
    }
}

#[test]
fn new_options_are_applied_by_remount_or_else_by_umount_and_mount() {
    let refused = "mount -T DIR/fstab -o remount /proc\n";
    let files = [("fstab", "none /proc proc defaults 0 0\n"), ("refused", refused)];
    let changed = json!({
        "path": "/proc", "src": "none", "fstype": "proc", "opts": "noatime", "state": "mounted",
        "fstab": "DIR/fstab",
    });
    let (result, commands) = run("mount", &files, changed);
    assert_eq!(result["changed"], true, "{result:?}");
    assert_eq!(commands, format!("{refused}umount /proc\nmount -T DIR/fstab /proc\n"));
    let named = json!({ "path": "/proc", "opts": "ro", "state": "remounted" });
    assert_eq!(run("mount", &[], named).1, "mount -o remount,ro /proc\n");
}

/// An entry that cannot be mounted would stop the next boot.
#[test]
fn a_failed_mount_leaves_no_entry_in_a_new_fstab() {
    let folder = tempfile::tempdir().unwrap();
    let fstab = folder.path().join("fstab");
    let refused = format!("mount -T {} DIR/data\n", fstab.display());
    let arguments = json!({
        "path": "DIR/data", "src": "none", "fstype": "tmpfs", "state": "mounted", "fstab": fstab,
    });
    let (result, commands) = run("mount", &[("refused", refused.as_str())], arguments);
    assert_eq!(commands, refused, "{result:?}");
    assert_eq!(result["failed"], true, "{result:?}");
    assert!(!fstab.exists());
}

/// If an unreadable rule counted as absent, the module would report success without removing it.
#[test]
fn firewall_rules_that_cannot_be_read_are_errors() {
    for state in ["absent", "present"] {
        let rule =
            json!({ "chain": "INPUT", "source": "10.0.0.1", "jump": "DROP", "state": state });
        let (result, _) = run("iptables", &[("lock", "")], rule);
        assert_eq!(result["failed"], true, "{result:?}");
        assert!(result["msg"].to_string().contains("xtables lock"), "{result:?}");
    }
}

#[test]
fn removing_a_program_fails_if_supervisor_is_not_running() {
    let status = "unix:///run/supervisor.sock no such file\n";
    let arguments = json!({ "name": "web", "state": "absent" });
    let (result, _) = run("supervisorctl", &[("status", status)], arguments);
    assert!(result["msg"].to_string().contains("supervisor.sock no such file"), "{result:?}");
}

#[test]
fn debconf_booleans_are_written_in_lower_case() {
    let answer = json!({ "name": "a", "question": "a/b", "vtype": "boolean", "value": "True" });
    let (_, commands) = run("debconf", &[], answer);
    assert_eq!(commands, "debconf-set-selections : a a/b boolean true\n");
}

#[test]
fn an_alternative_with_new_subcommands_keeps_its_priority() {
    let page = json!({ "link": "/usr/share/man/man1/editor.1", "name": "page", "path": "/ed.1" });
    let arguments =
        json!({ "name": "editor", "path": "/bin/ed", "state": "present", "subcommands": [page] });
    let state = "mode=auto\npath=/bin/nano\n";
    let (_, commands) = run("alternatives", &[("state", state)], arguments);
    // In the fake, `/bin/ed` has the priority 10.
    let expected = "update-alternatives --install /usr/bin/editor editor /bin/ed 10 --slave";
    assert!(commands.starts_with(expected), "{commands}");
}

#[test]
fn supervisorctl_restarts_a_program_that_was_just_configured() {
    let arguments = json!({ "name": "app", "state": "restarted" });
    let (result, commands) = run("supervisorctl", &[("added", "app STOPPED\n")], arguments);
    assert_eq!(commands, "supervisorctl update\nsupervisorctl restart app\n", "{result:?}");
}

#[test]
fn assemble_returns_the_path_of_its_backup() {
    let arguments = json!({ "src": "DIR", "regexp": "part", "dest": "DIR/all", "backup": true });
    let (result, _) = run("assemble", &[("part", "new\n"), ("all", "old\n")], arguments);
    assert!(result["backup_file"].as_str().unwrap().ends_with('~'), "{result:?}");
}

#[test]
fn docker_login_refuses_a_damaged_configuration() {
    let logout = json!({ "config_path": "DIR/config.json", "state": "absent" });
    let (result, _) = run("docker_login", &[("config.json", "{\n\"auths\": ")], logout);
    let message = result["msg"].as_str().unwrap();
    assert!(message.contains("config.json:2: the file is not a JSON object"), "{result:?}");
}
