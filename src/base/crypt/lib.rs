//! The password hashes of `crypt(3)` and `htpasswd`. No IO.

mod algorithms;
mod hash;

pub use algorithms::{DIGITS, IMPLICIT_ROUNDS, bcrypt, md5_crypt, sha256_crypt, sha512_crypt};
pub use hash::Hash;
