use uuid::Uuid;

/// The random number generator Xoroshiro128++. It is fast, and repeatable in tests.
#[derive(Debug)]
pub struct Random {
    a: u64,
    b: u64,
}

impl Random {
    /// `seed` must be random if ids must be unique.
    pub fn new(seed: u128) -> Self {
        // The state must not be 0.
        Self { a: seed as u64, b: (seed >> 64) as u64 | 1 }
    }

    fn next(&mut self) -> u64 {
        let (a, b) = (self.a, self.b);
        let result = a.wrapping_add(b).rotate_left(17).wrapping_add(a);
        let b = b ^ a;
        self.a = a.rotate_left(49) ^ b ^ (b << 21);
        self.b = b.rotate_left(28);
        result
    }

    /// A number below `bound`, or 0 if `bound` is 0.
    pub fn below(&mut self, bound: usize) -> usize {
        (self.next() % (bound.max(1) as u64)) as usize
    }

    /// A random (version 4) UUID.
    pub fn uuid(&mut self) -> Uuid {
        let bits = u128::from(self.next()) << 64 | u128::from(self.next());
        uuid::Builder::from_random_bytes(bits.to_be_bytes()).into_uuid()
    }
}
