use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

/// Bytes of standard error that are kept.
const MAX_BYTES: usize = 64 * 1024;

/// The last part of a command's standard error.
#[derive(Debug, Clone, Default)]
pub(crate) struct StderrTail(Arc<Mutex<VecDeque<u8>>>);

impl StderrTail {
    pub fn push(&self, data: &[u8]) {
        let data = &data[data.len().saturating_sub(MAX_BYTES)..];
        let mut kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let surplus = (kept.len() + data.len()).saturating_sub(MAX_BYTES);
        kept.drain(..surplus);
        kept.extend(data);
    }

    pub fn text(&self) -> String {
        let kept = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let bytes: Vec<u8> = kept.iter().copied().collect();
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_end_is_kept() {
        let tail = StderrTail::default();
        for _ in 0..3 {
            tail.push(&[b'a'; MAX_BYTES / 2]);
        }
        tail.push(b"the end");
        let text = tail.text();
        assert_eq!(text.len(), MAX_BYTES);
        assert!(text.ends_with("athe end"));
        tail.push(&[b'b'; MAX_BYTES * 2]);
        assert_eq!(tail.text().len(), MAX_BYTES);
    }
}
