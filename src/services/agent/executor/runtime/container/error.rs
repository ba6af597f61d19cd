use crate::engine::EngineError;
use crate::executor::FailureReason;

/// Why a container was not started.
pub struct StartError {
    pub message: String,
    pub reason: Option<FailureReason>,
}

impl From<String> for StartError {
    fn from(message: String) -> Self {
        Self { message, reason: None }
    }
}

impl From<EngineError> for StartError {
    fn from(error: EngineError) -> Self {
        error.to_string().into()
    }
}
