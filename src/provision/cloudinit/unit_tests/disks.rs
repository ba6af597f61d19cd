use super::fake::FakeHost;
use crate::ApplyOptions;
use mesoform_plan::Outcome;

const LSBLK: &str = "lsblk --json --list --paths --output NAME,TYPE,MOUNTPOINT";

/// A host with a disk `/dev/sdb` that has one partition, which is mounted at `mount_point`.
fn host(blkid_output: &str, mount_point: Option<&str>) -> FakeHost {
    let host = FakeHost::new();
    let mount_point = serde_json::json!(mount_point);
    let part =
        format!("{{\"name\": \"/dev/sdb1\", \"type\": \"part\", \"mountpoint\": {mount_point}}}");
    let disk = "{\"name\": \"/dev/sdb\", \"type\": \"disk\", \"mountpoint\": null}";
    host.set_output(
        &format!("{LSBLK} /dev/sdb"),
        &format!("{{\"blockdevices\": [{disk}, {part}]}}"),
    );
    host.set_output(&format!("{LSBLK} /dev/sdb1"), &format!("{{\"blockdevices\": [{part}]}}"));
    host.set_output("blkid -c /dev/null -o export /dev/sdb1", blkid_output);
    host.set_output(
        "sfdisk --dump /dev/sdb",
        "label: dos\n/dev/sdb1 : start= 2048, size= 4096, type=83\n",
    );
    host.install("mkfs.ext4");
    host.put("/sys/class/block/sdb/size", "409600\n");
    host
}

fn failure_text(outcome: &Outcome) -> String {
    let Outcome::Failed { failure, .. } = outcome else { panic!("{outcome:?}") };
    failure.to_string()
}

#[test]
fn existing_file_system_is_replaced_only_on_request() {
    let text = "#cloud-config\nfs_setup: [{device: sdb.1, filesystem: ext4, label: new}]\n";
    let old = host("LABEL=old\nTYPE=xfs\n", None);
    assert!(
        failure_text(&old.apply(text).1).contains("it contains xfs (old), which would be lost")
    );
    assert_eq!(old.take_commands(), [""; 0]);
    for more in ["overwrite: true", "replace_fs: xfs"] {
        old.apply(&text.replace("label: new", &format!("label: new, {more}")));
        assert_eq!(old.take_commands(), ["mkfs.ext4 -L new -F /dev/sdb1"]);
    }
    let same = host("LABEL=new\nTYPE=ext4\n", None);
    assert_eq!(same.apply(text), (Vec::new(), Outcome::Done { changed: 0 }));
}

#[test]
fn devices_in_use_are_not_changed() {
    let text = "#cloud-config\ndisk_setup: {sdb: {layout: [50, 50], overwrite: true}}\n\
                fs_setup: [{device: sdb, partition: 1, filesystem: ext4, overwrite: true}]\n";
    let host = host("TYPE=ext4\n", Some("/data"));
    let (_, outcome) = host.apply(text);
    assert!(failure_text(&outcome).contains("/dev/sdb1: it is in use (/data)"), "{outcome:?}");
    assert_eq!(host.take_commands(), [""; 0], "no file system is created without its partition");
}

#[test]
fn dry_run_includes_file_systems_on_new_partitions() {
    let text = "#cloud-config\ndisk_setup: {sdb: {layout: [50, 50], overwrite: true}}\n\
                fs_setup: [{device: sdb.2, filesystem: ext4}]\n";
    let host = host("TYPE=ext4\n", None);
    let (changes, _) = host.apply_as(text, ApplyOptions { check: true, diff: false });
    let wanted = [
        "create partition /dev/sdb (mbr: 50 %, the rest)",
        "create file-system /dev/sdb2 (ext4, after its partitions are created)",
    ];
    assert_eq!(changes, wanted);
    assert_eq!(host.take_commands(), [""; 0]);
}

#[test]
fn root_file_system_is_resized() {
    let host = FakeHost::new();
    host.set_output("findmnt --noheadings --nofsroot --output SOURCE,FSTYPE /", "/dev/vda1 ext4\n");
    host.put("/dev/vda1", "");
    host.put("/sys/class/block/vda1/size", "16001\n");
    let set_block_count = |count: u32| {
        let output = format!("Block count:   {count}\nBlock size:    4096\n");
        host.set_output("dumpe2fs -h /dev/vda1", &output);
    };
    set_block_count(2000);
    let text = "#cloud-config\nresize_rootfs: noblock\n";
    assert_eq!(host.apply(text).0, [""; 0], "less than a block is free");
    set_block_count(1999);
    let text = "#cloud-config\nresize_rootfs: true\n";
    assert_eq!(host.apply(text).0, ["update file-system / (fills its partition)"]);
    assert_eq!(host.take_commands(), ["resize2fs /dev/vda1"]);
    assert_eq!(host.apply("#cloud-config\nresize_rootfs: false\n").0, [""; 0]);
}
