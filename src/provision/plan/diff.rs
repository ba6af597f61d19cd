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
        let text = TextDiff::from_lines(&self.old, &self.new)
            .unified_diff()
            .context_radius(3)
            .header(&format!("{name} (before)"), &format!("{name} (after)"))
            .to_string();
        truncate_lines(text)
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
