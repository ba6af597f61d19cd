//! Writes tables of nftables over netlink, so that hosts need neither `nft` nor `iptables`. Has only the expressions
//! that the overlay network and the agent use. The numbers are from the kernel's `linux/netfilter/nf_tables.h`.

mod connection;
mod encode;
mod flows;
pub mod matches;
pub mod ssh;
mod table;

pub use connection::Connection;
pub use flows::Flow;
pub use table::{Chain, Expression, Hook, Key, Meta, Set, Table};
