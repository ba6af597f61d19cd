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
    h2.kill();
    push(&[]).expect_unreachable();
}
