//! The HTTP client of all providers: time limits, retries, rate limits, pages, error messages.

mod cause;
mod client;
mod pages;
mod remedy;
mod retries;

pub(crate) use cause::message;
pub(crate) use client::Call;
pub use client::{Client, Endpoint};
pub(crate) use pages::PageInfo;
pub use remedy::Remedies;
pub use retries::Retries;
