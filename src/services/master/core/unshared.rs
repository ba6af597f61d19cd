use std::ops::{Deref, DerefMut};

/// State that grows with the cluster, and that no view reads. A clone is empty, so that snapshots stay cheap.
#[derive(Debug, Default)]
pub struct Unshared<T>(T);

impl<T: Default> Clone for Unshared<T> {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl<T> Deref for Unshared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> DerefMut for Unshared<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.0
    }
}
