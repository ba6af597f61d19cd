//! A host without gpg installs a package from a signed repository that a `#cloud-config` adds.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use mesoform_tests::{Host, Rig, Run, create_repository, eventually};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The key server also returns a key that nobody has asked for. Port 443 has the key at a plain URL.
const SERVE: &str = r"cd /srv && mkdir pks && cat other.asc signing.asc >pks/lookup &&
    { printf 'HTTP/1.0 200 OK\r\nContent-Length: %s\r\n\r\n' $(wc -c <signing.asc); cat signing.asc; } >gpg &&
    systemd-run -q busybox httpd -f -p 11371 -h /srv &&
    systemd-run -q -p WorkingDirectory=/srv openssl s_server -HTTP -accept 443 -cert server.crt -key server.key";

const DOCUMENT: &str = "#cloud-config
ca_certs:
  trusted: [<ca.crt>]
apt:
  sources:
    shop.list:
      source: deb [signed-by=$KEY_FILE] http://ann:correct-horse@SERVER:11371/archive $RELEASE main
      keyid: <signing.id>
      keyserver: https://SERVER/gpg
packages: [greeter]
ssh_keys:
  ed25519_private: <ed25519>
final_message: ready after $UPTIME s
";

/// The folder that `tests/rig/repository` fills.
pub struct Repository {
    folder: PathBuf,
    address: String,
}

impl Repository {
    pub fn create(folder: PathBuf, address: String) -> Self {
        create_repository(&folder, &address);
        Self { folder, address }
    }

    /// Replaces each `<FILE>` by the content of this file.
    pub fn insert_files(&self, document: &str) -> String {
        let files =
            fs::read_dir(&self.folder).unwrap().flatten().filter(|entry| entry.path().is_file());
        files.fold(document.to_owned(), |text, file| {
            let name = file.file_name().into_string().unwrap();
            text.replace(&format!("<{name}>"), &serde_json::to_string(&self.read(&name)).unwrap())
        })
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder.join(name)).unwrap()
    }

    fn push(&self, rig: &Rig, document: &str, options: &[&str]) -> Run {
        let text = self.insert_files(&document.replace("SERVER", &self.address));
        fs::write(rig.dir().join("document.yaml"), text).unwrap();
        rig.mesoform(
            &[&["push", "document.yaml", "-i", "cluster.ini", "--limit", "h1"], options].concat(),
        )
    }
}

fn host_and_repository(rig: &Rig) -> (Host, Repository) {
    let [host, server] = rig.hosts(["h1", "server"]);
    rig.write_inventory("");
    let repository = Repository::create(server.root().join("srv"), server.address().to_string());
    server.run(SERVE).expect_success();
    eventually("both servers listen", TIMEOUT, || {
        server.run("ss -Hltn 'sport = 443 or sport = 11371'").text().lines().count() == 2
    });
    host.run("! command -v gpg && : >/etc/apt/sources.list").expect_success();
    (host, repository)
}

#[test]
fn document_adds_a_repository_long() {
    let Some(rig) = Rig::with_binary("document_adds_a_repository") else { return };
    let (host, repository) = host_and_repository(&rig);
    let push = |options: &[&str]| {
        let run = repository.push(&rig, DOCUMENT, options).expect_success();
        run.expect_no_output("correct-horse").expect_no_output("PRIVATE KEY")
    };
    let before = host.list_with_contents().without(&["/opt"]);
    let check = push(&["--check", "--diff", "--output", "json"]).expect_no_output("ready after");
    before.expect_same(&host.list_with_contents().without(&["/opt"]));

    let real = push(&["--diff", "--output", "json"]).expect_output("h1: ready after");
    assert_eq!(check.changes(), real.changes());
    host.run("cat /usr/share/greeting").expect_output("hello");
    host.run("! grep -E 'correct-horse|PRIVATE KEY' /var/lib/mesoform/cloud-config/output.log")
        .expect_success();

    fs::write(rig.known_hosts(), format!("{} {}", host.address(), repository.read("ed25519.pub")))
        .unwrap();
    push(&[]).expect_output("0 changes");
}

#[test]
fn document_corrects_a_repository_long() {
    let Some(rig) = Rig::with_binary("document_corrects_a_repository") else { return };
    let (host, repository) = host_and_repository(&rig);
    let push = |folder: &str, key: &str| {
        let source = format!(
            r"Types: deb\nURIs: http://SERVER:11371/{folder}\nSuites: $RELEASE\nComponents: main\nSigned-By: $KEY_FILE\n"
        );
        let apt = format!(r#"apt: {{sources: {{shop: {{source: "{source}", {key}}}}}}}"#);
        repository.push(&rig, &format!("#cloud-config\n{apt}\npackages: [greeter]\n"), &[])
    };
    push("archive", "keyid: 0x12345678, keyserver: SERVER")
        .expect_problem()
        .expect_output("key 12345678");
    host.run("test ! -e /etc/apt/sources.list.d/shop.sources").expect_success();
    // The response has the right key, too.
    push("archive", "keyid: <other.id>, keyserver: SERVER")
        .expect_problem()
        .expect_output("is not signed");
    push("misspelt", "key: <signing.asc>").expect_problem();
    push("archive", "keyid: <signing.id>, keyserver: SERVER").expect_success();
    host.run("cat /usr/share/greeting").expect_output("hello");

    let document = "#cloud-config\nca-certs: {remove-defaults: true, trusted: <ca.crt>}\n";
    repository.push(&rig, document, &[]).expect_success();
    assert_eq!(
        host.run("cat /etc/ssl/certs/ca-certificates.crt").stdout,
        repository.read("ca.crt")
    );
    repository.push(&rig, &format!("{document}# changed\n"), &[]).expect_output("0 changes");
}
