use super::Connections;
use super::append_stream::AppendStream;
use crate::wire::{AppendRequest, AppendResponse};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use tonic::{Code, Status};

/// How long a voter whose version does not support streams gets unary calls. Then a stream is tried again,
/// since the voter may have been upgraded.
const UNARY_PERIOD: Duration = Duration::from_secs(10);

/// The append streams to the other voters. The map's key contains the Raft id too, since a voter
/// with a new id refuses appends for its old id, which ends the stream.
#[derive(Default)]
pub struct AppendStreams(Mutex<HashMap<StreamKey, AppendPath>>);

/// Address and Raft id.
type StreamKey = (String, u64);

enum AppendPath {
    Stream(Arc<AppendStream>),
    /// Unary calls until this time.
    UnaryUntil(Instant),
}

impl Connections {
    /// Sends an append to the voter at `address` and waits for the response.
    ///
    /// # Errors
    /// The voter does not answer, or refuses the append.
    pub async fn append(
        &self,
        address: &str,
        request: AppendRequest,
    ) -> Result<AppendResponse, Status> {
        let target = request.envelope.as_ref().map_or(0, |envelope| envelope.target);
        let key = (address.to_owned(), target);
        let Some(stream) = self.stream(&key)? else {
            return Ok(self.client_to(address)?.append(request).await?.into_inner());
        };
        match stream.append(request).await {
            // tonic's response for an unknown method has no message.
            Err(status) if status.code() == Code::Unimplemented && status.message().is_empty() => {
                self.streams.put(key, AppendPath::UnaryUntil(Instant::now() + UNARY_PERIOD));
                Err(Status::unavailable("the voter does not support append streams"))
            }
            response => response,
        }
    }

    fn stream(&self, key: &StreamKey) -> Result<Option<Arc<AppendStream>>, Status> {
        if !self.has_streams() {
            return Ok(None);
        }
        let mut paths = self.streams.0.lock().unwrap_or_else(PoisonError::into_inner);
        match paths.get(key) {
            Some(AppendPath::Stream(stream)) if !stream.has_ended() => {
                return Ok(Some(stream.clone()));
            }
            Some(AppendPath::UnaryUntil(until)) if *until > Instant::now() => return Ok(None),
            _ => {}
        }
        paths.retain(|_, path| !matches!(path, AppendPath::Stream(stream) if stream.has_ended()));
        let stream = Arc::new(AppendStream::open(self.client_to(&key.0)?));
        paths.insert(key.clone(), AppendPath::Stream(stream.clone()));
        Ok(Some(stream))
    }
}

impl AppendStreams {
    fn put(&self, key: StreamKey, path: AppendPath) {
        let mut paths = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        paths.insert(key, path);
    }
}
