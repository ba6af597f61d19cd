//! Health checks of tasks: [`Tracker`] decides when to probe and what failures mean, without IO,
//! and [`Probe`] runs checks over the network.
//!
//! The caller waits until [`Tracker::next_probe`], runs the probe, and passes the result to
//! [`Tracker::record`]. In between, it runs the probes that [`Tracker::next_recheck`] asks for.

mod http;
mod probe;
mod redirect;
mod tls;
mod tracker;

pub use http::Page;
pub use probe::{Probe, read_page};
pub use tracker::{Change, Timing, Tracker};
