//! What the comparison with Ansible does not cover: limits, messages, files and the legacy dialect.

use crate::{Env, Standalone, render_string};
use mesoform_value::Result;
use serde_json::{Value as Json, json};
use std::rc::Rc;

/// The stored value of a string of a playbook.
pub fn render(text: &str, vars: &Json, is_legacy: bool) -> Result<Json> {
    let vars = vars.as_object().cloned().unwrap_or_default().into();
    let env: Env = Rc::new(Standalone { vars, has_templates: true, is_legacy });
    render_string(&env, text)?.to_stored()
}

#[test]
fn spellings_that_minijinja_lacks_are_read() {
    for (text, expected) in [
        (r"\users {{ 'C:\users\x' }}", json!(r"\users C:\users\x")),
        ("{{ 10000000000000000000000000000000000000000001 % 10 }}", json!(1)),
        ("{{ +1 + +true }}", json!(2)),
        ("{{\u{a0}5 |\u{a0}int }}\u{a0}{{ 'a\u{a0}b' }}", json!("5\u{a0}a\u{a0}b")),
        ("{% for a in 1, 2, 3 if a > 1: %}{{ a }}{% endfor %}", json!("23")),
        ("{% if false: %}a{% else: %}{{ 1, 'é' }}{% endif %}", json!([1, "é"])),
        (r"{% set a = '\/\a\101' '\x41' %}{{ a }}", json!("\\/\u{7}AA")),
    ] {
        assert_eq!(render(text, &json!({}), false).unwrap(), expected, "{text}");
    }
}
