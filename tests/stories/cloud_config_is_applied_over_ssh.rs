//! cloud-init documents are applied to hosts that have neither cloud-init nor Python.

use std::fs;
use std::time::Duration;

use mesoform_tests::{Rig, eventually};

const TIMEOUT: Duration = Duration::from_secs(120);

const DOCUMENT: &str = r#"#cloud-config
users:
  - name: web
    shell: /bin/bash
    sudo: ALL=(ALL) NOPASSWD:ALL
    ssh_authorized_keys: [KEY]
    passwd: $6$rounds=4096$very.secret.salt$hash
write_files:
  - {path: /etc/web/web.conf, content: "listen 80\n", permissions: '0640', owner: 'web:web', defer: true}
  - {path: /etc/web/motd, content: "America: it is late\n"}
  - {path: /etc/web/secret, content: "correct horse\n", permissions: '0600'}
hostname: node
timezone: Europe/Paris
runcmd:
  - echo ran >>/root/ran
  - sleep 4242 & echo $! >/root/background
"#;

#[test]
fn cloud_config_is_applied_over_ssh() {
    let Some(rig) = Rig::new("cloud_config_is_applied_over_ssh") else { return };
    let [h1, h2] = rig.hosts(["h1", "h2"]);
    // The hosts need not belong to a cluster.
    rig.write_inventory("[web]\nh1\nh2 ansible_user=admin\n");
    let key = fs::read_to_string(rig.key().with_extension("pub")).unwrap();
    let write = |text: &str| fs::write(rig.dir().join("document.yaml"), text).unwrap();
    let push = |extra_args: &[&str]| {
        rig.mesoform(&[&["push", "document.yaml", "-i", "cluster.ini"], extra_args].concat())
    };
    write(
        "#cloud-config\nruncmd: [true]\npackagez: [x]\nwrite_files:\n  - {path: etc/x, mode: '0644'}\n",
    );
    push(&[])
        .expect_refused()
        .expect_output("document.yaml:2: ")
        .expect_output("document.yaml:3: packagez is unknown; did you mean packages?")
        .expect_output("document.yaml:5: ");

    write(&DOCUMENT.replace("KEY", key.trim()));
    // `push` copies the binary to /opt, also with `--check`.
    let before = h1.list_with_contents().without(&["/opt"]);
    push(&["--check", "--diff"])
        .expect_success()
        .expect_output("create user web")
        .expect_output("run command runcmd (2 lines)")
        .expect_output("+America: it is late")
        .expect_no_output("correct horse")
        .expect_no_output("secret.salt")
        .expect_output("nothing was changed");
    before.expect_same(&h1.list_with_contents().without(&["/opt"]));
    rig.log("a check changes nothing");

    push(&["--diff"])
        .expect_success()
        .expect_output("on 2 hosts")
        .expect_no_output("correct horse")
        .expect_no_output("secret.salt");
    for host in [&h1, &h2] {
        host.run("cat /root/ran /etc/hostname /proc/sys/kernel/hostname")
            .expect_output("ran\nnode\nnode\n");
        host.run("stat -c '%U:%G %a %n' /etc/web/*").expect_output(
            "root:root 644 /etc/web/motd\nroot:root 600 /etc/web/secret\nweb:web 640 /etc/web/web.conf",
        );
        host.run("kill -0 $(cat /root/background)").expect_success();
        host.run("readlink /etc/localtime; cat /etc/timezone").expect_output("Europe/Paris");
        host.ssh("web", "sudo id -un").expect_output("root");
        host.run("! grep -rls 'correct horse' /var/lib/mesoform").expect_success();
    }
    rig.log("the document is applied to both hosts");

    push(&[]).expect_success().expect_output("0 changes on 2 hosts");
    write(&DOCUMENT.replace("KEY", key.trim()).replace("listen 80", "listen 8080"));
    let changed = push(&["--limit", "h2", "--output", "json"]).expect_success().changes();
    let changed: Vec<_> = changed["h2"].iter().map(String::as_str).collect();
    assert_eq!(
        changed,
        ["run command runcmd (2 lines)", "update file /etc/web/web.conf (content)"]
    );
    h2.run("cat /root/ran").expect_output("ran\nran\n");
    assert_eq!(h1.run("cat /root/ran").text(), "ran");

    write(
        "#cloud-config\nusers: [{name: web, sudo: false, ssh_authorized_keys: [ssh-ed25519 AAAAnew]}]\n",
    );
    push(&["--limit", "h1"])
        .expect_output("web keeps the sudo rule")
        .expect_output("the other keys of web stay valid");

    // A failed host does not delay the others. The next run completes the failed host.
    write("#cloud-config\nruncmd:\n  - test ! -e /root/broken\n");
    h1.run("touch /root/broken").expect_success();
    push(&[]).expect_problem().expect_output("h1: failed: scripts_user: ").expect_output("code 1");
    h1.run("rm /root/broken").expect_success();
    push(&[]).expect_success().expect_output("1 change on 2 hosts");

    // `bootcmd` runs at once, and again at the next boot. Commands find `cloud-init-per`.
    write(
        "#cloud-config\nbootcmd:\n\
         - cloud-init-per always count sh -c 'echo boot >>/root/boots'\n\
         runcmd: [[cloud-init-per, once, greet, touch, /root/greeted]]\n",
    );
    push(&[]).expect_success();
    assert_eq!(h1.run("cat /root/greeted /root/boots").expect_success().text(), "boot");
    h1.kill();
    h1.boot();
    eventually("bootcmd has run again", TIMEOUT, || {
        h1.run("cat /root/boots").text() == "boot\nboot"
    });

    for (number, last) in
        ["reboot", "true && reboot", "if true; then reboot; sleep 100; fi"].iter().enumerate()
    {
        write(&format!("#cloud-config\nruncmd: ['echo ran >>/root/once{number}', '{last}']\n"));
        let mut rebooting =
            rig.start_mesoform(&["push", "document.yaml", "-i", "cluster.ini", "--limit", "h1"]);
        eventually("the host shuts down", TIMEOUT, || !h1.has_power());
        assert!(rebooting.is_running(), "{}", rebooting.stderr());
        // A reboot ends systemd-nspawn, so the test has to start the host again.
        h1.boot();
        rebooting.wait(TIMEOUT).expect_success().expect_no_output("cannot confirm");
        push(&["--limit", "h1"]).expect_success().expect_output("0 changes");
        assert_eq!(h1.run(&format!("cat /root/once{number}")).text(), "ran");
    }
    rig.log("`push` has waited for a reboot");

    h2.kill();
    push(&[]).expect_unreachable();
}

