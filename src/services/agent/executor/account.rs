use nix::unistd::{Gid, Uid, User, getgrouplist};
use std::ffi::CString;

/// The user that a task runs as.
#[derive(Debug, Clone)]
pub struct Account {
    pub uid: Uid,
    pub gid: Gid,
    /// All groups of the user, including `gid`.
    pub groups: Vec<Gid>,
}

impl Account {
    /// Finds the account `name`; `None` if this process already runs as that user. The error is a
    /// message for users.
    pub fn find(name: &str) -> Result<Option<Self>, String> {
        let user = User::from_name(name)
            .map_err(|e| format!("the user '{name}' cannot be looked up: {e}"))?
            .ok_or_else(|| format!("there is no user '{name}' on this host"))?;
        if user.uid == nix::unistd::geteuid() {
            return Ok(None);
        }
        if !nix::unistd::geteuid().is_root() {
            return Err(format!(
                "cannot run as '{name}': the agent runs without root; leave the user out, or run \
                 the agent as root"
            ));
        }
        let c_name = CString::new(name).map_err(|e| format!("the user '{name}': {e}"))?;
        let groups = getgrouplist(&c_name, user.gid)
            .map_err(|e| format!("the groups of '{name}' cannot be looked up: {e}"))?;
        Ok(Some(Self { uid: user.uid, gid: user.gid, groups }))
    }
}
