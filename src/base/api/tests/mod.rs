//! Compares the references with the definitions. `UPDATE_EXPECT=1` writes them again.

mod labels;
mod openapi;
mod routes;
mod typescript;

pub use openapi::OpenApi;

/// `path` begins at the top of the repository.
fn expect_file(path: &str, content: &str) {
    let path = format!("{}/../../../{path}", env!("CARGO_MANIFEST_DIR"));
    expect_test::expect_file![path].assert_eq(content);
}
