use super::{EvalError, Layer, OMIT, Scope, TaskContext, TemplateOptions, unsafe_value};
use crate::Dialect;
use serde_json::{Value, json};
use std::sync::Arc;

fn scope(vars: Value, dialect: Dialect) -> Arc<Scope> {
    let vars = Arc::new(vars.as_object().cloned().unwrap());
    Scope::new(vec![Layer::template(&vars)], TaskContext { dialect, ..TaskContext::default() })
}

#[test]
fn variables_are_rendered_when_they_are_used() {
    let vars = json!({
        "a": "{{ b }}", "b": "{{ n + 1 }}", "n": 1, "loop": "{{ loop }}", "bad": "{{ absent }}",
        "map": {"x": "{{ n }}", "y": "{{ absent }}"}, "list": ["{{ b }}", 3], "later": "2024-01-03 00:00:01",
    });
    let scope = scope(vars, Dialect::Modern);
    for (text, expected) in [
        ("{{ a }}", json!(2)),
        (" {{ n }}", json!(" 1")),
        ("{{ map.x }}", json!(1)),
        ("{{ list }}", json!([2, 3])),
        ("{{ list | join(',') }}", json!("2,3")),
        ("{{ none }}-{{ true }}-{{ [1, 'a'] }}", json!("-True-[1, 'a']")),
        ("{{ absent.key.inner | default('d') }}", json!("d")),
        ("{{ bad | default('d') }}", json!("d")),
        ("{{ bad is defined }}", json!(false)),
        ("{{ 'x' in map and 'z' not in map }}", json!(true)),
        ("{{ [n, omit | default('o')] }}", json!([1])),
        ("{{ lookup('sequence', 'start=1 end=3 format=h%02d') }}", json!("h01,h02,h03")),
        ("{{ [1, 2] | ansible.builtin.join('-') }}", json!("1-2")),
        ("{{ '10.1.2.3/8' | ansible.utils.ipaddr('network') }}", json!("10.0.0.0")),
        ("{{ query('sequence', 'start=9223372036854775806 count=2') | length }}", json!(2)),
        ("{{ query('sequence', 'start=2 end=0 stride=-1') }}", json!(["2", "1", "0"])),
        ("{{ lookup('sequence', 'start=-5 end=-5 format=%03d') }}", json!("-05")),
        ("{{ query('sequence', 'count=0') }}", json!([])),
        ("{{ query('dict', {'a': 1}) }}", json!([{"key": "a", "value": 1}])),
        ("{{ '%s-%02d' % ('a', n) }}", json!("a-01")),
        (
            "{{ ['a', 'b'] | map('extract', {'a': {'x': 1}, 'b': {'x': 2}}, 'x') | list }}",
            json!([1, 2]),
        ),
        ("{{ [1, 2, 3] | combinations(2) }}", json!([[1, 2], [1, 3], [2, 3]])),
        ("{{ [1, 2] | combinations(9223372036854775807) }}", json!([])),
        ("{{ ['1.10', '1.9'] | community.general.version_sort }}", json!(["1.9", "1.10"])),
        (
            "{{ [{'k0_x': 1, 'k1_y': 2, 'ak0_x': 3}] | keep_keys('k[01]', matching_parameter='regex') }}",
            json!([{"k0_x": 1, "k1_y": 2}]),
        ),
        ("{{ [{'k0_x': 1, 'k1_y': 2}] | remove_keys(['.*y$'], 'regex') }}", json!([{"k0_x": 1}])),
        ("{{ [{'k0_x': 1, 'k1_y': 2}] | keep_keys(['k1'], 'starts_with') }}", json!([{"k1_y": 2}])),
        ("{{ [1, [none, 'null', [2]]] | flatten }}", json!([1, 2])),
        ("{{ 1572864 | human_readable(unit='K') }}", json!("1536.00 KB")),
        ("{{ 1536 | human_readable }}", json!("1.50 KB")),
        ("{{ 500 | human_readable(unit='B') }}", json!("500.00 Bytes")),
        ("{{ 1500 | filesizeformat }} {{ 1536 | filesizeformat(true) }}", json!("1.5 kB 1.5 KiB")),
        ("{{ 'a%20b+c' | urldecode }}", json!("a b c")),
        ("{{ ['no' is truthy, 'no' is truthy(convert_bool=true)] }}", json!([true, false])),
        ("{% set next = joiner('; ') %}{{ next() }}a{{ next() }}b", json!("a; b")),
        ("{% set row = cycler('x', 'y') %}{{ row.next() }}{{ row.next() }}", json!("xy")),
        ("{{ 'a long text' | truncate(8, true, '', 0) }}", json!("a long t")),
        ("{{ 'aXb' | regex_replace(pattern='X', replacement='-') }}", json!("a-b")),
        ("{{ ('2024-01-02 03:04:05' | to_datetime).strftime('%d.%m.') }}", json!("02.01.")),
        // The expiry date of a certificate, as OpenSSL prints it.
        (
            "{{ 'Jan  2 03:04:05 2030 GMT' | to_datetime('%b %d %H:%M:%S %Y %Z') | string }}",
            json!("2030-01-02 03:04:05"),
        ),
        ("{{ 'http://a@[2001:DB8::1]:80/' | urlsplit('hostname') }}", json!("2001:db8::1")),
        ("{{ (later | to_datetime - '2024-01-01' | to_datetime('%Y-%m-%d')).days - n }}", json!(1)),
        (
            "{{ ('2024-01-01 00:00:00' | to_datetime - later | to_datetime).seconds }}",
            json!(86_399),
        ),
        (
            "{{ (later | to_datetime - '2024-01-01 00:00:00' | to_datetime).total_seconds() }}",
            json!(172_801.0),
        ),
        (
            "{{ later | to_datetime - '2024-01-01 00:00:00' | to_datetime }}",
            json!("2 days, 0:00:01"),
        ),
    ] {
        assert_eq!(scope.render(&json!(text)).unwrap(), expected, "{text}");
    }
    assert!(scope.render(&json!("{{ loop }}")).unwrap_err().to_string().contains("recursive"));
    let unknown = scope.render(&json!("{{ [{'a': 1}] | keep_keys(['a'], 'like') }}")).unwrap_err();
    assert!(unknown.to_string().contains("matching_parameter is like"), "{unknown}");
    let huge =
        scope.render(&json!("{{ query('sequence', 'count=9223372036854775807 stride=9') }}"));
    assert!(huge.unwrap_err().to_string().contains("too large"));
    // An end before the start is an error. It can come from `end={{ count }}` with a count of 0.
    for range in ["0", "start=1 end=0", "start=1 end=2 stride=-1"] {
        let items = scope.render(&json!(format!("{{{{ query('sequence', '{range}') }}}}")));
        assert!(items.unwrap_err().to_string().contains("stride negative"), "{range}");
    }
    let error = scope.render(&json!("{{ absent is version('1', '<') }}")).unwrap_err();
    assert!(error.to_string().contains("absent"), "{error}");
    let group = scope.render(&json!(r"{{ 'a1' | regex_search('a(.)', '\\1') }}")).unwrap_err();
    assert!(group.to_string().contains(r"'\\1' is no group"), "{group}");
    for undefined in ["{{ absent }}", "{{ map.z }}", "{{ map }}", "x {{ absent }}"] {
        let error = scope.render(&json!(undefined)).unwrap_err();
        assert!(matches!(error, EvalError::Undefined(_)), "{undefined}: {error}");
    }
}

