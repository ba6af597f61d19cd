//! dnf, yum and apk get the same arguments as from cloud-init. Scripts replace these programs and
//! record their arguments.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use mesoform_tests::{Host, Rig};

/// Runs cloud-init's modules for repositories and packages with `/document`. The argument names the distribution.
const CLOUD_INIT: &str = "
import logging, sys
from cloudinit import distros, helpers, safeyaml, util
from cloudinit.config import cc_package_update_upgrade_install as packages, cc_yum_add_repo as repositories
name = sys.argv[1]
paths = helpers.Paths({'cloud_dir': '/var/lib/cloud', 'run_dir': '/run/cloud-init'})
class Cloud:
    distro = distros.fetch(name)(name, {}, paths)
# At a boot, cloud-init also stores the document and reads it again, which sorts its keys.
document = util.load_yaml(safeyaml.dumps(util.load_yaml(open('/document').read())))
for module in [repositories, packages]:
    module.handle('', document, Cloud, logging.getLogger(), [])
";

const DOCUMENT: &str = "#cloud-config
package_update: true
package_upgrade: true
packages: [pwgen, PACKAGE]
yum_repo_dir: /srv/repos
yum_repos:
  epel testing:
    name: Extra Packages - $basearch
    baseurl: [https://a.example/$releasever, https://b.example/$releasever]
    enabled: false
    gpgcheck: yes
    Metadata-Expire: 300
";

#[test]
fn packages_as_cloud_init_does_long() {
    let Some(rig) = Rig::new("packages_as_cloud_init_does") else { return };
    // Each tool has its own syntax for versions. The package for apk has no version, because
    // cloud-init would pass `name-version`, which apk treats as a package name.
    for (distro, program, package) in [
        ("fedora", "dnf", "[pastebinit, '1.0']"),
        ("rhel", "yum", "[pastebinit, '1.0']"),
        ("alpine", "apk", "pastebinit"),
    ] {
        let [cloud_init, mesoform] = ["c", "m"].map(|side| {
            let host = rig.cloud_host(&format!("{side}-{program}"));
            simulate_distribution(&host, distro, program);
            fs::write(host.root().join("document"), DOCUMENT.replace("PACKAGE", package)).unwrap();
            host
        });
        cloud_init.run_in_root(&["python3", "-c", CLOUD_INIT, distro]).expect_success();
        mesoform
            .run_in_root(&["/run/mesoform", "apply", "--cloud-config", "/document"])
            .expect_success();
        if program != "apk" {
            // The first line names the program.
            let [expected, found] = [&cloud_init, &mesoform].map(|host| {
                let text =
                    fs::read_to_string(host.root().join("srv/repos/epel-testing.repo")).unwrap();
                text.split_once('\n').unwrap().1.to_owned()
            });
            assert_eq!(found, expected);
        }
        let [cloud_init, mesoform] = [cloud_init, mesoform]
            .map(|host| fs::read_to_string(host.root().join("srv/calls")).unwrap());
        rig.log(&format!("{distro}:\n{mesoform}"));
        let mut calls: Vec<&str> = Vec::new();
        // cloud-init updates apk's lists again before it installs packages; once is sufficient.
        for line in cloud_init.lines() {
            if !calls.contains(&line) {
                calls.push(line);
            }
        }
        assert_eq!(calls, mesoform.lines().collect::<Vec<_>>(), "{distro}");
        assert_eq!(mesoform.lines().count(), 3, "{mesoform}");
    }
}

/// Simulates another distribution, as far as package managers are concerned.
fn simulate_distribution(host: &Host, distro: &str, program: &str) {
    let root = host.root();
    fs::remove_file(root.join("usr/bin/apt-get")).unwrap();
    fs::remove_file(root.join("etc/os-release")).unwrap();
    fs::write(root.join("etc/os-release"), format!("ID={distro}\n")).unwrap();
    let file = root.join("usr/local/bin").join(program);
    // Reports that nothing is installed.
    let script = "#!/bin/sh\n[ \"$1\" != info ] || exit 1\necho \"${0##*/} $*\" >>/srv/calls\n";
    fs::write(&file, script).unwrap();
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
}
