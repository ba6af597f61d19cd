//! The overlay network between the containers of all hosts.
