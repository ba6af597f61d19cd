//! `mesoform image` with archives in the layouts of Docker and of the OCI.

#[cfg(target_os = "linux")]
mod engine_push;

use crate::kit::REFUSED;
use crate::local_cluster::Cluster;
use crate::releases::await_text;
use mesoform_oci::{Digest, architecture_of, media_type};
use serde_json::{Value, json};

fn tar(files: &[(String, Vec<u8>)]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (name, content) in files {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        builder.append_data(&mut header, name, &content[..]).unwrap();
    }
    builder.into_inner().unwrap()
}

fn config(architecture: &str, layers: &[&[u8]]) -> Vec<u8> {
    let rootfs = json!({ "type": "layers", "diff_ids": Vec::from_iter(layers.iter().map(|it| Digest::of(it))) });
    json!({ "architecture": architecture, "os": "linux", "rootfs": rootfs }).to_string().into()
}

/// As from Docker up to version 24.
fn saved(config: Vec<u8>, layers: &[&[u8]]) -> Vec<u8> {
    let mut files = Vec::from_iter(
        layers.iter().enumerate().map(|(n, it)| (format!("{n}/layer.tar"), it.to_vec())),
    );
    let names = Vec::from_iter(files.iter().map(|(name, _)| name.clone()));
    let list = json!([{ "Config": "config.json", "RepoTags": ["shop/web:1"], "Layers": names }]);
    files.extend([
        ("config.json".into(), config),
        ("manifest.json".into(), list.to_string().into()),
    ]);
    tar(&files)
}

fn layout(architectures: &[&str], layer: &[u8]) -> Vec<(String, Vec<u8>)> {
    let mut files = Vec::new();
    let mut add = |kind: &str, content: Vec<u8>| {
        let descriptor =
            json!({ "mediaType": kind, "digest": Digest::of(&content), "size": content.len() });
        files.push((format!("blobs/{}", Digest::of(&content)).replace(':', "/"), content));
        descriptor
    };
    let manifests = Vec::from_iter(architectures.iter().map(|architecture| {
        let config = add(media_type::CONFIG, config(architecture, &[layer]));
        let layers = [add("application/vnd.oci.image.layer.v1.tar", layer.to_vec())];
        let manifest = json!({ "schemaVersion": 2, "config": config, "layers": layers });
        let mut descriptor =
            add("application/vnd.oci.image.manifest.v1+json", manifest.to_string().into());
        descriptor["platform"] = json!({ "architecture": architecture, "os": "linux" });
        descriptor
    }));
    let index = |manifests: Value| {
        Vec::from(json!({ "schemaVersion": 2, "manifests": manifests }).to_string())
    };
    let mut root = add("application/vnd.oci.image.index.v1+json", index(manifests.into()));
    root["annotations"] = json!({ "io.containerd.image.name": "docker.io/shop/both:1" });
    files.push(("index.json".into(), index(json!([root]))));
    files
}

#[test]
fn only_missing_layers_travel_and_bad_archives_leave_nothing() {
    let cluster = Cluster::start_with("--data-dir data -e mesoform_store_limit_mb=1");
    let push = |archive: &[u8]| {
        cluster.folder.write("image.tar", archive);
        cluster.call("image push --archive image.tar")
    };
    let own = architecture_of(std::env::consts::ARCH);
    let image = |layers: &[&[u8]]| saved(config(own, layers), layers);
    let noise = Vec::from_iter((0..2_000_000).map(|_| rand::random::<u8>()));
    for (archive, cause) in [
        (saved(config("s390x", &[b"base"]), &[b"base"]), "is for s390x"),
        (saved(config(own, &[b"base"]), &[b"damaged"]), "damaged"),
        (image(&[&noise])[..100_000].to_vec(), "incomplete"),
        (tar(&[("etc/passwd".into(), Vec::new())]), "not `docker export`"),
        (image(&[&noise]), "mesoform_store_limit_mb"),
    ] {
        push(&archive).expect_code(REFUSED).expect_text(cause);
    }
    let pruned = cluster.call("image prune --check --output json").events().remove(0);
    assert_eq!((&pruned["freedBytes"], &pruned["recentBytes"]), (&json!(0), &json!(0)));

    push(&image(&[b"base", b"one"])).expect_code(0).expect_text("sent 2 of 2 layers");
    push(&image(&[b"base", b"one"])).expect_text("unchanged");
    push(&image(&[b"base", b"two"])).expect_text("sent 1 of 2 layers");
    push(&tar(&layout(&["amd64", "arm64"], b"base")))
        .expect_code(0)
        .expect_text("shop/both:1: sent 0 of 2 layers");
    cluster
        .folder
        .write("web.yml", b"{id: web, instances: 0, container: {docker: {image: 'shop/web:1'}}}");
    cluster.call("app deploy web.yml").expect_code(0);
    cluster.call("image list").expect_text("shop/web:1").expect_text("amd64, arm64");
    cluster.call("image remove shop/web:1").expect_code(0);
    cluster.call("app deploy web.yml --check").expect_text("a registry's image replaces its own");
    cluster
        .call("image prune")
        .expect_code(0)
        .expect_text("0 bytes were freed")
        .expect_text("too new");
}

/// With containerd's store, `manifest.json` has only the platform of the machine that has saved the image.
#[test]
fn the_index_of_an_archive_comes_before_its_manifest() {
    let cluster = Cluster::start();
    let mut files = layout(&["s390x", architecture_of(std::env::consts::ARCH)], b"base");
    let list =
        json!([{ "Config": files[0].0, "RepoTags": ["shop/both:1"], "Layers": [files[1].0] }]);
    files.push(("manifest.json".into(), list.to_string().into()));
    cluster.folder.write("image.tar", &tar(&files));
    cluster.call("image push --archive image.tar").expect_code(0);
    cluster.call("image list").expect_text("s390x");
}

#[test]
fn a_nearly_full_store_is_a_problem_and_only_unused_tags_are_pruned_on_request() {
    let cluster = Cluster::start_with("--data-dir data -e mesoform_store_limit_mb=1");
    for name in ["web:used", "web:old"] {
        let layers = [&Vec::from_iter((0..490_000).map(|_| rand::random::<u8>()))[..]];
        cluster.folder.write(
            "image.tar",
            &saved(config(architecture_of(std::env::consts::ARCH), &layers), &layers),
        );
        cluster.call(&format!("image push {name} --archive image.tar")).expect_code(0);
    }
    cluster
        .folder
        .write("web.yml", b"{id: web, instances: 0, container: {docker: {image: 'web:used'}}}");
    cluster.call("app deploy web.yml").expect_code(0);
    await_text(&cluster, "status", "is nearly full");
    for options in ["", "--unused-tags 1h", "--unused-tags 1m --check"] {
        cluster.call(&format!("image prune {options}")).expect_code(0);
    }
    await_text(&cluster, "image prune --unused-tags 1m", "web:old was removed");
    cluster.call("image list").expect_text("web:used");
}
