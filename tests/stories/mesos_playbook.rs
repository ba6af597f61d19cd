//! An unmodified public playbook of 2014 sets up Mesos on Debian. A local apt archive replaces the
//! defunct archives, and a custom module replaces `apt_key`, which would contact a key server.

use std::fs;
use std::path::PathBuf;

use mesoform_tests::{Host, Rig};

const PLAYBOOK: &str = "playbooks/mesos-2014/playbook.yml";

/// The playbook's inventory `hosts.sample`, with the test hosts.
const INVENTORY: &str =
    "[mesos_primaries]\nh1 zoo_id=1 consul_bootstrap=true\n\n[mesos_workers]\nh2\n";

/// Host names of the archives, which all resolve to the operator's machine.
const ARCHIVES: &str = "archive.example repos.mesosphere.io get.docker.io";

/// Creates the apt archive and Consul's downloads.
/// Arguments: the folder, Debian's code name, its version without dots, the architecture.
const MAKE_ARCHIVE: &str = r#"
set -eu
cd "$1"
list=debian/dists/$2/main/binary-$4
mkdir -p "$list" debian/pool consul
service='[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n'
package() { # NAME VERSION FILE...: services only wait, other files are empty
    name=$1 version=$2 tree=tree/$1
    shift 2
    mkdir -p "$tree/DEBIAN"
    for file; do
        mkdir -p "$tree/${file%/*}"
        case $file in *.service) printf "$service" ;; *) echo ;; esac >"$tree/$file"
    done
    printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: rig\nDescription: stand-in\n' \
        "$name" "$version" >"$tree/DEBIAN/control"
    # The playbook uses cron, but does not install it.
    [ "$name" != haproxy ] || echo 'Depends: cron' >>"$tree/DEBIAN/control"
    if [ "$name" = cron ]; then
        mkdir -p "$tree/usr/bin"
        printf '#!/bin/sh\ncase $1 in -l) cat /etc/crontab.root;; *) cat >/etc/crontab.root;; esac\n' >"$tree/usr/bin/crontab"
        chmod 0755 "$tree/usr/bin/crontab"
    fi
    dpkg-deb --root-owner-group -Znone --build "$tree" "debian/pool/$name.deb" >/dev/null
    {
        cat "$tree/DEBIAN/control"
        printf 'Filename: pool/%s.deb\nSize: %s\nSHA256: %s\n\n' "$name" "$(stat -c %s "debian/pool/$name.deb")" \
            "$(sha256sum "debian/pool/$name.deb" | cut -d ' ' -f 1)"
    } >>"$list/Packages"
}
units=usr/lib/systemd/system
for name in cron git vim htop unzip wget jq python-setuptools python-dev; do package $name 1; done
package haproxy 1 etc/default/haproxy etc/haproxy/haproxy.cfg
package zookeeper 1 etc/zookeeper/conf/zoo.cfg
package zookeeperd 1 $units/zookeeper.service
package mesos "0.21.0-1.0.debian$3" etc/mesos/zk $units/mesos-master.service $units/mesos-slave.service
package marathon 0.7.6-1.0 $units/marathon.service
package dnsmasq 1 etc/dnsmasq.conf $units/dnsmasq.service

mkdir dist
printf '#!/bin/sh\nexec sleep infinity\n' >consul/consul
chmod 0755 consul/consul
echo '<html>' >dist/index.html
python3 -m zipfile -c consul/0.4.1_linux_amd64.zip consul/consul
python3 -m zipfile -c consul/0.4.1_web_ui.zip dist
"#;

