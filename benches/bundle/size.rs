use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write;
use std::path::{Path, PathBuf};

/// Prints the sizes of the binaries, and their compressed sizes for the transfer.
pub fn print() {
    let path = std::env::var("MESOFORM_BIN").expect("MESOFORM_BIN names the static binary");
    println!("{:<44} {:>10} {:>10}", "", "bytes", "gzipped");
    for binary in releases(Path::new(&path)) {
        let bytes = std::fs::read(&binary).unwrap();
        let mut gzipped = GzEncoder::new(Vec::new(), Compression::new(6));
        gzipped.write_all(&bytes).unwrap();
        let (name, gzipped) = (binary.file_name().unwrap_or_default(), gzipped.finish().unwrap());
        println!("{:<44} {:>10} {:>10}", name.display(), bytes.len(), gzipped.len());
    }
    println!();
}

/// The release binaries in the folder of `binary`, or only `binary` if there are none.
/// `mesoform bundle` creates one release binary for each architecture.
fn releases(binary: &Path) -> Vec<PathBuf> {
    let files = binary.parent().and_then(|folder| folder.read_dir().ok()).into_iter().flatten();
    let mut found: Vec<PathBuf> = files.flatten().map(|file| file.path()).collect();
    found.retain(|path| path.to_string_lossy().ends_with("-linux-musl"));
    if found.is_empty() {
        found.push(binary.to_owned());
    }
    found.sort();
    found
}
