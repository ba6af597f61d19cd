use super::variables;
use crate::Origin;
use crate::diagnostics::Diagnostics;
use serde_json::{Map, Value, json};

fn read(text: &str) -> Result<Value, String> {
    let mut diagnostics = Diagnostics::default();
    let vars = variables(text, &Origin::option("f.yml"), &mut diagnostics);
    diagnostics.into_result().map_err(|errors| errors.to_string())?;
    let map = vars.iter().map(|(name, var)| (name.to_string(), var.value.clone()));
    Ok(Value::Object(map.collect::<Map<_, _>>()))
}

/// As in Python, the last value wins. Overriding a key from a `<<` merge is not reported.
#[test]
fn duplicate_keys_cause_notices() {
    let text = "a: 1\nb: &b {x: 1}\na: 2\nc: {<<: *b, x: 2, y: 3, y: 4}\n";
    let mut diagnostics = Diagnostics::default();
    let vars = variables(text, &Origin::option("f.yml"), &mut diagnostics);
    let names: Vec<&str> = vars.keys().map(|name| &**name).collect();
    assert_eq!(names, ["a", "b", "c"]);
    assert_eq!((&vars["a"].value, &vars["c"].value), (&json!(2), &json!({"x": 2, "y": 4})));
    let notices = diagnostics.into_result().unwrap();
    let notices: Vec<String> = notices.iter().map(ToString::to_string).collect();
    insta::assert_snapshot!(notices.join("\n"), @r"
    f.yml:4:25: the key 'y' is in the same dictionary at f.yml:4:19, and only the last one counts; merge the two, or remove one
    f.yml:3:1: the key 'a' is in the same dictionary at f.yml:1:1, and only the last one counts; merge the two, or remove one
    ");
}

#[test]
fn errors_have_line_numbers() {
    let error = |text| read(text).unwrap_err();
    assert!(error("a: 1\nb: !odd 1\n").starts_with("f.yml:2:"), "{}", error("a: 1\nb: !odd 1\n"));
    assert!(error("- a\n").contains("not a list"));
}

#[test]
fn ansible_tags_are_supported() {
    let text = "a: !unsafe '{{ b }}'\nc: !vault x\n";
    let (a, c) = (json!({"__ansible_unsafe": "{{ b }}"}), json!({"__ansible_vault": "x"}));
    assert_eq!(read(text), Ok(json!({"a": a, "c": c})));
    let text = "a: !unsafe [5, '{{ b }}', {d: e}]\nc: !!python/dict {d: !!python/unicode e}\n";
    let e = json!({"__ansible_unsafe": "e"});
    assert_eq!(read(text), Ok(json!({"a": [5, a, {"d": e}], "c": {"d": "e"}})));
    for wrong in ["!vault [x]", "!!binary {a: b}"] {
        assert!(read(&format!("a: {wrong}\n")).unwrap_err().contains("needs a text"), "{wrong}");
    }
}

/// `!!binary` values are decoded to text, as in Ansible's templates. The text is not rendered, even
/// if it looks like a template (`c`).
#[test]
fn binary_values_are_texts() {
    let text = "a: !!binary w6Q=\nb: !!binary |\n  aGVs\n  bG8=\nc: !!binary e3sgYSB9fQ==\n";
    let c = json!({"__ansible_unsafe": "{{ a }}"});
    assert_eq!(read(text), Ok(json!({"a": "ä", "b": "hello", "c": c})));
    for (wrong, cause) in [("aGVsbG8", "not valid base64"), ("/w==", "no text in UTF-8")] {
        let error = read(&format!("a: 1\nb: !!binary {wrong}\n")).unwrap_err();
        assert!(error.starts_with("f.yml:2:") && error.contains(cause), "{error}");
    }
}

#[test]
fn json_has_the_types_of_json() {
    assert_eq!(read("{\"a\": 1e3, \"b\": 010}"), Ok(json!({"a": "1e3", "b": 8})), "YAML");
    assert_eq!(read("{\"a\": 1e3, \"b\": \"010\"}"), Ok(json!({"a": 1000.0, "b": "010"})));
}

/// Only variables of mesoform are reported, since other programs may expect YAML's types.
#[test]
fn changed_values_cause_notices() {
    let text = "mesoform_attributes: {rack: 010, zone: no, os: 1.10, name: a, list: [1:30]}\n\
                mesoform_docker: yes\nmesoform_cpus: 1.50\nmesoform_mem: 04000\nother: 010\n\
                mesoform_extra_files: [{path: /a, mode: 0644}]\nzoo_id: 1_0\n";
    let mut diagnostics = Diagnostics::default();
    variables(text, &Origin::option("f.yml"), &mut diagnostics);
    let notices = diagnostics.into_result().unwrap();
    let notices: Vec<String> = notices.iter().map(ToString::to_string).collect();
    insta::assert_snapshot!(notices.join("\n"), @r"
    f.yml:1:29: in mesoform_attributes, YAML reads 010 as 8; write '010' in quotes to keep it
    f.yml:1:40: in mesoform_attributes, YAML reads no as false; write 'no' in quotes to keep it
    f.yml:1:48: in mesoform_attributes, YAML reads 1.10 as 1.1; write '1.10' in quotes to keep it
    f.yml:1:70: in mesoform_attributes, YAML reads 1:30 as 90; write '1:30' in quotes to keep it
    f.yml:4:15: in mesoform_mem, YAML reads 04000 as 2048; write '04000' in quotes to keep it
    ");
}
