//! Files that macros include. In Jinja2, they see the imports and variables of the macro's template. minijinja gives a
//! macro only the names that its own code mentions.

use super::blocks::{Delimiters, is_word, map_blocks, statement};
use std::borrow::Cow;
use std::cell::RefCell;

/// Mentions all names that the template defines before each of its `include` blocks, in a branch that is never evaluated.
pub fn with_names_for_includes<'t>(text: &'t str, delimiters: Delimiters<'_>) -> Cow<'t, str> {
    if !text.contains("endmacro") || !text.contains("include") {
        return Cow::Borrowed(text);
    }
    let names = RefCell::new(Vec::new());
    // `map_blocks` only visits the blocks here.
    map_blocks(text, delimiters, |block| {
        names.borrow_mut().extend(defined_names(block));
        None
    });
    let (names, [open, close]) = (names.into_inner().join(", "), delimiters.block);
    let mention = format!("set __mesoform_names = false and [{names}] {close}{open} include");
    Cow::Owned(map_blocks(text, delimiters, |block| {
        (statement(block) == "include").then(|| block.replacen("include", &mention, 1))
    }))
}

/// The names that a block such as `set a = 1` or `import 'b' as c` defines.
fn defined_names(block: &str) -> Vec<String> {
    let after = |word: &str| block.split_once(word).map_or("", |(_, rest)| rest);
    let names = match statement(block) {
        "import" => after(" as "),
        "from" => after(" import "),
        "macro" => after("macro").split('(').next().unwrap_or_default(),
        "set" => after("set").split(['=', '|']).next().unwrap_or_default(),
        _ => "",
    };
    let is_name = |word: &&str| !matches!(*word, "" | "as" | "context" | "with" | "without");
    names.split(|c| !is_word(c)).filter(is_name).map(str::to_owned).collect()
}
