//! The table of endpoints, and the feed that brings it to each host.
