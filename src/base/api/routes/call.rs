//! Typed requests of clients.

use super::RouteId;
use http::Method;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde_json::Value;
use std::fmt::Display;
use std::marker::PhantomData;

/// Few characters are escaped, so that requests are readable in the audit log.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
const RESERVED_IN_PATH: &AsciiSet = &RESERVED.remove(b'/');

/// A method with a path. The table in [`crate::routes`] implements it.
pub trait Route: Sized {
    const ID: RouteId;
    /// With `{name}` for a segment, and `{*name}` for several.
    const PATH: &str;
    type Request;
    type Response;

    /// A request for a path without arguments.
    fn call(self) -> Call<Self> {
        self.at(&[])
    }

    /// A request with an argument for each name in the path.
    fn at(self, arguments: &[&str]) -> Call<Self> {
        let mut arguments = arguments.iter().copied();
        let mut next = || arguments.next().unwrap_or_default();
        let segments = Self::PATH.split('/').map(|segment| match segment.as_bytes() {
            [b'{', b'*', ..] => encode(next().trim_matches('/'), RESERVED_IN_PATH),
            [b'{', ..] => encode(next(), RESERVED),
            _ => segment.to_owned(),
        });
        let target = segments.collect::<Vec<_>>().join("/");
        Call { method: Self::ID.info().method.clone(), target, body: None, route: PhantomData }
    }
}

/// A request whose answer is the response of `R`.
#[derive(Debug)]
pub struct Call<R> {
    pub method: Method,
    /// The path and the query.
    pub target: String,
    pub body: Option<Value>,
    route: PhantomData<R>,
}

impl<R: Route> Call<R> {
    /// Adds a parameter to the query.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Display) -> Self {
        let separator = if self.target.contains('?') { '&' } else { '?' };
        self.target +=
            &format!("{separator}{name}={}", encode(&value.to_string(), RESERVED_IN_PATH));
        self
    }

    /// Adds the parameter once for each value, for example of an `Option`.
    #[must_use]
    pub fn with_each(self, name: &str, values: impl IntoIterator<Item: Display>) -> Self {
        values.into_iter().fold(self, |call, value| call.with(name, value))
    }

    #[must_use]
    pub fn body(self, body: &R::Request) -> Self
    where
        R::Request: Serialize,
    {
        Self { body: serde_json::to_value(body).ok(), ..self }
    }
}

fn encode(text: &str, reserved: &'static AsciiSet) -> String {
    utf8_percent_encode(text, reserved).to_string()
}
