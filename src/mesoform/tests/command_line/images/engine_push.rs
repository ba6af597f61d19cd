//! `mesoform image push` with a fake Docker, which pushes with curl.

use super::{config, saved, tar};
use crate::kit::CommandOutput;
use crate::local_cluster::Cluster;
use flate2::Compression;
use flate2::write::GzEncoder;
use mesoform_oci::{Digest, architecture_of, media_type};
use mesoform_tests::eventually;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::{Value, json};
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::Command;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(60);
const PUSH: &str = "image push shop/web:1 --output json";

/// Like the classic store, it asks only for the blobs that it has pushed before, or that are in `known`.
const DOCKER: &str = r#"#!/bin/sh
cd "$(dirname "$0")"
[ "$1" = image ] && exec cat inspect
echo "$1" >>calls
name=${2%[@:]sha256:*}; name=${name%:image}
host=http://${name%%/*}; url=$host/v2/${name#*/}
call() { curl -qsf --noproxy '*' -o /dev/null "$@"; }
case $1 in
save) cat archive ;;
tag) echo "$3" >temporary-tag ;;
rmi) [ "$3" = "$(cat temporary-tag)" ] && rm temporary-tag ;;
pull) [ -e remote ] || call "$url/manifests/${2#*@}"; exit 1 ;;
push)
    [ -e hangs ] && { echo $$ >hangs; exec sleep 600; }
    while read -r digest; do
        grep -q "$digest" known && call -I "$url/blobs/$digest" && continue
        upload=$host$(call -X POST -D - "$url/blobs/uploads/" | tr -d '\r' | sed -n 's/^location: //p')
        [ -e damages ] || call -X PATCH -T - "$upload" <"$digest"
        call -X PUT "$upload?digest=$digest" || exec sleep 600
        echo "$digest" >>known
        echo "$digest" >>exported
    done <blobs
    while read -r digest reference; do call -T - "$url/manifests/$reference" <"$digest"; done <manifests ;;
esac
"#;

struct Laptop(Cluster);

/// The effects of one command.
#[derive(Debug)]
struct Pushed {
    digest: Value,
    sent_layers: Value,
    /// The engine's commands, without `inspect`.
    calls: String,
    /// The digests of the blobs that the engine has uploaded.
    exported: String,
}

fn gzip(layer: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
    encoder.write_all(layer).unwrap();
    encoder.finish().unwrap()
}

fn own_architecture() -> &'static str {
    architecture_of(std::env::consts::ARCH)
}

impl Laptop {
    fn start() -> Option<Self> {
        let laptop = mesoform_skip::has_program("curl").then(|| Self(Cluster::start()))?;
        laptop.write("docker", DOCKER);
        laptop.write("known", "");
        let program = laptop.0.folder.path().join("engine/docker");
        fs::set_permissions(program, fs::Permissions::from_mode(0o755)).unwrap();
        Some(laptop)
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        self.0.folder.write(&format!("engine/{name}"), content.as_ref());
    }

    fn read(&self, name: &str) -> String {
        self.0.folder.read(&format!("engine/{name}"))
    }

    fn has(&self, name: &str) -> bool {
        self.0.folder.path().join("engine").join(name).exists()
    }

    fn add_blob(&self, content: &[u8]) -> Value {
        self.write(&Digest::of(content).to_string(), content);
        json!({ "mediaType": "any", "digest": Digest::of(content), "size": content.len() })
    }

    fn set_facts(&self, facts: Value) {
        let mut image: Value = serde_json::from_str(&self.read("inspect")).unwrap();
        image[0].as_object_mut().unwrap().extend(facts.as_object().unwrap().clone());
        self.write("inspect", image.to_string());
    }

    /// In the classic store.
    fn build(&self, layers: &[&[u8]]) {
        let config = config(own_architecture(), layers);
        let mut blobs = Vec::from_iter(layers.iter().map(|layer| gzip(layer)));
        let descriptors = Vec::from_iter(blobs.iter().map(|blob| self.add_blob(blob)));
        let manifest = json!({ "config": self.add_blob(&config), "layers": descriptors });
        let manifest = manifest.to_string().into_bytes();
        self.add_blob(&manifest);
        blobs.push(config.clone());
        self.write(
            "blobs",
            blobs.iter().map(|it| format!("{}\n", Digest::of(it))).collect::<String>(),
        );
        self.write("manifests", format!("{} image\n", Digest::of(&manifest)));
        let image = json!([{
            "Id": Digest::of(&config),
            "Architecture": own_architecture(),
            "RepoTags": ["shop/web:1"],
            "RootFS": { "Layers": Vec::from_iter(layers.iter().map(|it| Digest::of(it))) },
            "GraphDriver": { "Data": {} },
        }]);
        self.write("inspect", image.to_string());
        self.write("archive", saved(config, layers));
    }

