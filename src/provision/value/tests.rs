use crate::{BigInt, Dict, ErrorKind, List, Value, stored, text};
use jiff::civil::date;
use proptest::prelude::*;
use serde_json::json;

proptest! {
    #[test]
    fn any_bytes_survive_as_text(start: Vec<u8>, reserved in "[\u{10ff00}-\u{10ffff}]{0,2}", end: Vec<u8>) {
        for bytes in [[&start, reserved.as_bytes(), &end].concat(), reserved.into_bytes()] {
            let text = text::from_bytes(&bytes);
            prop_assert!(!stored::is_tagged(&text));
            prop_assert_eq!(text::to_bytes(&text), &bytes[..]);
        }
    }
}

#[test]
fn scalars_keep_their_types_as_stored_keys_and_values() {
    let time = date(2024, 2, 29).at(1, 2, 0, 0);
    for (value, repr) in [
        (Value::None, "None"),
        (true.into(), "True"),
        (80.into(), "80"),
        ("80".into(), "'80'"),
        (BigInt::from(-2).pow(71).into(), "-2361183241434822606848"),
        (1e16.into(), "1e+16"),
        (0.0001.into(), "0.0001"),
        (f64::NEG_INFINITY.into(), "-inf"),
        (Value::Bytes(b"\xff'"[..].into()), r#"b"\xff'""#),
        (text::from_bytes(b"\xe4\xc3\xa4").into(), r"'\udce4ä'"),
        (Value::Date(time.date()), "datetime.date(2024, 2, 29)"),
        (Value::DateTime(time, None), "datetime.datetime(2024, 2, 29, 1, 2)"),
        (
            Value::DateTime(time, Some(jiff::tz::Offset::UTC)),
            "datetime.datetime(2024, 2, 29, 1, 2, tzinfo=datetime.timezone.utc)",
        ),
    ] {
        let dict = Value::from(Dict::from_entries([(value.clone(), value)]).unwrap());
        let message = dict.to_stored().unwrap().to_string();
        let read = Value::from_stored(&serde_json::from_str(&message).unwrap());
        assert_eq!(read.repr().unwrap(), format!("{{{repr}: {repr}}}"));
    }
}

#[test]
fn equal_numbers_are_one_key() {
    let keys: [Value; 3] = [1.into(), 1.0.into(), true.into()];
    let dict = Value::from(Dict::from_entries(keys.map(|key| (key.clone(), key))).unwrap());
    assert_eq!(stored::plain(&dict.to_stored().unwrap()), json!({"1": true}));
}

#[test]
fn undefined_item_fails_only_when_it_is_read() {
    let list = List::lazy(2, |at| Ok(if at == 0 { "a".into() } else { Value::undefined("no b") }));
    assert_eq!(list.copy().get(0).unwrap().unwrap().as_str(), Some("a"));
    let outer = Value::from(vec![list.into()]);
    assert_eq!(outer.to_stored().unwrap_err().kind, ErrorKind::Undefined);
    assert_eq!(outer.to_text().unwrap_err().message, "no b");
}
