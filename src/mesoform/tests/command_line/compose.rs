//! `mesoform app convert`, and what `app deploy` says about Compose files before it needs an engine.

use crate::kit::{Folder, REFUSED};
use crate::local_cluster::Cluster;

#[test]
fn mistakes_are_named_without_a_cluster() {
    let folder = Folder::empty();
    folder.write("compose.yaml", b"services:\n  web:\n    image: web\n    prots: [80]\n");
    for command in ["convert", "deploy"] {
        folder
            .call(&format!("app {command} compose.yaml"))
            .expect_code(REFUSED)
            .expect_text("compose.yaml:4: prots: is unknown; did you mean 'ports'?");
    }
    folder.call("job deploy compose.yaml").expect_code(REFUSED).expect_text("is a Compose file");
}

#[test]
fn the_scheduler_accepts_what_public_files_become() {
    let Some(all) = mesoform_skip::shared("compose") else { return };
    let (cluster, mut accepted) = (Cluster::start(), 0);
    assert!(
        std::process::Command::new("cp")
            .arg("-r")
            .arg(&all)
            .arg(cluster.folder.path())
            .status()
            .unwrap()
            .success()
    );
    for name in all.read_dir().unwrap().map(|it| it.unwrap().file_name().into_string().unwrap()) {
        let converted = cluster.folder.call(&format!("app convert compose/{name}/compose.yaml"));
        if converted.code == 0 {
            cluster.folder.write(&format!("compose/{name}/apps.json"), converted.stdout.as_bytes());
            cluster
                .call(&format!("app deploy --check compose/{name}/apps.json"))
                .expect_text("would be made");
            accepted += 1;
        }
    }
    assert_eq!(accepted, 17);
}
