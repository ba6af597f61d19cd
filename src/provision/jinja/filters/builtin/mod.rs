//! The filters and tests of Jinja2 3.1, with Ansible's replacements for some of them. In the legacy dialect, they behave
//! as in Jinja2 2.8.

mod layout;
mod links;
mod lists;
mod numbers;
mod ordering;
mod predicates;
mod selection;
#[cfg(test)]
mod tests;
mod texts;
mod web;
mod wrapping;

use crate::filters::{Filter, Table, Test};

pub const FILTERS: &[Table<Filter>] = &[
    layout::FILTERS,
    lists::FILTERS,
    numbers::FILTERS,
    ordering::FILTERS,
    selection::FILTERS,
    texts::FILTERS,
    web::FILTERS,
];
pub const TESTS: &[Table<Test>] = &[predicates::TESTS];