#[test]
fn jinja_tests_match_ansible() {
    let scope = scope(json!({"lines": "a\nb", "task": {"rc": 0}}), Dialect::Modern);
    for (code, expected) in [
        ("'urn:isbn:1' is urn", true),
        ("'http://a' is urn", false),
        ("'http://a/b' is url", true),
        ("'mailto:a@b' is url", false),
        ("'mailto:a@b' is uri(['mailto'])", true),
        ("'mailto:a@b' is uri(['http'])", false),
        ("lines is match('b', multiline=true)", false),
        ("lines is search('^b', multiline=true)", true),
        ("task is started", true),
    ] {
        assert_eq!(scope.expression(code).unwrap(), expected, "{code}");
    }
}

#[test]
fn conditions_depend_on_the_dialect() {
    let vars = json!({"yes": true, "word": "text", "cond": "n == 1", "n": 1, "list": []});
    let holds = |condition: Value, dialect| scope(vars.clone(), dialect).holds(&condition).ok();
    for (condition, modern, legacy) in [
        (json!("n == 1 and yes"), Some(true), Some(true)),
        (json!(["yes", "n == 2", "absent"]), Some(false), Some(false)),
        (json!("{{ yes }}"), Some(true), Some(true)),
        (json!("n"), None, Some(true)),
        (json!("list"), None, Some(false)),
        (json!("cond"), None, Some(true)),
        (json!("absent is defined and absent"), Some(false), Some(false)),
        (json!("absent"), None, None),
        (json!(false), Some(false), Some(false)),
        (json!("'buster/sid' is version('8', '>=')"), None, Some(true)),
        (json!("'8' is version('buster/sid', '>=')"), None, Some(false)),
    ] {
        assert_eq!(holds(condition.clone(), Dialect::Modern), modern, "{condition}");
        assert_eq!(holds(condition.clone(), Dialect::Legacy), legacy, "{condition}");
    }
    let flag = scope(json!({"flag": "no"}), Dialect::Legacy);
    let error = flag.holds(&json!("flag")).unwrap_err().to_string();
    assert!(error.ends_with("; write 'flag | bool'"), "{error}");
}