    fn command(&self, line: &str) -> Command {
        self.write("calls", "");
        self.write("exported", "");
        let engine = self.0.folder.path().join("engine");
        let mut command = self.0.folder.command(&format!("{line} --data-dir data"));
        command.env("PATH", format!("{}:{}", engine.display(), std::env::var("PATH").unwrap()));
        command
    }

    #[track_caller]
    fn push(&self) -> Pushed {
        let event = CommandOutput::of(&mut self.command(PUSH)).expect_code(0).events().remove(0);
        assert!(!self.has("temporary-tag"));
        Pushed {
            digest: event["digest"].clone(),
            sent_layers: event["sentLayers"].clone(),
            calls: self.read("calls").trim().replace('\n', " "),
            exported: self.read("exported"),
        }
    }
}

impl Pushed {
    fn has_exported(&self, layer: &[u8]) -> bool {
        self.exported.contains(&Digest::of(&gzip(layer)).to_string())
    }
}

#[test]
#[ignore = "needs curl"]
fn the_engine_exports_only_missing_layers_and_the_digest_is_that_of_the_archive() {
    let (Some(laptop), Some(remote)) = (Laptop::start(), Laptop::start()) else { return };
    remote.write("remote", "");
    let base = Vec::from_iter((0..600_000).flat_map(|n| format!("{} ", n % 9973).into_bytes()));
    let push = |layers: &[&[u8]]| {
        laptop.build(layers);
        remote.build(layers);
        let (pushed, saved) = (laptop.push(), remote.push());
        assert_eq!(saved.calls, "pull save");
        assert_eq!((&pushed.digest, &pushed.sent_layers), (&saved.digest, &saved.sent_layers));
        pushed
    };
    assert_eq!(push(&[&base, b"one"]).calls, "pull tag push rmi");

    let changed = push(&[&base, b"two"]);
    assert_eq!(changed.calls, "pull tag push rmi");
    assert!(changed.has_exported(b"two") && !changed.has_exported(&base), "{changed:?}");
    let unchanged = laptop.push();
    assert_eq!((unchanged.calls.as_str(), unchanged.digest), ("", changed.digest));

    // The engine has pushed this layer to another registry.
    laptop.write("known", format!("{}{}\n", laptop.read("known"), Digest::of(&gzip(b"three"))));
    let repeated = push(&[&base, b"three"]);
    assert_eq!(repeated.calls, "pull tag push rmi tag push rmi");
    assert!(repeated.has_exported(b"three") && !repeated.has_exported(&base), "{repeated:?}");
}

#[test]
#[ignore = "needs curl"]
fn an_index_of_containerds_store_keeps_its_platforms_and_loses_its_attestation() {
    let Some(laptop) = Laptop::start() else { return };
    let layer = gzip(b"base");
    laptop.build(&[b"base"]);

    let (mut files, mut blobs, mut manifests) = (Vec::new(), String::new(), String::new());
    let mut add = |content: Vec<u8>, reference: Option<&str>| {
        let (descriptor, digest) = (laptop.add_blob(&content), Digest::of(&content).to_string());
        match reference {
            None => blobs += &format!("{digest}\n"),
            Some("") => manifests += &format!("{digest} {digest}\n"),
            Some(tag) => manifests += &format!("{digest} {tag}\n"),
        }
        files.push((format!("blobs/{digest}").replace(':', "/"), content));
        descriptor
    };
    let platforms = [(own_architecture(), "linux"), ("riscv64", "linux"), ("unknown", "unknown")];
    let parts = platforms.map(|(architecture, os)| {
        let (config, layer) =
            (add(config(architecture, &[b"base"]), None), add(layer.clone(), None));
        let mut part =
            add(json!({ "config": config, "layers": [layer] }).to_string().into(), Some(""));
        part["platform"] = json!({ "architecture": architecture, "os": os });
        part
    });
    let index = json!({ "mediaType": media_type::INDEX, "manifests": parts });
    let root = add(index.to_string().into(), Some("image"));
    files.push(("index.json".into(), json!({ "manifests": [root] }).to_string().into()));
    laptop.write("archive", tar(&files));
    laptop.write("known", &blobs);
    laptop.write("blobs", blobs);
    laptop.write("manifests", manifests);
    laptop.set_facts(json!({ "Id": root["digest"], "Descriptor": root }));

    let (first, second) = (laptop.push(), laptop.push());
    assert_eq!([&first.calls, &second.calls], ["pull tag push rmi"; 2]);
    assert!(first.has_exported(b"base") && !second.has_exported(b"base"), "{second:?}");
    let listed = laptop.0.call("image list").expect_text("riscv64");
    assert!(!listed.stdout.contains("unknown"), "{listed:?}");

    // If the store lacks a platform, Docker pushes one manifest instead of the index.
    laptop.0.call("image remove shop/web:1").expect_code(0);
    laptop.write("manifests", format!("{} image\n", parts[0]["digest"].as_str().unwrap()));
    let saved = laptop.push();
    assert_eq!((saved.calls.as_str(), saved.digest), ("pull tag push rmi save", first.digest));
}

