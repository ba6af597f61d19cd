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
        if let Some(gzipped) = self.0.borrow().get(content) {
            return Ok(Rc::clone(gzipped));
        }
        let gzipped: Rc<str> = compress(content)?.into_string().into();
        let mut cache = self.0.borrow_mut();
        if cache.len() >= MAX_ENTRIES {
            cache.clear();
        }
        cache.insert(content.into(), Rc::clone(&gzipped));
        Ok(gzipped)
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
                let gzipped = compressor.compress(&content).unwrap();
                assert_eq!(&*gzipped, compress(&content).unwrap().as_str(), "{round}");
            }
        }
        assert!(compressor.0.borrow().len() <= MAX_ENTRIES);
    }
}
