use mesoform_plan::{DocumentRequest, Event, Outcome};

/// Applies `#cloud-config` documents. The implementation is in a crate that depends on this one, so the
/// command-line program passes it in.
pub trait DocumentExecutor: Send + Sync {
    /// Applies a document, or only reports its changes, and sends progress to `on_event`.
    fn execute(&self, request: &DocumentRequest, on_event: &mut dyn FnMut(Event)) -> Outcome;
}
