//! An earlier version of mesoform may have stored an app that breaks a rule of this one. Such an app
//! can be changed, as long as the change adds no violation.

use crate::model::{AppDefinition, AppId, Pod, Problems};
use mesoform_sharedmap::SharedMap;
use std::sync::Arc;

/// The current definitions.
pub type StoredApps = SharedMap<AppId, Arc<AppDefinition>>;

impl AppDefinition {
    /// The rules that this app or pod breaks.
    pub fn violations(&self) -> Problems {
        if self.is_app() { super::definition(self) } else { Pod::check_common(self) }
    }

    /// Like [`Self::violations`], but those that the stored definition has, too, are warnings.
    pub fn new_violations(&self, stored: &StoredApps) -> Problems {
        let mut found = self.violations();
        let Some(stored) = stored.get(&self.id).filter(|_| !found.is_empty()) else { return found };
        let known = stored.violations();
        let mut problems = Problems::default().with_warnings(found.take_warnings());
        for (path, message) in found.errors() {
            if known.errors().any(|(at, old)| at == path && is_no_worse(message, old)) {
                problems.warn(
                    path,
                    &format!(
                        "{message}; accepted only because {} is already stored like this",
                        self.id
                    ),
                );
            } else {
                problems.add(path, message);
            }
        }
        problems
    }
}

/// Whether two messages differ at most in smaller numbers, such as `got 2` and `got 3`.
fn is_no_worse(new: &str, old: &str) -> bool {
    let number = |word: &str| word.trim_end_matches(',').parse::<u64>().ok();
    let (new, old) = (new.split(' '), old.split(' '));
    new.clone().count() == old.clone().count()
        && new.zip(old).all(|(a, b)| a == b || number(a).zip(number(b)).is_some_and(|(a, b)| a < b))
}
