//! Files, secrets and the command before a release, on the cluster on this machine.

use crate::kit::{HOST_FAILED, REFUSED};
use crate::local_cluster::Cluster;
use std::os::unix::fs::{PermissionsExt, symlink};

const SHOP: &str = r#"
- id: shop
  cmd: exec ./program
  cpus: 0.1
  mem: 16
  fetch: [{uri: ./program}, {uri: ./site}]
  secrets: {db: {source: shop/password}}
  env: {PASSWORD: {secret: db}}
  dependencies: [/typo]
  labels: {MESOFORM_PRE_DEPLOY: 'echo "migrating $(cat site/version) with $PASSWORD"; test $(date -r site/good +%Y || echo 0) -gt 2000'}
- {name: report, command: 'echo "$TITLE: $(cat site/version)"', schedule: 0 0 1 1 *, mem: 16,
   env: {TITLE: Report}, fetch: [{uri: ./site}]}
"#;

impl Cluster {
    fn set_secret(&self, value: &str) -> String {
        self.folder.write("value", value.as_bytes());
        self.call("secret set shop/password --file value").expect_code(0).stdout
    }

    /// What the instance has printed at its start.
    fn first_line(&self) -> String {
        let read = |_| {
            self.call("app logs shop --no-prefix --stream stdout --ended 0")
                .stdout
                .lines()
                .next()
                .map(str::to_owned)
        };
        (0..100).find_map(read).unwrap()
    }
}

#[test]
fn a_program_travels_with_its_files_its_secret_its_migration_and_a_job() {
    let cluster = Cluster::start();
    let folder = &cluster.folder;
    folder.write("shop/shop.yml", SHOP.as_bytes());
    folder.write(
        "shop/program",
        b"#!/bin/sh\necho $(cat site/version) $PASSWORD $(ls -A site); exec sleep 1000\n",
    );
    std::fs::set_permissions(folder.path().join("shop/program"), PermissionsExt::from_mode(0o755))
        .unwrap();
    for name in ["version", "good", ".git/config", ".mesoform/ca.key", "private/key"] {
        folder.write(&format!("shop/site/{name}"), b"v1");
    }
    folder.write("shop/other.ini", b"[all:vars]\nmesoform_secrets = site/private\n");
    let deploy = |options: &str| cluster.call(&format!("app deploy shop/shop.yml {options}"));
    deploy("--check")
        .expect_code(HOST_FAILED)
        .expect_text("shop/password")
        .expect_text("shop/site: would be sent (2 files");
    deploy("")
        .expect_code(HOST_FAILED)
        .expect_text("/shop lacks a secret")
        .expect_text("/typo is neither an app nor a group");

    cluster.set_secret("first-value\n");

    deploy("").expect_code(0).expect_text("migrating v1 with first-value");
    assert_eq!(cluster.first_line(), "v1 first-value good version");
    cluster.call("job run report --wait").expect_code(0).expect_text("Report: v1");
    folder.write("shop/site/version", b"v1");
    let again = deploy("").expect_code(0).stdout;
    assert!(!again.contains("sent") && !again.contains("migrating"), "{again}");

    assert!(
        cluster.set_secret("second-value").contains("instances of /shop keep an earlier value")
    );
    cluster.call("secret list").expect_text("/shop (earlier value)");
    cluster.call("app show shop").expect_text("(old secret)");
    assert!(!deploy("").expect_code(0).stdout.contains("migrating"));
    assert_eq!(cluster.first_line(), "v1 second-value good version");

    folder.write("shop/site/version", b"v2");
    deploy("").expect_code(0).expect_text("shop/site: sent").expect_text("migrating v2");
    let tasks =
        || cluster.call("app logs shop --ended 0 --output json").events()[0]["task"].to_string();
    assert_eq!(cluster.first_line(), "v2 second-value good version");
    let before = tasks();
    std::fs::remove_file(folder.path().join("shop/site/good")).unwrap();
    folder.write("shop/site/version", b"v3");
    deploy("")
        .expect_code(HOST_FAILED)
        .expect_text("migrating v3")
        .expect_text("exited with status 1");
    assert_eq!((tasks(), before.contains("shop")), (before, true));
    cluster.call("job run report --wait").expect_text("Report: v2");

    assert!(!cluster.call("app rollback shop").expect_code(0).stdout.contains("migrating"));
    assert_eq!(cluster.first_line(), "v1 second-value good version");
    cluster.call("secret remove shop/password").expect_text("/shop could start no task");
}

