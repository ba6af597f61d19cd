//! Serves the connections of clients.
//!
//! `connection` speaks TLS and HTTP, and enforces a connection's time-outs. `handler` routes each
//! request, and `forward` sends it to an instance, over a connection from `upstream`. `attempts`
//! decides which instance is tried next. `tunnel` copies the bytes of WebSockets and TCP ports.
//! `hold` makes requests wait for an app that starts from zero instances.

mod attempts;
mod client;
mod connection;
mod forward;
mod handler;
mod headers;
mod hold;
mod refusal;
mod request_body;
mod response_body;
mod sticky;
mod tunnel;
mod upstream;

pub(crate) use client::{Client, PortKind};
pub(crate) use connection::{HttpProtocols, serve};
pub(crate) use upstream::close_idle_connections;
