use super::parser::{Word, number};
use crate::common::b;
use bytes::Bytes;
use mesoform_etcd::pb::Compare;
use mesoform_etcd::pb::compare::{CompareResult, CompareTarget, TargetUnion};

/// Reads a comparison like `(version a = 1)`, or `(value a z > x)` for the range from `a` to `z`.
/// Fields and operators can also be given as numbers, so that tests can send invalid values.
/// Revisions like `+3` are relative to `base`.
pub fn compare(words: &[Word], base: i64) -> Compare {
    let text = |word: &Word| match word {
        Word::Text { bytes, .. } => bytes.clone(),
        Word::List(_) => panic!("a list is not allowed here"),
    };
    let words: Vec<Bytes> = words.iter().map(text).collect();
    let (target, key, end, result, wanted) = match words.as_slice() {
        [target, key, result, wanted] => (target, key, b(""), result, wanted),
        [target, key, end, result, wanted] => (target, key, end.clone(), result, wanted),
        other => panic!("not a comparison: {other:?}"),
    };
    let (target, wanted) = field(target, wanted, base);
    Compare {
        result: operator(result),
        target,
        key: key.clone(),
        target_union: wanted,
        range_end: end,
    }
}

fn field(name: &[u8], wanted: &Bytes, base: i64) -> (i32, Option<TargetUnion>) {
    let wanted_number = || number(&String::from_utf8_lossy(wanted), base);
    let (target, wanted) = match name {
        b"version" => (CompareTarget::Version, Some(TargetUnion::Version(wanted_number()))),
        b"create" => (CompareTarget::Create, Some(TargetUnion::CreateRevision(wanted_number()))),
        b"mod" => (CompareTarget::Mod, Some(TargetUnion::ModRevision(wanted_number()))),
        b"lease" => (CompareTarget::Lease, Some(TargetUnion::Lease(wanted_number()))),
        b"value" => (CompareTarget::Value, Some(TargetUnion::Value(wanted.clone()))),
        // Invalid comparisons: without a value, or with the value of another field.
        b"version-with-nothing" => (CompareTarget::Version, None),
        b"value-with-nothing" => (CompareTarget::Value, None),
        b"mod-with-version" => (CompareTarget::Mod, Some(TargetUnion::Version(wanted_number()))),
        other => return (number_of(other), Some(TargetUnion::Version(wanted_number()))),
    };
    (target as i32, wanted)
}

fn operator(name: &[u8]) -> i32 {
    let known = match name {
        b"=" => CompareResult::Equal,
        b"!=" => CompareResult::NotEqual,
        b">" => CompareResult::Greater,
        b"<" => CompareResult::Less,
        other => return number_of(other),
    };
    known as i32
}

fn number_of(word: &[u8]) -> i32 {
    number(&String::from_utf8_lossy(word), 0).try_into().unwrap()
}
