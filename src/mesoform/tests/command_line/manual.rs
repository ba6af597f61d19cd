//! Each page under "Run apps" and "Operate" begins with its purpose and an example that mesoform
//! accepts. The unit test `documented_commands_are_valid` parses the commands of all pages.

use crate::kit::Folder;
use crate::local_cluster::Cluster;
use std::os::unix::fs::PermissionsExt as _;

const DOCS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs");
/// Its example is the whole page, which a story follows.
const GUIDE: &str = "postgres-ha.md";
/// The inventory to which the `ini` blocks are appended.
const HOSTS: &str = "[masters]\nm1 ansible_host=10.0.0.1\n[agents]\nm1\n\
                     [all:vars]\nmesoform_artifact_url=http://10.0.0.9/{arch}\n";

#[test]
fn pages_begin_with_their_purpose_and_a_valid_example() {
    let cluster = Cluster::start();
    let mut mistakes = Vec::new();
    for part in ["apps", "operate"] {
        let entries = std::fs::read_dir(format!("{DOCS}/{part}")).unwrap();
        let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
        for name in names.filter(|name| name.ends_with(".md") && name != GUIDE) {
            let page = format!("{part}/{name}");
            if let Err(mistake) = check_page(&cluster, &page) {
                mistakes.push(format!("docs/{page}: {mistake}"));
            }
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
}

/// Checks the text before the first subheading.
fn check_page(cluster: &Cluster, page: &str) -> Result<(), String> {
    let text = std::fs::read_to_string(format!("{DOCS}/{page}")).unwrap();
    let introduction = text.split("\n## ").next().unwrap();
    let purpose = introduction.split("\n\n").nth(1).unwrap_or_default();
    if !purpose.contains('.') || purpose.starts_with("```") || purpose.starts_with(['|', '-']) {
        return Err("begin with a paragraph that gives the purpose".to_owned());
    }
    // All files are written first, since a definition may mount a later one.
    let mut blocks = Vec::new();
    for block in introduction.split("```").skip(1).step_by(2) {
        let (language, content) = block.split_once('\n').unwrap();
        // A block that begins with a comment such as `# web.yml` is that file.
        let name = content.lines().next().and_then(|line| line.strip_prefix("# "));
        let file = format!("{page}/{}", name.unwrap_or("unnamed.yml"));
        cluster.folder.write(&file, content.as_bytes());
        blocks.push((language, content, file));
    }
    let mut has_example = false;
    for (language, content, file) in blocks {
        match language {
            "ini" => check_inventory(content)?,
            "yaml" | "json" => check_definition(cluster, &file)?,
            "console" if content.contains("$ mesoform ") => {}
            _ => continue,
        }
        has_example = true;
    }
    has_example.then_some(()).ok_or_else(|| "add an example before the first subheading".to_owned())
}

fn check_inventory(lines: &str) -> Result<(), String> {
    let folder = Folder::with_binaries(&format!("{HOSTS}{lines}"));
    // The files that the page on an external etcd names.
    let generated = rcgen::generate_simple_self_signed(["etcd".to_owned()]).unwrap();
    folder.write("etcd/ca.crt", generated.cert.pem().as_bytes());
    folder.write("etcd/mesoform.crt", generated.cert.pem().as_bytes());
    folder.write("etcd/mesoform.key", generated.signing_key.serialize_pem().as_bytes());
    let private = std::fs::Permissions::from_mode(0o600);
    std::fs::set_permissions(folder.path().join("etcd/mesoform.key"), private).unwrap();
    let output = folder.call_with_binaries("render --units --no-token -i hosts.ini");
    let is_valid = output.code == 0 && !output.stderr.contains("hosts.ini:");
    is_valid.then_some(()).ok_or(output.stderr)
}

/// Ignores whether an app fits, which depends on the machine. Warnings about fields name the file.
fn check_definition(cluster: &Cluster, file: &str) -> Result<(), String> {
    let (output, expected) = if file.ends_with("compose.yaml") {
        (cluster.folder.call(&format!("app convert {file}")), "\"id\"")
    } else {
        (cluster.call(&format!("app deploy --check {file}")), "create")
    };
    let is_valid = output.stdout.contains(expected) && !output.stderr.contains(file);
    is_valid.then_some(()).ok_or_else(|| format!("{output:?}"))
}
