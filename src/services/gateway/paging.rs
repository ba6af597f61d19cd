//! Search, order and pages of long lists.

use crate::error::ApiError;
use axum::extract::Query;
use http::Uri;
use mesoform_api::{MAX_LIMIT, Page};
use mesoform_errors::cause;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::cmp::Ordering;

const DEFAULT_LIMIT: usize = 100;
/// The maximum number of words in a search. Each word is compared with each item.
const MAX_WORDS: usize = 16;

/// A value of the parameter `sort`, and its ascending order.
pub type Order<T> = (&'static str, fn(&T, &T) -> Ordering);

/// The parameters that all lists have.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ListQuery {
    offset: usize,
    limit: Option<usize>,
    /// Words that an item must all contain, in any case.
    q: String,
    /// The name of an order. A `-` before it reverses the order.
    sort: String,
}

impl ListQuery {
    /// # Errors
    /// A parameter is invalid.
    pub fn of(uri: &Uri) -> Result<Self, ApiError> {
        let query: Self = parse_query(uri)?;
        if query.limit.is_some_and(|limit| limit > MAX_LIMIT) {
            let message =
                format!("`limit` may be at most {MAX_LIMIT}; read further items with `offset`");
            return Err(ApiError::bad_request(message));
        }
        if query.q.split_whitespace().count() > MAX_WORDS {
            return Err(ApiError::bad_request(format!("`q` may have at most {MAX_WORDS} words")));
        }
        Ok(Self { q: query.q.to_lowercase(), ..query })
    }

    /// Whether each word of the search occurs in one of an item's `fields`, which is only called for a search.
    pub fn matches<F>(&self, fields: impl FnOnce() -> F) -> bool
    where
        F: IntoIterator<Item: AsRef<str>>,
    {
        if self.q.is_empty() {
            return true;
        }
        let fields: Vec<String> =
            fields().into_iter().map(|field| field.as_ref().to_lowercase()).collect();
        self.q.split_whitespace().all(|word| fields.iter().any(|field| field.contains(word)))
    }

    /// Sorts `items`, and renders those on the requested page. The first of `orders` is the default. Equal items keep
    /// their order, so that pages do not overlap.
    /// # Errors
    /// `sort` names none of `orders`.
    pub fn page<T, R>(
        &self,
        mut items: Vec<T>,
        orders: &[Order<T>],
        render: impl Fn(&T) -> R,
    ) -> Result<Page<R>, ApiError> {
        let name = self.sort.strip_prefix('-').unwrap_or(&self.sort);
        let Some((_, compare)) = orders.iter().find(|(known, _)| name.is_empty() || *known == name)
        else {
            let known: Vec<&str> = orders.iter().map(|(known, _)| *known).collect();
            let message = format!("cannot sort by {name:?}; use one of: {}", known.join(", "));
            return Err(ApiError::bad_request(message));
        };
        match self.sort.starts_with('-') {
            true => items.sort_by(|one, other| compare(other, one)),
            false => items.sort_by(compare),
        }
        let page = items.iter().skip(self.offset).take(self.limit.unwrap_or(DEFAULT_LIMIT));
        Ok(Page { total: items.len(), offset: self.offset, items: page.map(render).collect() })
    }
}

/// Parses the query of `uri`. Parameters without a value count as missing, since forms send them.
/// # Errors
/// A parameter is invalid.
pub fn parse_query<T: DeserializeOwned>(uri: &Uri) -> Result<T, ApiError> {
    let invalid = |cause: String| ApiError::bad_request(format!("the query is not valid: {cause}"));
    let has_value = |pair: &&str| pair.split_once('=').is_some_and(|(_, value)| !value.is_empty());
    let pairs: Vec<&str> = uri.query().unwrap_or_default().split('&').filter(has_value).collect();
    let uri =
        Uri::try_from(format!("/?{}", pairs.join("&"))).map_err(|error| invalid(cause(&error)))?;
    let Query(query) = Query::try_from_uri(&uri).map_err(|error| {
        invalid(error.body_text().replace("Failed to deserialize query string: ", ""))
    })?;
    Ok(query)
}

/// Compares names with the numbers in them by value, so that `h2` is before `h10`.
pub fn compare_names(one: &str, other: &str) -> Ordering {
    fn parts(name: &str) -> impl Iterator<Item = (usize, &[u8])> {
        let parts = name.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit());
        parts.map(|part| {
            (if part.iter().all(u8::is_ascii_digit) { part.len() } else { usize::MAX }, part)
        })
    }
    parts(one).cmp(parts(other))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(query: &str) -> Result<(usize, String), String> {
        let read = || {
            let query = ListQuery::of(&format!("/list?{query}").parse().unwrap())?;
            let mut names = vec!["h10", "Web", "h2", "h1", "db-web"];
            names.retain(|name| query.matches(|| [name]));
            let orders: [Order<&str>; 2] =
                [("name", |a, b| compare_names(a, b)), ("length", |a, b| a.len().cmp(&b.len()))];
            query.page(names, &orders, |name| *name)
        };
        read().map(|page| (page.total, page.items.join(" "))).map_err(|error| error.message)
    }

    #[test]
    fn lists_are_searched_sorted_and_paged() {
        for (query, total, items) in [
            ("", 5, "Web db-web h1 h2 h10"),
            ("q=&sort=&offset=&limit=", 5, "Web db-web h1 h2 h10"),
            ("sort=-name&offset=1&limit=2", 5, "h2 h1"),
            ("sort=length", 5, "h2 h1 h10 Web db-web"),
            ("q=WEB", 2, "Web db-web"),
            ("q=web+db", 1, "db-web"),
            ("offset=18446744073709551615", 5, ""),
            ("limit=0", 5, ""),
        ] {
            assert_eq!(page(query), Ok((total, items.to_owned())), "{query}");
        }
    }

    #[test]
    fn invalid_parameters_are_named() {
        for (query, message) in [
            ("sort=size", r#"cannot sort by "size"; use one of: name, length"#),
            ("limit=1001", "`limit` may be at most 1000; read further items with `offset`"),
            ("offset=-1", "the query is not valid: offset: invalid digit found in string"),
        ] {
            assert_eq!(page(query), Err(message.to_owned()));
        }
    }
}
