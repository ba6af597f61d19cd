/// Python's `range`. `step` is not 0.
#[derive(Debug, Clone, Copy)]
pub struct Range {
    pub start: i64,
    pub stop: i64,
    pub step: i64,
}

impl Range {
    pub fn len(&self) -> usize {
        let step = i128::from(self.step);
        let distance = i128::from(self.stop) - i128::from(self.start) + step - step.signum();
        distance.checked_div(step).and_then(|count| count.try_into().ok()).unwrap_or(0)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The number at an index below the length.
    pub fn at(&self, index: usize) -> i64 {
        self.start.wrapping_add(self.step.wrapping_mul(index as i64))
    }
}