#[test]
fn errors_of_conditions_show_no_values() {
    let vars = json!({"word": "sesame!", "phrase": "sesame now", "alias": "{{ word }}"});
    for condition in ["word", "{{ word }}", "alias", "phrase", "[word]"] {
        let [modern, legacy] = [Dialect::Modern, Dialect::Legacy]
            .map(|dialect| scope(vars.clone(), dialect).holds(&json!(condition)));
        assert!(!format!("{modern:?} {legacy:?}").contains("sesame"), "{modern:?} {legacy:?}");
        assert_eq!(
            (modern.ok(), legacy.ok()),
            (None, (condition != "phrase").then_some(true)),
            "{condition}"
        );
    }
}

/// With `allow_broken_conditionals`, conditions behave as in Ansible versions before 2.19.
#[test]
fn conditions_can_have_values_of_any_type() {
    let vars = json!({"n": 1, "zero": 0, "list": [], "text": "n == 2", "no": "no", "empty": ""});
    let layer = Layer::template(&Arc::new(vars.as_object().cloned().unwrap()));
    let context = TaskContext { allows_any_condition: true, ..TaskContext::default() };
    let scope = Scope::new(vec![layer], context);
    for (condition, expected) in [
        ("n", true),
        ("zero", false),
        ("list", false),
        ("text", true),
        ("no", true),
        ("empty", false),
        ("list | length", false),
    ] {
        let found = scope.holds(&json!(condition)).unwrap();
        assert_eq!(found, expected, "{condition}");
    }
}

#[test]
fn old_playbooks_build_lists_as_text() {
    let vars = json!({"n": 1, "r": {"changed": true}});
    let render = |text: &str, dialect| scope(vars.clone(), dialect).render(&json!(text)).unwrap();
    assert_eq!(render("[{{ n }}, 2]", Dialect::Modern), json!("[1, 2]"));
    assert_eq!(render("[{{ n }}, 2]", Dialect::Legacy), json!([1, 2]));
    assert_eq!(render("{{ r|changed }}", Dialect::Legacy), json!(true));
    assert_eq!(render("{{ r|changed }}", Dialect::Modern), json!(true));
}

/// A host may return any text as a fact.
#[test]
fn text_from_hosts_is_never_code() {
    let command = "lookup('pipe', 'id')";
    let facts = json!({
        "quoted": format!("' ~ {command} ~ '"), "template": format!("{{{{ {command} }}}}"),
        "bare": command, command: "value",
    });
    let facts = Arc::new(facts.as_object().cloned().unwrap());
    let added = unsafe_value(json!({ "added": [format!("{{{{ {command} }}}}")] }));
    let added = Arc::new(added.as_object().cloned().unwrap());
    let own = json!({ "inner": "'{{ quoted }}' == 'x'", "name": command });
    let own = Arc::new(own.as_object().cloned().unwrap());
    for dialect in [Dialect::Modern, Dialect::Legacy] {
        let context = TaskContext { dialect, ..TaskContext::default() };
        let layers = vec![Layer::plain(&facts), Layer::template(&added), Layer::template(&own)];
        let scope = Scope::new(layers, context);
        for condition in [
            "'{{ quoted }}' == 'x'",
            "'a' == {{ bare }}",
            "{{ template }} == 'a'",
            "'{{ bare }}' == ''",
        ] {
            let first_false_condition = scope.first_false_condition(&json!(condition)).unwrap();
            assert_eq!(first_false_condition, Some(json!(condition)), "{condition}");
        }
        if dialect == Dialect::Legacy {
            assert!(!scope.holds(&json!("inner")).unwrap());
        }
        let rendered = scope.render(&json!("{{ lookup('vars', name) }} {{ added[0] }}")).unwrap();
        assert_eq!(rendered, format!("value {{{{ {command} }}}}"));
    }
}

