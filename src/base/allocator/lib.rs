//! Makes mimalloc the allocator of the program that links this crate. musl's allocator has one lock for all threads,
//! and takes tens of times as long when several threads use it.

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