#[test]
fn mesos_playbook_runs_unchanged_long() {
    let Some(playbook) = mesoform_skip::shared(PLAYBOOK) else { return };
    let playbook = playbook.to_str().unwrap();
    let Some(rig) = Rig::with_binary("mesos_playbook_runs_unchanged") else { return };
    let hosts @ [h1, h2] = &rig.hosts(["h1", "h2"]);
    rig.write_inventory(INVENTORY);
    let archive = make_archive(&rig, h1);
    let _archive = rig.serve_files(80, &archive);
    hosts.iter().for_each(|host| use_archive(&rig, host));
    let modules = rig.dir().join("modules");
    fs::create_dir_all(&modules).unwrap();
    fs::write(modules.join("apt_key"), "#!/bin/sh\n# WANT_JSON\necho '{\"changed\": false}'\n")
        .unwrap();

    // Skip the tag `java`: Oracle's Java was in an archive for Ubuntu only.
    let play = |extra_args: &[&str]| {
        let args = ["play", playbook, "-i", "cluster.ini", "-M", "modules", "--skip-tags", "java"];
        let downloads = [
            "-e",
            "consul_download=http://archive.example/consul/0.4.1_linux_amd64.zip",
            "-e",
            "consul_ui_download=http://archive.example/consul/0.4.1_web_ui.zip",
        ];
        rig.mesoform(&[&args[..], &downloads, extra_args].concat())
    };
    // apt updates its cache even in a dry run.
    let files = || h1.list_with_contents().without(&["/opt", "/var/cache/apt"]);
    let before = files();
    play(&["--check"]).expect_success();
    before.expect_same(&files());
    rig.log("a check changes nothing");

    let first = play(&[]).expect_success();
    first.expect_output("RUNNING HANDLER [ansible-mesos : Restart mesos-master]");
    rig.log("the playbook ran");
    h1.run("cat /etc/default/mesos").expect_output("ZK=\"zk://h1:2181/mesos\"");
    h1.run("cat /etc/zookeeper/conf/zoo.cfg").expect_output("server.1=h1:2888:3888");
    h1.run("systemctl is-active zookeeper mesos-master marathon consul dnsmasq").expect_success();
    h1.run("crontab -l").expect_output("#Ansible: reload marathon haproxy");
    h2.run("cat /etc/default/mesos-slave").expect_output("MESOS_CONTAINERIZERS=\"docker,mesos\"");
    h2.run("systemctl is-active mesos-slave consul").expect_success();

    // Tasks that restart services, run commands or touch files change something each time.
    play(&[]).expect_success().expect_no_output("RUNNING HANDLER");
    rig.log("the playbook ran again");
}

fn make_archive(rig: &Rig, host: &Host) -> PathBuf {
    let folder = rig.dir().join("archive");
    fs::create_dir_all(&folder).unwrap();
    let facts = ". /etc/os-release; echo $VERSION_CODENAME $(tr -d . </etc/debian_version) $(dpkg --print-architecture)";
    let output = host.run(facts).expect_success();
    let folder_text = folder.display().to_string();
    let args = ["-c", MAKE_ARCHIVE, "sh", &folder_text];
    let facts: Vec<&str> = output.text().split_whitespace().collect();
    rig.run("sh", &[&args[..], &facts].concat()).expect_success();
    folder
}

/// Makes the host use the local archive. Also creates `/etc/init` and a unit for Consul, since
/// Debian has no Upstart, and adds a default route, whose address the playbook uses.
fn use_archive(rig: &Rig, host: &Host) {
    let address = rig.operator_address();
    let prepare = format!(
        "echo '{address} {ARCHIVES}' >>/etc/hosts
        . /etc/os-release
        echo \"deb http://archive.example/debian $VERSION_CODENAME main\" >/etc/apt/sources.list
        printf 'Acquire::AllowInsecureRepositories \"true\";\\nAPT::Get::AllowUnauthenticated \"true\";\\n' \\
            >/etc/apt/apt.conf.d/90archive
        mkdir -p /etc/init
        ip route replace default via {address}
        printf '[Service]\\nExecStart=/opt/consul/bin/consul\\n' >/etc/systemd/system/consul.service"
    );
    host.run(&prepare).expect_success();
}