#[test]
fn templates_mutate_lists_as_in_python() {
    let scope = scope(json!({"hosts": ["a", "b"]}), Dialect::Modern);
    let text = "{% set found = [] %}{% set ports = {} %}{% for host in hosts %}\
        {{ found.append(host ~ ':1') }}{% set _ = ports.update({host: loop.index}) %}{% endfor %}\
        {{ found | join(',') }} {{ ports.b }} {{ ports | length }}";
    let rendered = scope.render_file("t.j2", text, &TemplateOptions::default()).unwrap();
    assert_eq!(rendered, "a:1,b:1 2 2");
    for (text, expected) in [
        (
            "{% set a = [1] %}{% set b = a.copy() %}{% set _ = a.append(2) %}{{ a }} {{ b }}",
            "[1, 2] [1]",
        ),
        (
            "{% set a = {'x': 1} %}{% set b = a.copy() %}{% set _ = a.update({'y': 2}) %}{{ a }} {{ b }}",
            "{'x': 1, 'y': 2} {'x': 1}",
        ),
        (
            "{% set a = [1] %}{% set b = a %}{% set _ = b.append(2) %}{{ a }} {{ b }}",
            "[1, 2] [1, 2]",
        ),
        (
            "{% set a = {} %}{% set b = a %}{% set _ = a.update({'x': 1}) %}{% set _ = b.clear() %}{{ a }} {{ b }}",
            "{} {}",
        ),
        (
            "{% set a = [1] %}{% set b = a | list %}{% set _ = b.append(2) %}{{ a }} {{ b }}",
            "[1] [1, 2]",
        ),
    ] {
        assert_eq!(scope.render(&json!(text)).unwrap(), expected, "{text}");
    }
    let itself = "{% set a = [] %}{% set b = a %}{% set _ = a.append(b) %}{{ a }}";
    let error = scope.render(&json!(itself)).unwrap_err().to_string();
    assert!(error.contains("contains itself"), "{error}");
}

/// Expected values are from Python's `normpath` and `relpath`.
#[test]
fn paths_are_normalized_as_in_python() {
    let scope = scope(json!({}), Dialect::Modern);
    for (path, expected) in [
        (".", "."),
        ("", "."),
        ("a/..", "."),
        ("a/../..", ".."),
        ("../a", "../a"),
        ("./a//b/", "a/b"),
        ("/..", "/"),
        ("/a/../../b", "/b"),
        ("//a", "//a"),
        ("///a", "/a"),
    ] {
        let text = format!("{{{{ '{path}' | normpath }}}}");
        assert_eq!(scope.render(&json!(text)).unwrap(), expected, "{path}");
    }
    let relative = scope.render(&json!("{{ '/a/b' | relpath('/../c') }}")).unwrap();
    assert_eq!(relative, "../a/b");
}

#[test]
fn text_outside_of_code_is_not_rewritten() {
    let scope = scope(json!({"a": {"b": 1}}), Dialect::Modern);
    let raw = r"{{ a.b | default('\1') }}{% set x = 1, 2 %}{{ '";
    let text = format!("{{% raw %}}{raw}{{% endraw %}} {{{{ a.c | default('d') }}}}");
    assert_eq!(scope.render(&json!(text)).unwrap(), format!("{raw} d"));
    assert_eq!(
        scope.render_file("t.j2", &text, &TemplateOptions::default()).unwrap(),
        format!("{raw} d")
    );
    let text = "#jinja2: variable_start_string:'[[', variable_end_string:']]'\n\
        {{ a.b | default('x') }} [[ a.c.e | default('d') ]]";
    let (options, text) = TemplateOptions::read(&serde_json::Map::new(), text).unwrap();
    let rendered = scope.render_file("t.j2", text, &options).unwrap();
    assert_eq!(rendered, "{{ a.b | default('x') }} d");
}

