//! Random numbers of templates. A host and the operator's machine evaluate the same templates and must get the same
//! numbers, so the numbers are derived from a seed.

use std::sync::{Mutex, PoisonError};

/// The alphabet for the salts of password hashes.
pub const LETTERS: &str = "abcdefghijklmnopqrstuvwxyz";

/// The random numbers of one task. Without a seed, they differ each time.
#[derive(Debug, Default)]
pub struct Random {
    seed: String,
    /// Identifies the current loop item or attempt, and counts the numbers generated for it.
    used: Mutex<(String, u64)>,
}

impl Random {
    pub fn new(seed: String) -> Self {
        Self { seed, used: Mutex::default() }
    }

    /// A generator for the same sequences, which leaves the state of this one as it is.
    #[must_use]
    pub fn with_same_seed(&self) -> Self {
        Self::new(self.seed.clone())
    }

    /// Restarts the sequence for a loop item or attempt, which may be evaluated several times.
    pub fn restart(&self, item_or_attempt: String) {
        *self.used.lock().unwrap_or_else(PoisonError::into_inner) = (item_or_attempt, 0);
    }

    /// A number from 0 to `limit - 1`.
    pub fn below(&self, limit: u64) -> u64 {
        let limit = limit.max(1);
        if self.seed.is_empty() {
            return rand::random_range(0..limit);
        }
        let mut used = self.used.lock().unwrap_or_else(PoisonError::into_inner);
        used.1 += 1;
        let text = format!("{} {} {}", self.seed, used.0, used.1);
        seeded(&text, limit)
    }

    pub fn text(&self, letters: &str, length: usize) -> String {
        let letters: Vec<char> = letters.chars().collect();
        (0..length).filter_map(|_| self.one_of(&letters)).collect()
    }

    /// An item of a list. `None` if it is empty.
    pub fn one_of<'a, T>(&self, items: &'a [T]) -> Option<&'a T> {
        items.get(self.below(items.len() as u64) as usize)
    }
}

/// A new salt for [`mesoform_modules::password_hash`].
pub fn random_salt(kind: &str) -> String {
    Random::default().text(LETTERS, mesoform_modules::salt_length(kind))
}

/// A number from 0 to `limit - 1` that depends only on the seed.
fn seeded(seed: &str, limit: u64) -> u64 {
    let hash = mesoform_modules::digest("sha256", seed.as_bytes()).unwrap_or_default();
    let number = hash.get(..16).and_then(|digits| u64::from_str_radix(digits, 16).ok());
    number.unwrap_or(0) % limit
}

#[cfg(test)]
mod tests {
    use super::Random;

    #[test]
    fn numbers_repeat_with_their_seed() {
        let numbers = |seed: &str, part: &str| {
            let random = Random::new(seed.to_owned());
            random.restart(part.to_owned());
            (0..5).map(|_| random.below(1_000_000)).collect::<Vec<_>>()
        };
        assert_eq!(numbers("a", "1"), numbers("a", "1"));
        assert_ne!(numbers("a", "1"), numbers("a", "2"));
        assert_ne!(numbers("a", "1"), numbers("b", "1"));
        assert_ne!(numbers("", "1"), numbers("", "1"));
        assert_eq!(Random::default().below(0), 0);
    }
}
