use futures::future::LocalBoxFuture;

/// Asks the operator whether a change may be made. A command takes it as a trait object, since a
/// generic command would be compiled by its caller.
pub trait Confirm<T> {
    fn ask<'a>(&'a self, change: &'a T) -> LocalBoxFuture<'a, bool>;
}

impl<T, F: AsyncFn(&T) -> bool> Confirm<T> for F {
    fn ask<'a>(&'a self, change: &'a T) -> LocalBoxFuture<'a, bool> {
        Box::pin(self(change))
    }
}
