use mesoform_checks::issue;
use mesoform_identity::{Authority, Identity, Role};
use tempfile::TempDir;

/// The certificates of a test cluster, in a temporary folder.
pub struct Pki {
    authority: Authority,
    dir: TempDir,
}

impl Pki {
    pub fn new() -> Self {
        Self { authority: Authority::create("test").unwrap(), dir: TempDir::new().unwrap() }
    }

    pub fn identity(&self, role: Role, host: &str) -> Identity {
        let dir = self.dir.path().join(format!("{role}-{host}"));
        Identity::load(&issue(&self.authority, &dir, role, host)).unwrap()
    }
}
