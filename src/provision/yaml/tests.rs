use crate::{Data, document, read_binary};
use serde_json::{Value, json};

/// Reads a document in which strings can have the tag `!marked`.
fn read(text: &str) -> Result<Value, String> {
    let found = document(text, |tag, data| match data {
        Data::Plain(text) if tag == "!marked" => Some(Ok(Data::Plain(json!({ "marked": text })))),
        _ => None,
    });
    let value = found.map(|found| found.map_or(Value::Null, |found| found.top.into_value()));
    value.map_err(|error| format!("{}:{}: {}", error.at.line, error.at.column, error.cause))
}

#[test]
fn scalars_follow_yaml_1_1() {
    let text = "{a: yes, b: 0777, c: 1e3, d: 1.5e+3, e: 1:30, f: ~, g: 0x1f, h: 1_000, i: 'yes', \
                j: 2001-12-14, k: 1.2.3.4, l: off, m: 08, n: -5, o: 1., p: .5, q: !!str 5, \
                r: 1:30.5, s: 10.0.0.1:22, t: 52:54:00:12:34:56, u: 00:16:3e:aa:bb:cc, v: !marked x, w: -.5}";
    let expected = json!({
        "a": true, "b": 511, "c": "1e3", "d": 1500.0, "e": 90, "f": null, "g": 31, "h": 1000,
        "i": "yes", "j": "2001-12-14", "k": "1.2.3.4", "l": false, "m": "08", "n": -5, "o": 1.0,
        "p": 0.5, "q": "5", "r": 90.5, "s": "10.0.0.1:22", "t": 41_135_085_296_u64,
        "u": "00:16:3e:aa:bb:cc", "v": {"marked": "x"}, "w": "-.5",
    });
    assert_eq!(read(text), Ok(expected));
}

/// Each value is what PyYAML reads, except that infinities are strings, and sets and tuples are lists.
#[test]
fn tags_determine_the_types_of_values() {
    let text = "{a: !!float 5, b: !!float '0777', c: !!float 1e3, d: !!float 1:30, e: !!float .inf, \
                f: !!bool yEs, g: !!bool 'no', h: !!int '5', i: !!int 0b11, j: !!null x, k: !!str ~, \
                l: ! '5', m: ! [1], n: !!seq [1], o: !!map {p: 1}, q: &q !!float 1_0, r: *q, \
                s: !!set {a: , 2: }, t: !!omap [{a: 1}, {2: [b]}], u: !!pairs [{a: 1}, {a: 2}]}";
    let expected = json!({
        "a": 5.0, "b": 777.0, "c": 1000.0, "d": 90.0, "e": ".inf", "f": true, "g": false, "h": 5,
        "i": 3, "j": null, "k": "~", "l": 5, "m": [1], "n": [1], "o": {"p": 1}, "q": 10.0, "r": 10.0,
        "s": ["a", 2], "t": [["a", 1], [2, ["b"]]], "u": [["a", 1], ["a", 2]],
    });
    assert_eq!(read(text), Ok(expected));
}

