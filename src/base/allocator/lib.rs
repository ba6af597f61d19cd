//! Makes mimalloc the allocator of the program that links this crate. musl's allocator has one lock for all threads,
//! and takes tens of times as long when several threads use it.
//!
//! The functions that every allocation calls are compiled in the crate that has `#[global_allocator]`. The profile
//! `release` optimises this small crate, but not the main crate, which would take much longer to build.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
