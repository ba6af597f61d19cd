use serde::{Deserialize, Serialize};
use similar::TextDiff;

/// Longer diffs are truncated.
const MAX_LINES: usize = 400;

/// The old and the new content of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diff {
    pub old: String,
    pub new: String,
}

impl Diff {
    /// A unified diff with three lines of context and `name` in its header, truncated to [`MAX_LINES`]
    /// lines.
    pub fn unified(&self, name: &str) -> String {
        truncate_lines(
            self.unified_with_header(&format!("{name} (before)"), &format!("{name} (after)")),
        )
    }

    /// The whole unified diff, with these names of the two sides.
    pub fn unified_with_header(&self, old: &str, new: &str) -> String {
        TextDiff::from_lines(&self.old, &self.new).unified_diff().header(old, new).to_string()
    }
}

fn truncate_lines(text: String) -> String {
    let total = text.lines().count();
    if total <= MAX_LINES {
        return text;
    }
    let mut shown: String = text.split_inclusive('\n').take(MAX_LINES).collect();
    shown.push_str(&format!("… {} more lines\n", total - MAX_LINES));
    shown
}