#[test]
fn user_data_with_several_parts_is_applied_long() {
    let Some(rig) = Rig::with_binary("user_data_with_several_parts") else { return };
    let [host] = rig.hosts(["h1"]);
    rig.write_inventory("");
    let push = |text: &str| {
        fs::write(rig.dir().join("user-data"), text).unwrap();
        rig.mesoform(&["push", "user-data", "-i", "cluster.ini"])
    };
    let take_order =
        || host.run("cat /srv/order | xargs; rm -f /srv/order; sync").text().to_owned();
    let order_of_a_boot = || {
        host.run("sync").expect_success();
        host.kill();
        host.boot();
        host.run("systemctl is-system-running --wait");
        take_order()
    };
    let parts = include_str!("../oracles/cloud_config/parts.mime");
    // The form that Terraform writes by default.
    fs::write(host.root().join("srv/parts"), parts).unwrap();
    push(&host.run("gzip </srv/parts | base64").stdout).expect_success();
    push(parts).expect_output("0 changes");
    assert_eq!(
        take_order(),
        "first hook second hook bootcmd once boot instance dir_ab.sh é part-003 one debian z"
    );
    assert_eq!(order_of_a_boot(), "first hook second hook bootcmd boot");

    push("## template: jinja\n#!/bin/sh\necho {{ v1.region }}\n")
        .expect_problem()
        .expect_output("v1.region");
    push("#!/usr/bin/python3\n").expect_problem().expect_output("the interpreter");

    // The host itself stands in for Launchpad.
    fs::copy(rig.key().with_extension("pub"), host.root().join("srv/ann")).unwrap();
    fs::write(host.root().join("etc/ssh/ssh_import_id"), r#"{"URL": "http://127.0.0.1:81/%s"}"#)
        .unwrap();
    host.run("systemd-run -q -p Type=forking busybox httpd -p 127.0.0.1:81 -h /srv")
        .expect_success();
    push("#cloud-config\nsystem_info: {default_user: {name: web}}\nssh_import_id: [ann]\ndebug: true\n")
        .expect_success()
        .expect_output("user-data:4: debug has no effect");
    host.ssh("web", "sudo id -un").expect_output("root");
    assert_eq!(order_of_a_boot(), "");
}
