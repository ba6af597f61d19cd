//! Python's random numbers (MT19937). As in Ansible, `60 | random(seed=inventory_hostname)` is the same number each time,
//! so hosts that Ansible has set up keep their values. The unexplained numbers are the constants of MT19937.

use super::arguments::{bytes_of, require_utf8};
use mesoform_modules::digest;
use mesoform_value::{Error, Result, Value};

/// The parameters `n` and `m` of MT19937, in words.
const SIZE: usize = 624;
const MIDDLE: usize = 397;

pub struct PythonRandom {
    state: Vec<u32>,
    at: usize,
}

impl PythonRandom {
    /// `random.Random(seed)`
    pub fn new(seed: &Value) -> Result<Self> {
        let mut state = vec![19_650_218u32];
        for at in 1..SIZE as u32 {
            let last = state.last().copied().unwrap_or_default();
            state.push((last ^ (last >> 30)).wrapping_mul(1_812_433_253).wrapping_add(at));
        }
        let mut random = Self { state, at: SIZE };
        let key = key(seed)?;
        let (mut at, mut used) = (1, 0);
        for _ in 0..SIZE.max(key.len()) {
            let more = key[used].wrapping_add(used as u32);
            at = random.mix(at, 1_664_525, more);
            used = (used + 1) % key.len();
        }
        for _ in 1..SIZE {
            at = random.mix(at, 1_566_083_941, (at as u32).wrapping_neg());
        }
        random.state[0] = 0x8000_0000;
        Ok(random)
    }

    /// One step of MT19937's `init_by_array`: updates the word at `at`, and returns the position of
    /// the next one.
    fn mix(&mut self, at: usize, factor: u32, more: u32) -> usize {
        let last = self.state[at - 1];
        let mixed = self.state[at] ^ (last ^ (last >> 30)).wrapping_mul(factor);
        self.state[at] = mixed.wrapping_add(more);
        if at + 1 < SIZE {
            return at + 1;
        }
        self.state[0] = self.state[at];
        1
    }

    /// The next random word.
    fn word(&mut self) -> u32 {
        if self.at == SIZE {
            for at in 0..SIZE {
                let next = self.state[(at + 1) % SIZE];
                let word = (self.state[at] & 0x8000_0000) | (next & 0x7fff_ffff);
                let odd = if word % 2 == 1 { 0x9908_b0df } else { 0 };
                self.state[at] = self.state[(at + MIDDLE) % SIZE] ^ (word >> 1) ^ odd;
            }
            self.at = 0;
        }
        let mut word = self.state[self.at];
        self.at += 1;
        word ^= word >> 11;
        word ^= (word << 7) & 0x9d2c_5680;
        word ^= (word << 15) & 0xefc6_0000;
        word ^ (word >> 18)
    }

    /// A number from 0 to `limit - 1`.
    pub fn below(&mut self, limit: u64) -> u64 {
        let limit = limit.max(1);
        let bits = u64::BITS - limit.leading_zeros();
        loop {
            let number = match bits {
                ..=32 => u64::from(self.word() >> (32 - bits)),
                _ => u64::from(self.word()) | (u64::from(self.word() >> (64 - bits)) << 32),
            };
            if number < limit {
                return number;
            }
        }
    }
}

/// Converts a seed to 32-bit words, least significant first. As in Python, a string is followed by its SHA-512 hash.
fn key(seed: &Value) -> Result<Vec<u32>> {
    let bytes = match (seed.as_int(), seed) {
        (Some(number), _) => number.magnitude().to_bytes_be(),
        (_, Value::Str(_) | Value::Markup(_) | Value::Bytes(_)) => {
            require_utf8(seed.as_str().unwrap_or_default())?;
            let text = bytes_of(seed)?;
            let hash = digest("sha512", &text).unwrap_or_default();
            let byte = |at: usize| u8::from_str_radix(hash.get(at..at + 2)?, 16).ok();
            let hash = (0..hash.len()).step_by(2).filter_map(byte);
            text.iter().copied().chain(hash).collect()
        }
        (_, Value::Float(_)) => {
            return Err(Error::unsupported("a float is not supported as a seed"));
        }
        _ => return Err(seed.wrong_type("a string or an integer as the seed")),
    };
    let word = |bytes: &[u8]| bytes.iter().fold(0, |word, byte| (word << 8) | u32::from(*byte));
    let mut words: Vec<u32> = bytes.rchunks(4).map(word).collect();
    while words.len() > 1 && words.last() == Some(&0) {
        words.pop();
    }
    Ok(words)
}
