use std::error::Error;
use tonic::{ConnectError, Status};

/// Whether the connection failed before the request was sent, so that the server cannot have executed it.
pub fn was_never_sent(status: &Status) -> bool {
    is_caused_by::<ConnectError>(status)
}

/// Whether an error of this type is among the causes of `status`.
pub fn is_caused_by<E: Error + 'static>(status: &Status) -> bool {
    mesoform_errors::chain(status).any(|error| error.is::<E>())
}
