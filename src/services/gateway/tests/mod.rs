//! The gateway's routes, with leaders and agents that are routers behind real HTTP servers on loopback.

mod agents;
mod changes;
mod cluster;
mod health;
mod relays;
