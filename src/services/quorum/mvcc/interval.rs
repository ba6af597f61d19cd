use bytes::Bytes;

/// The keys between a request's `key` and `range_end`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interval {
    start: Bytes,
    end: UpperBound,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum UpperBound {
    /// The interval contains only its start.
    SingleKey,
    /// Exclusive.
    Before(Bytes),
    Unbounded,
}

impl Interval {
    /// Like in etcd, an empty `range_end` means one key, and `\0` means all keys from `key` on.
    pub fn new(key: &Bytes, range_end: &Bytes) -> Self {
        let end = match range_end.as_ref() {
            [] => UpperBound::SingleKey,
            [0] => UpperBound::Unbounded,
            _ => UpperBound::Before(range_end.clone()),
        };
        Self { start: key.clone(), end }
    }

    pub fn single_key(&self) -> Option<&Bytes> {
        matches!(self.end, UpperBound::SingleKey).then_some(&self.start)
    }

    pub fn start(&self) -> &[u8] {
        &self.start
    }

    /// The exclusive end of the interval. None for a single key, and if the interval is unbounded.
    pub fn end(&self) -> Option<&[u8]> {
        match &self.end {
            UpperBound::Before(end) => Some(end),
            UpperBound::Unbounded | UpperBound::SingleKey => None,
        }
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        match &self.end {
            UpperBound::SingleKey => key == self.start,
            UpperBound::Before(end) => key >= self.start && key < end,
            UpperBound::Unbounded => key >= self.start,
        }
    }

    /// Whether the end is not after the start, so that no key is in between. redb panics on such a range.
    pub fn is_empty(&self) -> bool {
        matches!(&self.end, UpperBound::Before(end) if *end <= self.start)
    }
}
