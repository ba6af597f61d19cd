use serde::Serialize;

/// An item of `write_files`. Default values are omitted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WriteFile {
    pub path: String,
    /// `user:group`. `None` for root.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// For example `0600`. `None` for `0644`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub permissions: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encoding: Option<Encoding>,
    /// Write the file after users are created. By default it is written before.
    #[serde(skip_serializing_if = "is_false")]
    pub defer: bool,
    pub content: String,
}

/// Encoding of binary or compressed content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum Encoding {
    #[serde(rename = "gz+b64")]
    GzipBase64,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "required by serde")]
fn is_false(value: &bool) -> bool {
    !value
}
