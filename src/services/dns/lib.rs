//! The DNS server of each host.
