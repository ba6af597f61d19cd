//! Filters and tests.

use crate::dispatch::{Filter, Table, Test};

pub const FILTERS: &[Table<Filter>] = &[];
pub const TESTS: &[Table<Test>] = &[];
