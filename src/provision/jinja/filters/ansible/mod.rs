//! The filters and tests that Ansible adds to Jinja2, and the most used ones of collections.

mod arguments;
mod checks;
mod hashes;
mod ip;
mod json;
mod lists;
mod mappings;
mod numbers;
mod paths;
mod patterns;
mod python_random;
mod query;
mod random;
mod sets;
#[cfg(test)]
mod tests;
mod texts;
mod urls;
mod versions;
mod yaml;

use crate::filters::{Filter, Table, Test};

pub const FILTERS: &[Table<Filter>] = &[
    checks::FILTERS,
    hashes::FILTERS,
    ip::FILTERS,
    json::FILTERS,
    lists::FILTERS,
    mappings::FILTERS,
    numbers::FILTERS,
    paths::FILTERS,
    patterns::FILTERS,
    query::FILTERS,
    random::FILTERS,
    sets::FILTERS,
    texts::FILTERS,
    urls::FILTERS,
    versions::FILTERS,
    yaml::FILTERS,
];
pub const TESTS: &[Table<Test>] =
    &[checks::TESTS, paths::TESTS, patterns::TESTS, sets::TESTS, urls::TESTS, versions::TESTS];
