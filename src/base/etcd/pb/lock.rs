//! Messages of the package `v3lockpb`.

use super::ResponseHeader;
use bytes::Bytes;

/// Waits for a lock and acquires it.
#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct LockRequest {
    #[prost(bytes = "bytes", tag = "1")]
    pub name: Bytes,
    /// The lock is released when this lease ends. A second request with the same lease gets the same lock.
    #[prost(int64, tag = "2")]
    pub lease: i64,
}

#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct LockResponse {
    #[prost(message, optional, tag = "1")]
    pub header: Option<ResponseHeader>,
    /// The key that exists as long as the lock is held.
    #[prost(bytes = "bytes", tag = "2")]
    pub key: Bytes,
}

#[derive(Clone, PartialEq, Eq, Hash, prost::Message)]
pub struct UnlockRequest {
    /// [`LockResponse::key`].
    #[prost(bytes = "bytes", tag = "1")]
    pub key: Bytes,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, prost::Message)]
pub struct UnlockResponse {
    #[prost(message, optional, tag = "1")]
    pub header: Option<ResponseHeader>,
}
