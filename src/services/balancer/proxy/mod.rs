//! Serves the connections of clients.
//!
//! `connection` speaks TLS and HTTP, and enforces a connection's time-outs. `proxy_protocol` reads
//! what a proxy sends before them, and `client_stream` does what hyper cannot. `handler` routes each
//! request, checks its `login`, and may answer with a `redirect`. `forward` sends it to an instance
//! after `headers` and `rewrite` have changed it, over an `upstream` connection that is new, `idle`
//! or `private`. `attempts` decides which instance is tried next. `tunnel` copies the bytes of
//! WebSockets and TCP ports. `hold` makes requests wait for an app that starts from zero instances.

mod attempts;
mod client;
mod client_stream;
mod connection;
mod forward;
mod handler;
mod headers;
mod hold;
mod idle;
mod instance_stream;
mod login;
mod private;
mod proxy_protocol;
mod redirect;
mod refusal;
mod request_body;
mod request_line;
mod response_body;
mod rewrite;
mod sticky;
mod tls;
mod tunnel;
mod upstream;

pub(crate) use client::{Client, PortKind};
pub(crate) use connection::{HttpProtocols, serve};
pub(crate) use idle::close_idle_connections;
