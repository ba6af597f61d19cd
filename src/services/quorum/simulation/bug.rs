use bytes::{BufMut, Bytes, BytesMut};
use http_body_util::{BodyExt, Full};
use mesoform_etcd::pb::RangeRequest;
use prost::Message;
use tonic::body::Body;
use tonic::codegen::http;

/// A bug that the simulation injects, to test that the checks detect it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SimulatedBug {
    #[default]
    Nothing,
    /// Disks report a flush without performing it.
    IgnoredFlushes,
    /// Voters answer linearizable reads from their own state machine, without asking the leader.
    StaleReads,
    /// Leaders raise the cluster's level (version of the data format, see [`crate::levels`])
    /// although not all members support the new level.
    UnconfirmedLevel,
}

impl SimulatedBug {
    pub fn from_name(name: &str) -> Option<Self> {
        match name {
            "flushes" => Some(Self::IgnoredFlushes),
            "reads" => Some(Self::StaleReads),
            "levels" => Some(Self::UnconfirmedLevel),
            _ => None,
        }
    }

    /// Makes a client's read serializable if this is [`Self::StaleReads`].
    pub async fn change_request(self, request: http::Request<Body>) -> http::Request<Body> {
        if self != Self::StaleReads || !request.uri().path().ends_with("/Range") {
            return request;
        }
        let (parts, body) = request.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        http::Request::from_parts(parts, Body::new(Full::new(make_serializable(body))))
    }
}

/// Sets `serializable` in a framed gRPC message: a compression flag, a 4-byte length, and the request.
fn make_serializable(message: Bytes) -> Bytes {
    let mut request = RangeRequest::decode(message.slice(5..)).unwrap();
    request.serializable = true;
    let mut changed = BytesMut::new();
    changed.put_u8(0);
    changed.put_u32(u32::try_from(request.encoded_len()).unwrap());
    request.encode(&mut changed).unwrap();
    changed.freeze()
}
