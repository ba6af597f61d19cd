//! The routes that masters and schedulers serve alike, so that a client needs to reach only one of them.