#[test]
fn nothing_outside_of_the_folder_travels_and_all_mistakes_are_named_at_once() {
    let cluster = Cluster::start();
    let folder = &cluster.folder;
    for name in ["outside", "app/site/index.html", "app/.mesoform/ca.key", "app/loop/a/file"] {
        folder.write(name, b"x");
    }
    symlink("../../outside", folder.path().join("app/site/link")).unwrap();
    // This one is left out, so the error names the link after it.
    ["pyvenv.cfg", "bin/pip"]
        .iter()
        .for_each(|name| folder.write(&format!("app/site/.venv/{name}"), b""));
    symlink("/bin/sh", folder.path().join("app/site/.venv/bin/python")).unwrap();
    symlink("..", folder.path().join("app/loop/up")).unwrap();
    std::fs::File::create(folder.path().join("app/large")).unwrap().set_len(2 << 30).unwrap();
    let uris = ["./site", "../outside", "./.mesoform/ca.key", "./absent", "./large"]
        .map(|uri| format!("- uri: {uri}\n"));
    folder.write("app/app.yml", format!("id: web\ncmd: x\nfetch:\n{}", uris.concat()).as_bytes());
    let refused = cluster.call("app deploy app/app.yml").expect_code(REFUSED);
    let lines =
        Vec::from_iter(refused.stderr.lines().filter(|line| line.contains("cannot be sent")));
    let causes = [
        "app/site/link leads out",
        "leads out",
        "holds secrets",
        "No such file",
        "the limit is 1 GiB",
    ];
    assert_eq!(lines.len(), causes.len(), "{refused:?}");
    for (index, (line, cause)) in lines.iter().zip(causes).enumerate() {
        assert!(line.contains(&format!("app.yml:{}", index + 4)) && line.contains(cause), "{line}");
    }
}

#[test]
fn the_quorum_and_the_logs_never_have_the_value_of_a_secret() {
    let cluster = Cluster::start();
    cluster.set_secret("unmistakable-value");
    let mut search = std::process::Command::new("grep");
    // Also in base64.
    search.args([
        "-rlsD",
        "skip",
        "-e",
        "unmistakable-value",
        "-e",
        "dW5taXN0YWthYmxlLXZhbHVl",
        "data",
    ]);
    assert_eq!(search.current_dir(cluster.folder.path()).output().unwrap().stdout, b"");
    cluster.call("secret set NAME=value").expect_code(REFUSED).expect_text("visible to others");
    cluster.call("secret remove shop/password").expect_code(0);
    cluster.call("secret list").expect_text("there are no secrets");
}

#[test]
fn the_whole_folder_can_be_mounted_and_nothing_is_replaced_silently() {
    let cluster = Cluster::start();
    ["app/a/conf", "app/b/conf"].into_iter().for_each(|name| cluster.folder.write(name, b"x"));
    let check = |definition: &str| {
        cluster.folder.write("app/app.yml", definition.as_bytes());
        cluster.call("app deploy app/app.yml --check")
    };
    let mount = "{id: web, container: {docker: {image: web}, volumes: [{hostPath: ./, containerPath: /app, mode: RO}]}}";
    check(mount).expect_text("app: would be sent (3 files");
    cluster
        .call("app deploy app/app.yml --check -o json")
        .expect_text("sent-folder.tar")
        .expect_text(r#""sent-folder""#);
    check("{id: web, cmd: x, uris: [./a/conf, ./b/conf]}")
        .expect_code(REFUSED)
        .expect_text("would replace ./a/conf");
    check("{name: report, command: x, schedule: 0 0 1 1 *, secrets: {a: {source: absent}}}");
    cluster
        .call("app deploy app/app.yml")
        .expect_code(HOST_FAILED)
        .expect_text("absent is not set");
}