/// Jinja2 reads all line breaks as `\n`.
#[test]
fn crlf_line_endings_of_templates_are_normalized() {
    let scope = scope(json!({"v": "1\r\n2"}), Dialect::Modern);
    let text = "#!/bin/sh\r\n{% if true %}\r\n{{ v }}\r\n{% endif %}\r\n";
    for (arguments, expected) in [
        (json!({}), "#!/bin/sh\n1\r\n2\n"),
        (json!({"newline_sequence": "\r\n"}), "#!/bin/sh\r\n1\r\n2\r\n"),
        (json!({"trim_blocks": "no"}), "#!/bin/sh\n\n1\r\n2\n"),
    ] {
        let (options, text) = TemplateOptions::read(arguments.as_object().unwrap(), text).unwrap();
        let rendered = scope.render_file("t.j2", text, &options).unwrap();
        assert_eq!(rendered, expected, "{arguments}");
    }
}

/// Expected values are from ansible-core 2.19.
#[test]
fn rendered_files_end_like_their_templates() {
    let scope = scope(json!({"lines": "a\nb\n", "s": "a"}), Dialect::Modern);
    for (text, expected) in [
        ("{{ lines }}\n", "a\nb\n"),
        ("{{ lines }}\n\n", "a\nb\n\n"),
        ("{{ lines }}", "a\nb\n"),
        ("{{ s }}", "a"),
        ("{{ s -}}\n\n", "a\n\n"),
        ("{% if true %}x{% endif %}\n", "x\n"),
        ("{% if false %}\nx\n{% endif %}\n", ""),
        ("{{ ['a'] }}\n", "['a']"),
        ("x{# comment #}\n", "x\n"),
        ("{% for c in ['a', 'b'] %}{{ c }}{{ ',' if not loop.last }}{% endfor %}\n", "a,b\n"),
    ] {
        let rendered = scope.render_file("t.j2", text, &TemplateOptions::default()).unwrap();
        assert_eq!(rendered, expected, "{text:?}");
    }
}

/// The value `abc` is printed inside a block or macro. It has the same length as the output `yes`,
/// but must not replace it.
#[test]
fn values_in_blocks_and_macros_do_not_replace_the_text() {
    let scope = scope(json!({ "a": "abc" }), Dialect::Modern);
    for text in [
        "{% set b %}{{ a }}{% endset %}{% if b == a %}yes{% endif %}",
        "{% macro same(b) %}{{ b }}{% endmacro %}{% if same(a) == a %}yes{% endif %}",
    ] {
        assert_eq!(scope.render(&json!(text)).unwrap(), "yes", "{text}");
    }
}

#[test]
fn omitted_values_are_left_out_of_all_results() {
    let vars = json!({ "omit": OMIT });
    for dialect in [Dialect::Modern, Dialect::Legacy] {
        let rendered = scope(vars.clone(), dialect).render(&json!({
            "block": "{% if true %}{{ omit }}{% endif %}", "line": "{{ omit }}\n",
            "code": "{{ {'list': [1, omit], 'map': {'a': omit}} }}", "printed": "x{{ [1, omit] }}",
        }));
        let expected = json!({ "code": {"list": [1], "map": {}}, "printed": "x[1]" });
        assert_eq!(rendered.unwrap(), expected);
        let render = |text: &str| scope(vars.clone(), dialect).render(&json!(text)).ok();
        let is_modern = dialect == Dialect::Modern;
        assert_eq!(render("base/{{ omit }}"), is_modern.then(|| json!("base/")));
        assert_eq!(render("{{ omit }}/"), is_modern.then(|| json!("/")));
        assert_eq!(render("{{ omit | string }}"), (!is_modern).then(|| json!(OMIT)));
    }
}

#[test]
fn hostvars_of_the_current_host_need_no_request() {
    let vars = json!({ "inventory_hostname": "a", "x": "{{ y }}", "y": 1 });
    let own = Layer::template(&Arc::new(vars.as_object().cloned().unwrap()));
    let own_vars = Arc::new(vec![own.clone()]);
    let scope = Scope::new(vec![own], TaskContext { own_vars, ..TaskContext::default() });
    assert_eq!(scope.render(&json!("{{ hostvars[inventory_hostname].x }}")).unwrap(), 1);
    assert!(matches!(scope.render(&json!("{{ hostvars.b.x }}")), Err(EvalError::Unanswered(_))));
}