#[test]
fn only_the_stored_form_has_the_types_that_json_lacks() {
    for (text, plain, stored) in [
        ("0x10000000000000000", r#""0x10000000000000000""#, r#""~i18446744073709551616""#),
        (
            "[-.inf, !!float nan, '.inf']",
            r#"["-.inf","nan",".inf"]"#,
            r#"["~f-inf","~fnan",".inf"]"#,
        ),
        (
            "[2001-12-14, 2001-1-4]",
            r#"["2001-12-14","2001-1-4"]"#,
            r#"["~d2001-12-14","2001-1-4"]"#,
        ),
        ("!!str 2001-12-14", r#""2001-12-14""#, r#""2001-12-14""#),
        (
            "2001-1-4 2:59:43.1 -5",
            r#""2001-1-4 2:59:43.1 -5""#,
            r#""~m2001-01-04T02:59:43.100000-05:00""#,
        ),
        ("!!binary YWI=", r#""ab""#, r#""~bab""#),
        ("{80: a, '80': b, 0x50: c}", r#"{"80":"b"}"#, r#"{"~i80":"c","80":"b"}"#),
        (
            "{on: 1, ~: 2, <<: {1.5: 3}}",
            r#"{"1.5":3,"true":1,"null":2}"#,
            r#"{"~f1.5":3,"~ttrue":1,"~nnull":2}"#,
        ),
        ("{2001-12-14: 1}", r#"{"2001-12-14":1}"#, r#"{"~d2001-12-14":1}"#),
    ] {
        let top = document(text, read_binary).unwrap().unwrap().top;
        assert_eq!(top.has_more_types(), plain != stored, "{text}");
        assert_eq!(top.clone().into_value().to_string(), plain);
        assert_eq!(top.into_stored().to_string().replace('\u{10ff00}', "~"), stored);
    }
}

#[test]
fn unknown_tags_and_invalid_tagged_values_are_errors() {
    for text in ["!odd [1]", "!odd {a: 1}", "!marked [1]", "[!odd [1]]", "&a !odd [1]"] {
        assert!(read(text).unwrap_err().ends_with(" is unknown"), "{text}");
    }
    for text in [
        "!!bool x",
        "!!bool 1",
        "!!bool ''",
        "!!int x",
        "!!int 5.0",
        "!!int 08",
        "!!float x",
        "!!float ''",
        "!!float 0x10",
        "!!str [1]",
        "!!null {a: 1}",
        "!!seq x",
        "!!seq {a: 1}",
        "!!map [1]",
        "!!map",
        "!!omap [1]",
        "!!pairs [{a: 1, b: 2}]",
    ] {
        assert!(read(text).unwrap_err().contains("the value is not a valid !!"), "{text}");
    }
}

#[test]
fn aliases_and_merge_keys_are_resolved() {
    let text = "base: &b {x: 1, y: 2}\nother: &o {y: 7, z: 8}\nover:\n  y: 3\n  <<: *b\nboth: {<<: [*b, *o]}\n\
                list:\n- a\n- {b: [c]}\n1: one\n";
    let expected = json!({
        "base": {"x": 1, "y": 2}, "other": {"y": 7, "z": 8}, "over": {"x": 1, "y": 3},
        "both": {"x": 1, "y": 2, "z": 8}, "list": ["a", {"b": ["c"]}], "1": "one",
    });
    assert_eq!(read(text), Ok(expected));
    for empty in ["", "---\n", "# only\n", "--- ~\n"] {
        assert_eq!(read(empty), Ok(Value::Null), "{empty:?}");
    }
}

#[test]
fn errors_have_positions_and_causes() {
    for (text, line, cause) in [
        ("a: 1\n---\nb: 2\n", 3, "a second document"),
        ("a: 1\nb: !odd 1\n", 2, "the tag !odd is unknown"),
        ("a: 1\nb: !odd\n  c: 1\n", 2, "the tag !odd is unknown"),
        ("a: 1\nb: c: d\n", 2, "put quotes around the whole value"),
        ("a: 1\nb: {{ c }}\n", 2, "put quotes around a value that begins with {"),
        ("a: &a [*a]\n", 1, "an alias refers to itself"),
        ("<<: 1\n", 1, "<< needs a mapping"),
    ] {
        let error = read(text).unwrap_err();
        assert!(error.starts_with(&format!("{line}:")) && error.contains(cause), "{text}: {error}");
    }
}

/// The YAML standard forbids these documents.
#[test]
fn texts_that_pyyaml_accepts_are_read() {
    for (text, expected) in [
        ("a: \"{{\nb\n}}\"\nc: 1\n", json!({"a": "{{ b }}", "c": 1})),
        (
            "a:\n  b: '{{\n\t x\n\n  y''s: \n }}'\n  c: 1\n",
            json!({"a": {"b": "{{ x\ny's: }}", "c": 1}}),
        ),
        ("a: \"b\\\n\tc\\\"\nd\"\ne: \"\n\tf\"\n", json!({"a": "bc\" d", "e": " f"})),
        ("- ['a\n\tb', c]\n- \"d\ne\"\n", json!([["a b", "c"], "d e"])),
        ("a: {\n\t\"b\": 1,\n\t\t\"c\": 2\n}\n", json!({"a": {"b": 1, "c": 2}})),
        ("a: \"b\"# c\nd: [1]# e\n", json!({"a": "b", "d": [1]})),
        ("{a: b, c:['d'], e:{f: 1}}\n", json!({"a": "b", "c": ["d"], "e": {"f": 1}})),
    ] {
        assert_eq!(read(text), Ok(expected), "{text}");
    }
    for (text, error) in [
        ("a: \"b\nc\n", "1:4: unclosed quote"),
        ("a: \"b\nc\"\nd: !odd 1\n", "3:4: the tag !odd is unknown"),
    ] {
        assert_eq!(read(text).unwrap_err(), error, "{text}");
    }
    assert!(read("a:\n\tb: 1\n").is_err(), "a tab in the indentation of a block");
}

/// If a file ends without a line break, a block scalar at its end gets no final line break either.
/// This matters if the scalar is a password.
#[test]
fn block_scalar_gets_no_line_break_that_the_file_lacks() {
    for (text, expected) in [
        ("a: |\n  b\n  c", "b\nc"),
        ("a: |\n  b\n  c\n", "b\nc\n"),
        ("a: |\n  b\n  ", "b\n"),
        ("a: |-\n  b", "b"),
        ("a: |+\n  b\n\n", "b\n\n"),
        ("a: >\n  b\n  c", "b c"),
        ("a: |\n  b\n# c", "b\n"),
    ] {
        assert_eq!(read(text), Ok(json!({ "a": expected })), "{text:?}");
    }
}

#[test]
fn any_number_of_comments_is_allowed() {
    let comments = "# comment\n".repeat(1000);
    let text = format!("{comments}a:\n{comments}- b\n{comments}c: 1\n{comments}");
    assert_eq!(read(&text), Ok(json!({"a": ["b"], "c": 1})));
}

#[test]
fn nesting_is_limited() {
    for (open, close) in [("[", "]"), ("{a: ", "}")] {
        let text = format!("a: {}{}", open.repeat(5_000), close.repeat(5_000));
        assert!(read(&text).is_err(), "{open}");
    }
    let (open, close) = ("[".repeat(60), "]".repeat(60));
    let alias = format!("a: &a {open}{close}\nb: {open}*a{close}\n");
    assert!(read(&alias).unwrap_err().starts_with("2:"), "an alias adds the levels of its value");
}

#[test]
fn aliases_are_limited() {
    let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for level in 1..12 {
        let alias = format!("*a{}", level - 1);
        let list = vec![alias; 10].join(", ");
        text.push_str(&format!("a{level}: &a{level} [{list}]\n"));
    }
    assert!(read(&text).unwrap_err().contains("too large"));
    let large = "x".repeat(1 << 20);
    assert!(
        read(&format!("[&a {large}{}]", ", *a".repeat(1000))).unwrap_err().contains("too large")
    );
    assert!(read(&format!("[&a {large}, *a, *a]")).is_ok());
}
