//! Compares steps for users with the [`ExpectedState`], and updates it.

use super::{Difference, ExpectedState};
use crate::{ChangeKind, ResourceKind};

impl ExpectedState<'_> {
    pub(super) fn apply_user(&mut self, name: &str) -> Vec<Difference> {
        if !self.host.users.insert(name.to_owned()) {
            return Vec::new();
        }
        vec![Difference::new(ChangeKind::Create, ResourceKind::User, name)]
    }

    pub(super) fn apply_user_absent(&mut self, name: &str) -> Vec<Difference> {
        if !self.host.users.remove(name) {
            return Vec::new();
        }
        vec![Difference::new(ChangeKind::Remove, ResourceKind::User, name)]
    }
}
