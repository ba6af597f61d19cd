//! What the comparison with Ansible does not cover: the legacy dialect, special methods and limits.

use crate::tests::render;
use crate::{Env, Standalone, TemplateOptions, render_file};
use mesoform_value::{ErrorKind, Result};
use serde_json::{Value as Json, json};

fn value(code: &str, is_legacy: bool) -> Result<Json> {
    render(&format!("{{{{ {code} }}}}"), &json!({"map": {"a": 1}, "lines": "a\n\nb\n"}), is_legacy)
}

#[test]
fn legacy_dialect_has_the_results_of_python_2() {
    for (code, legacy, modern) in [
        ("map.iteritems() | list", json!([["a", 1]]), Some(json!([["a", 1]]))),
        ("map.iteritems is defined", json!(true), Some(json!(false))),
        ("map.has_key('a')", json!(true), Some(json!(true))),
        ("'ä'.encode('utf-8').decode('utf-8').decode('utf-8')", json!("ä"), None),
        ("[missing is string, missing is sequence]", json!([false, false]), None),
        ("('a' if false) | default('b')", json!("b"), None),
        ("[('a' if false) | default(omit)]", json!([]), Some(json!([]))),
        ("['a', 1, none] | sort", json!([null, 1, "a"]), None),
        ("['a', 'A'] | unique", json!(["a", "A"]), Some(json!(["a"]))),
        ("['a', 'B'] | min", json!("B"), Some(json!("a"))),
        ("'a' | indent(1, indentfirst=true)", json!(" a"), None),
    ] {
        assert_eq!(value(code, true).unwrap(), legacy, "{code}");
        assert_eq!(value(code, false).ok(), modern, "{code}");
    }
}

#[test]
fn special_attributes_of_older_versions_exist() {
    for (code, expected) in [
        ("map.__setitem__('b', 2) or map.__delitem__('a') or map", json!({"b": 2})),
        ("map.__class__.__name__", json!("dict")),
        ("{'__class__': 1}.__class__", json!(1)),
        ("[map.__contains__('a'), map.__getitem__('a'), 'ab'.__len__()]", json!([true, 1, 2])),
    ] {
        assert_eq!(value(code, false).unwrap(), expected, "{code}");
    }
}

#[test]
fn wrapped_lines_end_like_those_of_the_template() {
    let env: Env = std::rc::Rc::new(Standalone::default());
    let mut options = TemplateOptions::default();
    options.newline.insert(0, '\r');
    let text = "{{ 'a b' | wordwrap(1) }} {{ 'c d' | wordwrap(1, true, '|') }}";
    assert_eq!(render_file(&env, "t.j2", text, &options).unwrap().as_str(), Some("a\r\nb c|d"));
}

#[test]
fn huge_results_are_refused() {
    for code in [
        "'a' | center(10 ** 12)",
        "'a' | indent(10 ** 12)",
        "'%*d' % (10 ** 12, 1)",
        "'{:099999999999999999999999,}'.format(1)",
        "[1] | batch(10 ** 12, 0)",
        "[1] | slice(10 ** 12)",
        "(1).to_bytes(10 ** 12)",
        "(1).__lshift__(10 ** 12)",
        "map.update(b=map) or map | tojson",
        "map.update(b=map) or [map] | unique",
    ] {
        assert_eq!(value(code, false).unwrap_err().kind, ErrorKind::Abort, "{code}");
    }
}
