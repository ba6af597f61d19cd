use super::Folder;
use crate::{Build, Dockerfile};

/// The files in the context of the project's folder.
pub fn packed(folder: &Folder) -> std::io::Result<Vec<String>> {
    let build = Build {
        context: folder.path().display().to_string(),
        dockerfile: Dockerfile::Path("Dockerfile".into()),
        options: Vec::new(),
    };
    let mut bytes = Vec::new();
    build.pack(Some(&folder.path().join("passwords")), &mut bytes)?;
    let mut archive = tar::Archive::new(&bytes[..]);
    let files =
        archive.entries()?.map(Result::unwrap).filter(|it| it.header().entry_type().is_file());
    Ok(files.map(|it| it.path().unwrap().display().to_string()).collect())
}

#[test]
fn a_build_gets_no_keys_and_follows_its_dockerignore() {
    let rules = "# comment\n*.md\n!README.md\n**/*.log\n/build/\n!build/keep/**\ntemp?\nDockerfile\n!.mesoform\n";
    let folder = Folder::with(&[(".dockerignore", rules)]);
    let names = ".mesoform/hosts/ca.key sub/.mesoform/x passwords/db state/operator.key Dockerfile a.md README.md sub/b.md sub/deep/c.log \
                 build/x build/keep/y temp1/z temp12";
    names.split(' ').for_each(|name| folder.write(name, b""));
    assert_eq!(
        packed(&folder).unwrap(),
        [".dockerignore", "README.md", "build/keep/y", "sub/b.md", "temp12", "Dockerfile"]
    );
}
