use thiserror::Error;

/// Resources in a message that are invalid or unsupported.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ResourceError {
    #[error("resource '{name}' has no value that matches its type")]
    Value { name: String },
    #[error("resource '{name}' is {value}; the amount must be from 0 to 10^12")]
    Amount { name: String, value: String },
    #[error("resource '{name}' has the range {begin}-{end}, which ends before it begins")]
    Range { name: String, begin: u64, end: u64 },
    #[error("resource '{name}' is {what}; such resources are never offered")]
    Unsupported { name: String, what: &'static str },
    #[error("resource '{name}' has an invalid reservation: {cause}")]
    Reservation { name: String, cause: String },
    #[error("persistent volume '{id}' is invalid: {cause}")]
    Volume { id: String, cause: &'static str },
}

/// Why an operation is invalid, whatever the offer contains.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum OperationError {
    #[error("Operation {0} is not supported")]
    Unsupported(String),
    #[error("Expecting '{0}' to be present")]
    Missing(&'static str),
    #[error("Invalid resources: {0}")]
    Resources(#[from] ResourceError),
    #[error("The operation has no resources")]
    Empty,
    #[error("Resources {0} are not dynamically reserved")]
    NotDynamicallyReserved(String),
    #[error(
        "The reservation of the persistent volume '{0}' cannot be changed; destroy the volume first"
    )]
    ReservationOfVolume(String),
    #[error("Resources {0} are not a persistent volume")]
    NotVolume(String),
    #[error("The addition must be disk with the reservations of the volume, and more than 0")]
    Addition,
    #[error("The amount to subtract must be more than 0, and less than the size of the volume")]
    Subtraction,
}
