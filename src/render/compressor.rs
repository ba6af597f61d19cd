use crate::RenderError;
use mesoform_cloudconfig::compress;
use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

/// Compresses and caches contents, since most files are the same on all hosts.
#[derive(Debug, Default)]
pub struct Compressor(RefCell<HashMap<Rc<str>, Rc<str>>>);

/// Maximum number of cached files; a host has about twenty.
const MAX_ENTRIES: usize = 256;

impl Compressor {
    pub(crate) fn compress(&self, content: &str) -> Result<Rc<str>, RenderError> {
        if let Some(packed) = self.0.borrow().get(content) {
            return Ok(Rc::clone(packed));
        }
        let packed: Rc<str> = compress(content)?.into_string().into();
        let mut cache = self.0.borrow_mut();
        if cache.len() >= MAX_ENTRIES {
            cache.clear();
        }
        cache.insert(content.into(), Rc::clone(&packed));
        Ok(packed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compressor_cache_is_limited() {
        let compressor = Compressor::default();
        for round in 0..2 {
            for number in 0..MAX_ENTRIES + 10 {
                let content = format!("content {number}");
                let packed = compressor.compress(&content).unwrap();
                assert_eq!(&*packed, compress(&content).unwrap().as_str(), "{round}");
            }
        }
        assert!(compressor.0.borrow().len() <= MAX_ENTRIES);
    }
}
