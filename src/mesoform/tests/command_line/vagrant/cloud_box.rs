//! Boxes that `mesoform vagrant` makes from a cloud image on a local server, with the real qemu-img and tar.

use super::VagrantFolder;
use crate::kit::{CommandOutput, REFUSED, UNREACHABLE};
use serde_json::json;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Command;

const IMAGE: &str = "qemu-img create -q -f qcow2 debian.qcow2 1M";

impl VagrantFolder {
    /// Runs a shell script in the project's folder, and returns its output.
    fn shell(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(self.project());
        CommandOutput::of(&mut shell).expect_code(0).stdout
    }

    /// Serves the project's folder, and returns the URL of `debian.qcow2` in it.
    fn serve_image(&self) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}/debian.qcow2", listener.local_addr().unwrap());
        let folder = self.project();
        std::fs::write(folder.join("box.json"), json!({ "box_url": url }).to_string()).unwrap();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                let name = head[0].split(' ').nth(1).unwrap().trim_start_matches('/');
                let content = std::fs::read(folder.join(name));
                let status = if content.is_ok() { "200 OK" } else { "404 Not Found" };
                let content = content.unwrap_or_default();
                let length = content.len();
                let head = format!(
                    "HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n"
                );
                stream.write_all(&[head.as_bytes(), &content].concat()).unwrap();
            }
        });
        url
    }
}

/// Installs qemu-img if necessary. Returns false if this is not possible; in CI, the test fails instead.
fn has_qemu_img() -> bool {
    mesoform_skip::needs("qemu-img");
    Command::new("qemu-img").arg("--version").output().is_ok()
        || mesoform_skip::installed_by("vagrant.sh").is_some()
}

#[test]
#[ignore = "needs qemu-img"]
fn box_is_made_once() {
    if !has_qemu_img() {
        return;
    }
    let folder = VagrantFolder::new();
    folder.shell(&format!("{IMAGE}; sha512sum debian.qcow2 >SHA512SUMS"));
    let up = format!("vagrant -o json --box-url {}", folder.serve_image());
    let first = folder.call(&up).expect_code(UNREACHABLE);
    assert!(first.stdout.contains("downloaded 0 of 0 MB"), "{first:?}");
    let name = folder.read("vagrant/.vagrant/cloud_box");
    assert!(name.starts_with("mesoform/debian-") && folder.read("boxes").contains(&name), "{name}");
    assert!(!folder.project().join("vagrant/.vagrant/new_box").exists());
    let disks = folder.shell(
        "tar -xf added.box; qemu-img info system.qcow2; qemu-img convert seed.qcow2 seed; strings seed",
    );
    for text in ["virtual size: 32 GiB", "CIDATA", "- name: vagrant"] {
        assert!(disks.contains(text), "{disks}");
    }

    // The next cluster does not need the server.
    folder.call("vagrant destroy --yes").expect_code(0);
    folder.shell("rm debian.qcow2 SHA512SUMS");
    folder.call(&up).expect_code(UNREACHABLE);
    assert_eq!((folder.read("vagrant/.vagrant/cloud_box"), folder.starts()), (name, 2));
}

#[test]
#[cfg(target_arch = "x86_64")]
#[ignore = "needs qemu-img"]
fn each_provider_gets_its_format() {
    if !has_qemu_img() {
        return;
    }
    for (provider, files) in [
        ("qemu", "system.qcow2 metadata.json Vagrantfile user-data "),
        ("virtualbox", "system.vmdk seed.vmdk metadata.json Vagrantfile box.ovf "),
        ("vmware_desktop", "system.vmdk seed.vmdk metadata.json box.vmx "),
    ] {
        let folder = VagrantFolder::new();
        // The checksums are in Ubuntu's format.
        folder.shell(&format!(
            "{IMAGE}; sha256sum -b debian.qcow2 >SHA256SUMS; echo {provider} >provider"
        ));
        folder
            .call(&format!("vagrant --box-url {}", folder.serve_image()))
            .expect_code(UNREACHABLE);
        assert_eq!(folder.shell("tar -tf added.box").replace('\n', " "), files);
    }
}

#[test]
#[ignore = "needs qemu-img"]
fn wrong_images_are_refused() {
    if !has_qemu_img() {
        return;
    }
    let sum = "sha512sum debian.qcow2 >SHA512SUMS";
    for (script, cause) in [
        (IMAGE.to_owned(), "has no SHA512SUMS or SHA256SUMS with a checksum of debian.qcow2"),
        (
            format!("{IMAGE}; {sum}; echo >>debian.qcow2"),
            "checksum differs from the one in SHA512SUMS",
        ),
        (format!("{IMAGE}; {sum}; rm debian.qcow2"), "404"),
        (format!("seq 99 >debian.qcow2; {sum}"), "not in the format qcow2"),
        (format!("{IMAGE}; {sum}; echo docker >provider"), "no boxes for the provider \"docker\""),
    ] {
        let folder = VagrantFolder::new();
        folder.shell(&script);
        let url = folder.serve_image();
        let error = folder.call(&format!("vagrant --box-url {url}")).expect_code(REFUSED).stderr;
        assert!(error.contains(&url) && error.contains(cause), "{error}");
        assert_eq!((folder.read("boxes").as_str(), folder.starts()), ("", 0));
        assert!(!folder.project().join("vagrant/.vagrant/new_box").exists());
    }
}

#[test]
fn box_url_is_refused_if_the_vagrantfile_ignores_it() {
    let folder = VagrantFolder::new();
    let error = folder.call("vagrant --box-url file:///a.box").expect_code(REFUSED).stderr;
    assert!(error.contains("Vagrantfile: it has no setting `box_url`"), "{error}");
}

#[test]
fn named_box_is_left_to_vagrant() {
    let folder = VagrantFolder::new();
    std::fs::write(folder.project().join("box.json"), r#"{"box": "my/box"}"#).unwrap();
    folder.call("vagrant --box my/box").expect_code(UNREACHABLE);
    assert!(!folder.read("calls").contains("box "), "{}", folder.read("calls"));
}
