use mesoform_identity::Peer;
use std::sync::Arc;
use tonic::{Request, Status};

/// The identity from the client's certificate. Each request has it as an extension.
#[derive(Clone)]
pub struct Caller(pub Arc<Peer>);

/// The identity of the client that sent a request.
///
/// # Errors
/// The request did not arrive through [`super::GrpcServer`].
pub fn caller<T>(request: &Request<T>) -> Result<Arc<Peer>, Status> {
    let caller = request.extensions().get::<Caller>();
    caller.map(|caller| caller.0.clone()).ok_or_else(|| Status::unauthenticated("no certificate"))
}
