//! Makes mimalloc the allocator of the program that links this crate. musl's allocator has one lock for all threads,
//! and takes tens of times as long when several threads use it.
//!
//! Each allocation runs code of the crate that declares the allocator. This is a crate of its own so that the profile
//! `release` can optimise that code without optimising the whole command line.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