#[test]
fn texts_have_the_methods_of_python() {
    let scope = scope(json!({}), Dialect::Modern);
    for (code, expected) in [
        ("' a  b c '.split()", json!(["a", "b", "c"])),
        ("' a b  c '.split(none, 1)", json!(["a", "b  c "])),
        ("' a  b c '.rsplit()", json!(["a", "b", "c"])),
        ("' a b  c '.rsplit(none, 1)", json!([" a b", "c"])),
        ("' a b'.rsplit(none, 0)", json!([" a b"])),
        ("' '.rsplit()", json!([])),
        ("'a-b-c'.rsplit('-')", json!(["a", "b", "c"])),
        ("'a-b-c'.rsplit('-', 1)", json!(["a-b", "c"])),
        ("'a-b-c'.rsplit(sep='-', maxsplit=1)", json!(["a-b", "c"])),
        ("'a-b-c'.split('-', maxsplit=1)", json!(["a", "b-c"])),
        ("'a-b-c'.split('-', -1)", json!(["a", "b", "c"])),
        ("'a  b'.split(' ')", json!(["a", "", "b"])),
        ("'a=b=c'.rpartition('=')", json!(["a=b", "=", "c"])),
        ("'foo_bar b-c D1e'.title()", json!("Foo_Bar B-C D1E")),
        ("'x'.ljust(-1)", json!("x")),
        ("'-5'.zfill(4)", json!("-005")),
        ("'abcabc'.find('c', 3)", json!(5)),
        ("'abcabc'.find('a', 1, 3)", json!(-1)),
        ("'abcabc'.rfind('a', 0, -3)", json!(0)),
        ("'abcabc'.count('a', 1)", json!(1)),
        ("'abc'.startswith('b', 1)", json!(true)),
        ("'abc'.endswith('b', 0, 2)", json!(true)),
        ("'éaa'.index('a', 2)", json!(2)),
    ] {
        assert_eq!(scope.expression(code).unwrap(), expected, "{code}");
    }
    for code in ["'a'.split('')", "'a'.partition('')", "'a'.split(by=1)", "'ab'.index('a', 1)"] {
        assert!(scope.expression(code).is_err(), "{code}");
    }
}

#[test]
fn loop_length_is_available_for_all_iterables() {
    let vars = json!({"text": "aä", "l": ["a"], "d": {"a": 1, "ä": 2}, "recursive": {"if": "aä"}});
    let scope = scope(vars, Dialect::Modern);
    let body = "{{ c }}{{ loop.revindex }}/{{ loop.length }}{{ ',' if not loop.last }}";
    for header in [
        "c in text",
        "c in 'aä'",
        "c in(text)",
        "c\nin\ttext ~ 'x'\nif c != 'x'",
        "c in text recursive",
        "c in recursive.if",
        "c in absent.key | default(text)",
        "c in text[:2]",
        "c in l + ['ä']",
        "c in 'a', 'ä'\nif c in text",
        "c in d",
        "c, n in d.items()",
        "(c, n) in text | zip([1, 2, 3])",
        "c in text:",
    ] {
        let text = format!("{{%- for {header} -%}}{body}{{% endfor %}}");
        assert_eq!(scope.render(&json!(text)).unwrap(), "a2/2,ä1/2", "{header}");
    }
    let error = scope.render(&json!("{% for c in absent %}{% endfor %}")).unwrap_err();
    assert!(error.to_string().contains("'absent' is undefined"), "{error}");
}

#[test]
fn blocks_can_end_with_a_colon() {
    let scope = scope(json!({"n": 2}), Dialect::Modern);
    let text = "{% if n == 1: %}one{% elif n == 2:-%} two{% else: %}more{% endif %}";
    assert_eq!(scope.render(&json!(text)).unwrap(), "two");
}

#[test]
fn errors_name_the_expression_and_the_variable() {
    let vars = json!({"a": "{{ b.x }}", "b": {"x": "{{ m[k].ip }}"}, "m": {"h": {}}, "k": "h", "own": "{{ own }}"});
    let error =
        |code| scope(vars.clone(), Dialect::Modern).expression(code).unwrap_err().to_string();
    assert_eq!(
        error("a"),
        "'m[k].ip' is undefined: object of type 'dict' has no attribute 'ip' (in the variable 'b')"
    );
    assert_eq!(error("own"), "recursive loop detected in template (in the variable 'own')");
}

#[test]
fn macros_and_blocks_without_output_are_empty_texts() {
    let scope = scope(json!({}), Dialect::Modern);
    let render = |text: &str| {
        let definitions = "{% macro m() %}{% endmacro %}{% set b %}{% endset %}";
        scope.render(&json!([definitions, text].concat())).unwrap()
    };
    assert_eq!(render("<{{ m() | trim }}{{ b | indent }}>"), "<>");
    assert_eq!(render("{{ m() }}{{ [1] }}"), json!([1]));
}