#[test]
#[ignore = "needs curl"]
fn a_failed_push_leads_to_the_archive_and_a_check_pushes_nothing() {
    let Some(laptop) = Laptop::start() else { return };
    laptop.build(&[b"one"]);
    let app = b"{id: web, instances: 0, container: {docker: {image: 'shop/web:1'}}}";
    laptop.0.folder.write("web.yml", app);
    CommandOutput::of(&mut laptop.command("app deploy web.yml --push --check"))
        .expect_text("would be pushed");
    assert_eq!(laptop.read("calls"), "");

    // Docker would delete this image together with the temporary tag.
    laptop.set_facts(json!({ "RepoTags": [] }));
    assert_eq!(laptop.push().calls, "save");

    laptop.build(&[b"two"]);
    laptop.set_facts(json!({ "RepoDigests": ["shop/web@sha256:00"] }));
    assert_eq!(laptop.push().calls, "save");

    // The push of another command does not make an image a pulled one.
    laptop.build(&[b"three"]);
    laptop.set_facts(json!({ "RepoDigests": ["127.0.0.1:40000/mesoform-push-00@sha256:00"] }));
    laptop.write("damages", "");
    let pushed = laptop.push();
    assert_eq!((pushed.calls.as_str(), pushed.sent_layers), ("pull tag push rmi save", json!(1)));
}

#[test]
#[ignore = "needs curl"]
fn the_push_and_its_tag_end_with_the_command() {
    let Some(laptop) = Laptop::start() else { return };
    laptop.build(&[b"one"]);
    for signal in [Signal::SIGINT, Signal::SIGKILL] {
        laptop.write("hangs", "");
        let mut command = laptop.command(PUSH).process_group(0).spawn().unwrap();
        eventually("the engine pushes", PATIENCE, || laptop.read("hangs").ends_with('\n'));
        assert!(laptop.has("temporary-tag"));
        killpg(Pid::from_raw(command.id().try_into().unwrap()), signal).unwrap();
        assert!(!command.wait().unwrap().success());
        eventually("the tag is removed", PATIENCE, || !laptop.has("temporary-tag"));
        let push = Pid::from_raw(laptop.read("hangs").trim().parse().unwrap());
        assert!(nix::sys::signal::kill(push, None).is_err(), "the push still runs");
    }
}

#[test]
#[ignore = "needs curl and root"]
fn the_endpoint_serves_no_content_and_no_other_user() {
    if !nix::unistd::geteuid().is_root() {
        return mesoform_skip::skip_outside_ci("only root can act as another user");
    }
    let Some(laptop) = Laptop::start() else { return };
    laptop.build(&[b"base"]);
    laptop.push();
    laptop.build(&[b"base", b"one"]);
    laptop.write("hangs", "");
    let mut command = laptop.command(PUSH).spawn().unwrap();
    eventually("the engine pushes", PATIENCE, || laptop.read("hangs").ends_with('\n'));
    let name = laptop.read("temporary-tag").replacen('/', "/v2/", 1);
    let url = format!("http://{}/blobs/{}", name.replace(":image\n", ""), Digest::of(b"base"));
    let status = |user: u32, method: &str| {
        let mut curl = Command::new("curl");
        curl.args(["-qs", "--noproxy", "*", "-o/dev/null", "-w%{http_code}", method, &url]);
        String::from_utf8(curl.uid(user).current_dir("/").output().unwrap().stdout).unwrap()
    };
    let statuses = [status(0, "--head"), status(0, "--get"), status(65534, "--head")];
    command.kill().unwrap();
    command.wait().unwrap();
    eventually("the tag is removed", PATIENCE, || !laptop.has("temporary-tag"));
    assert_eq!(statuses, ["200", "404", "000"]);
}
