//! Replaces `getrandom` with a seeded generator. `std` seeds its hash maps with `getrandom`, and tokio uses such a
//! seed to choose the branches of `select!`.

use mesoform_checks::SeededRng;
use std::cell::RefCell;

thread_local! {
    static RNG: RefCell<Option<SeededRng>> = const { RefCell::new(None) };
}

/// From now on `getrandom` returns numbers of `rng` in this thread.
pub fn use_rng(rng: SeededRng) {
    RNG.set(Some(rng));
}

/// Replaces libc's function in the test binary.
///
/// # Safety
/// `buffer` must have space for `length` bytes.
#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut u8, length: usize, flags: u32) -> isize {
    let seeded_result = RNG.try_with(|rng| match rng.try_borrow_mut() {
        Ok(mut rng) => rng.as_mut().map(|rng| {
            for offset in 0..length {
                // SAFETY: `buffer` has space for `length` bytes.
                unsafe { buffer.add(offset).write(rng.number() as u8) };
            }
            length as isize
        }),
        Err(_) => None,
    });
    match seeded_result {
        Ok(Some(byte_count)) => byte_count,
        // SAFETY: the system call has the same requirement.
        _ => unsafe {
            nix::libc::syscall(nix::libc::SYS_getrandom, buffer, length, flags) as isize
        },
    }
}
