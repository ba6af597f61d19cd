//! Decrypts the values of variables that are tagged with `!vault`.

use crate::var::{UNSAFE, is_template};
use crate::vault::{VAULT, VaultPasswords};
use crate::{Host, Value, Var, Vars};
use mesoform_value::text::from_bytes;
use std::collections::HashMap;
use std::sync::Arc;

/// Decrypts all values of these hosts, and those in `common`, for which there is a password.
pub(crate) fn decrypt<'h>(
    hosts: impl Iterator<Item = &'h mut Host>,
    common: &mut Vars,
    vault: &VaultPasswords,
) {
    // Two caches ensure that variables which hosts share are decrypted only once. They are keyed
    // by address. Each entry also holds the encrypted value, so that its address cannot be reused.
    let mut decrypted_vars: HashMap<*const Var, [Arc<Var>; 2]> = HashMap::new();
    let mut decrypt = |var: &mut Arc<Var>| {
        if !has_encrypted_text(&var.value) {
            return;
        }
        let [_, plaintext] = decrypted_vars
            .entry(Arc::as_ptr(var))
            .or_insert_with(|| [Arc::clone(var), decrypted_var(var, vault)]);
        *var = Arc::clone(plaintext);
    };
    let mut decrypted_shared_vars: HashMap<*const Vars, [Arc<Vars>; 2]> = HashMap::new();
    for host in hosts {
        host.vars.own.values_mut().for_each(&mut decrypt);
        let shared = &host.vars.shared;
        let [_, plaintext] =
            decrypted_shared_vars.entry(Arc::as_ptr(shared)).or_insert_with(|| {
                let mut plaintext = Arc::clone(shared);
                if shared.values().any(|var| has_encrypted_text(&var.value)) {
                    Arc::make_mut(&mut plaintext).values_mut().for_each(&mut decrypt);
                }
                [Arc::clone(shared), plaintext]
            });
        host.vars.shared = Arc::clone(plaintext);
    }
    common.values_mut().for_each(&mut decrypt);
}

/// Decrypts the values for which there is a password.
pub(crate) fn decrypt_vars(vars: &mut Vars, vault: &VaultPasswords) {
    for var in vars.values_mut().filter(|var| has_encrypted_text(&var.value)) {
        *var = decrypted_var(var, vault);
    }
}

/// Bytes that are not UTF-8 are decrypted only in the stored form.
fn decrypted_var(var: &Var, vault: &VaultPasswords) -> Arc<Var> {
    let value = decrypted(&var.value, &|text| String::from_utf8(vault.decrypt_value(text)?).ok());
    let stored =
        decrypted(var.stored(), &|text| Some(from_bytes(&vault.decrypt_value(text)?).into_owned()));
    Arc::new(Var::new(value, var.origin.clone()).with_stored(stored))
}

fn has_encrypted_text(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_encrypted_text),
        Value::Object(map) => map.contains_key(VAULT) || map.values().any(has_encrypted_text),
        _ => false,
    }
}

/// Returns the value with its encrypted strings decrypted. A string stays encrypted if `decrypt` returns `None`.
fn decrypted(value: &Value, decrypt: &dyn Fn(&str) -> Option<String>) -> Value {
    match value {
        Value::Object(map) => {
            if let (1, Some(Value::String(text))) = (map.len(), map.get(VAULT))
                && let Some(plaintext) = decrypt(text)
            {
                return literal(plaintext);
            }
            let plaintext = map.iter().map(|(key, value)| (key.clone(), decrypted(value, decrypt)));
            Value::Object(plaintext.collect())
        }
        Value::Array(items) => items.iter().map(|item| decrypted(item, decrypt)).collect(),
        other => other.clone(),
    }
}

/// The value of a decrypted text. As in Ansible, it is never a template.
pub fn literal(plaintext: String) -> Value {
    if is_template(&plaintext) {
        serde_json::json!({ UNSAFE: plaintext })
    } else {
        plaintext.into()
    }
}
