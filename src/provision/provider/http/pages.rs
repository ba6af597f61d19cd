//! Lists that an API returns in pages.

use super::client::{Call, Client};
use crate::ProviderError;
use serde_json::Value;
use std::collections::BTreeSet;

/// Protects against services that always announce another page.
const MAX_PAGES: u32 = 1_000;
/// Maximum number of attempts to read a list that changes meanwhile.
const MAX_READS: u32 = 3;

/// The pagination data of a response.
pub(crate) struct PageInfo {
    /// Another page follows.
    pub more: bool,
    /// The number of items on all pages.
    pub total: Option<u64>,
}

impl Client {
    /// Returns the items of all pages. `list` is the field of a response that contains them. If the
    /// total changes between pages, reads the list again, since a deletion can move an item to a
    /// page that was already read.
    pub(crate) async fn pages(
        &self,
        path: &str,
        query: &[(&str, &str)],
        list: &str,
        info: fn(&Value) -> PageInfo,
    ) -> Result<Vec<Value>, ProviderError> {
        for _ in 1..MAX_READS {
            let (items, totals) = self.read_pages(path, query, list, info).await?;
            if totals.len() <= 1 {
                return Ok(items);
            }
        }
        Ok(self.read_pages(path, query, list, info).await?.0)
    }

    /// Reads the pages once. Also returns the distinct totals that the responses reported.
    async fn read_pages(
        &self,
        path: &str,
        query: &[(&str, &str)],
        list: &str,
        info: fn(&Value) -> PageInfo,
    ) -> Result<(Vec<Value>, BTreeSet<u64>), ProviderError> {
        let (mut items, mut totals) = (Vec::new(), BTreeSet::new());
        for page in 1..=MAX_PAGES {
            let page = page.to_string();
            let query = [query, &[("page", page.as_str())]].concat();
            let mut response = self.call(Call::get(path, &query)).await?;
            let PageInfo { more, total } = info(&response);
            totals.extend(total);
            match response.get_mut(list).map(Value::take) {
                Some(Value::Array(page)) if !page.is_empty() && !items.ends_with(&page) => {
                    items.extend(page);
                }
                // Some services return null instead of an empty list. Services without
                // pagination return the same list for each page.
                Some(Value::Array(_) | Value::Null) => break,
                _ => {
                    return Err(
                        self.malformed(&format!("GET {path}"), &format!("it has no {list}"))
                    );
                }
            }
            if !more {
                break;
            }
        }
        Ok((items, totals))
    }
}
