//! Hashes of data and of passwords.

use super::arguments::{bytes_of, given, if_true, require_utf8, str_or, supported_str, text_of};
use crate::environment::Env;
use crate::filters::{Filter, Table};
use mesoform_modules::{digest, salt_length, sha1_hex};
use mesoform_value::{Args, Error, Result, Value};

pub const FILTERS: Table<Filter> = &[
    ("checksum", |_, value, args| args.none().and_then(|()| hash("sha1", &value))),
    ("hash", |_, value, args| hash(str_or(&args.bind([], ["hashtype"])?.1[0], "sha1")?, &value)),
    ("md5", |_, value, args| args.none().and_then(|()| hash("md5", &value))),
    ("password_hash", password_hash),
    ("sha1", |_, value, args| args.none().and_then(|()| hash("sha1", &value))),
    ("to_uuid", to_uuid),
];

const ANSIBLE_NAMESPACE: &str = "361e6d51-faec-444a-9079-341386da8e2e";

fn hash(name: &str, value: &Value) -> Result<Value> {
    // Only modules know `sha` as a name of SHA-1.
    let hash = digest(name, &bytes_of(value)?).filter(|_| !name.eq_ignore_ascii_case("sha"));
    hash.map(Value::from)
        .ok_or_else(|| Error::unsupported(format!("the hash {name} is not supported")))
}

/// A UUID of version 5.
fn to_uuid(_: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [namespace]) = args.bind([], ["namespace"])?;
    let digits = str_or(&namespace, ANSIBLE_NAMESPACE)?.replace("urn:", "").replace("uuid:", "");
    let digits = digits.trim_matches(['{', '}']).replace('-', "");
    let namespace = u128::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 32);
    let namespace = namespace.ok_or_else(|| Error::failed("the namespace is no UUID"))?;
    let hash =
        sha1_hex(&[&namespace.to_be_bytes(), require_utf8(&text_of(&value)?)?.as_bytes()].concat());
    let variant = u8::from_str_radix(&hash[16..17], 16).unwrap_or(0) & 3 | 8;
    let [a, b, c, d, e] = [0..8, 8..12, 13..16, 17..20, 20..32].map(|range| &hash[range]);
    Ok(format!("{a}-{b}-5{c}-{variant:x}{d}-{e}").into())
}

/// The hash of Ansible with passlib. With libxcrypt, Ansible derives another salt from the given one.
fn password_hash(env: &Env, value: Value, args: Args) -> Result<Value> {
    let ([], [kind, salt, size, rounds, ident]) =
        args.bind([], ["hashtype", "salt", "salt_size", "rounds", "ident"])?;
    let kind = str_or(&kind, "sha512")?;
    let is_bcrypt = matches!(kind, "bcrypt" | "blowfish");
    let invalid =
        |name: &str| Error::unsupported(format!("this {name} is not supported for {kind}"));
    let password =
        if value.is_number() { value.to_text()? } else { supported_str(&value)?.to_owned() };
    if password.contains('\0') || require_utf8(&password).is_err() {
        return Err(invalid("password"));
    }
    let size = match given(size).map_or(Ok(0), |size| size.require_i64())? {
        0 => salt_length(kind),
        size => usize::try_from(size)
            .ok()
            .filter(|size| *size <= salt_length(kind))
            .ok_or_else(|| invalid("salt_size"))?,
    };
    let salt = match if_true(salt)? {
        Some(salt) => text_of(&salt)?,
        None => (0..size).map(|_| char::from(b'a' + env.random_below(26) as u8)).collect(),
    };
    let allowed = if is_bcrypt { 4..=31 } else { 1_000..=999_999_999 };
    let rounds = if_true(rounds)?.map(|rounds| {
        let rounds = rounds.to_text()?.parse::<u64>().ok();
        rounds.filter(|rounds| allowed.contains(rounds)).ok_or_else(|| invalid("number of rounds"))
    });
    let hash = mesoform_modules::password_hash(&password, kind, &salt, rounds.transpose()?)
        .map_err(Error::unsupported)?;
    // The versions of bcrypt differ only in their names.
    match if_true(ident)?.as_ref().filter(|_| is_bcrypt).map(Value::as_str) {
        None => Ok(hash.into()),
        Some(Some(ident @ ("2a" | "2b" | "2y"))) => Ok(hash.replacen("2b", ident, 1).into()),
        Some(_) => Err(invalid("ident")),
    }
}
