use crate::decryption::decrypt_vars;
use crate::diagnostics::Diagnostics;
use crate::hash_behaviour::HashBehaviour;
use crate::key_value::{find_equals_sign, unescape, unquote};
use crate::vault::VaultPasswords;
use crate::{InventoryErrorKind, InventoryErrors, Origin, Value, Var, Vars, var_files, yaml};
use std::path::Path;
use std::sync::Arc;

/// Variables of the command line (`-e`), which override all others.
#[derive(Clone, Debug, Default)]
pub struct ExtraVars {
    vars: Vars,
    /// The unmerged variables of each `-e` option, in order.
    options: Vec<Vars>,
}

impl ExtraVars {
    /// Parses the values of `-e`: `key=value key2='a b'`, JSON or YAML in braces, or `@file`. Later
    /// values win. As in Ansible, `key=value` sets strings.
    ///
    /// # Errors
    /// All values that cannot be parsed.
    pub fn parse<S: AsRef<str>>(options: &[S]) -> Result<Self, InventoryErrors> {
        Self::parse_encrypted(options, &VaultPasswords::default())
    }

    /// Same as [`Self::parse`]; the files can be encrypted with Ansible Vault.
    ///
    /// # Errors
    /// Same as [`Self::parse`].
    pub fn parse_encrypted<S: AsRef<str>>(
        options: &[S],
        vault: &VaultPasswords,
    ) -> Result<Self, InventoryErrors> {
        Self::parse_with(options, vault, Diagnostics::default())
    }

    /// Same as [`Self::parse_encrypted`]; also accepts any bytes, and decrypts the values for which there is a password.
    ///
    /// # Errors
    /// Same as [`Self::parse`].
    pub fn parse_for_playbooks(
        options: &[String],
        vault: &VaultPasswords,
    ) -> Result<Self, InventoryErrors> {
        let mut extra = Self::parse_with(options, vault, Diagnostics::for_playbooks())?;
        decrypt_vars(&mut extra.vars, vault);
        Ok(extra)
    }

    fn parse_with<S: AsRef<str>>(
        options: &[S],
        vault: &VaultPasswords,
        mut diagnostics: Diagnostics,
    ) -> Result<Self, InventoryErrors> {
        let read = |option: &S| read(option.as_ref().trim(), vault, &mut diagnostics);
        let options: Vec<Vars> = options.iter().map(read).collect();
        diagnostics.into_result()?;
        let vars = HashBehaviour::Replace.combined(&options);
        Ok(Self { vars, options })
    }

    /// Merges the `-e` options again, according to `hash_behaviour`.
    pub(crate) fn with_hash_behaviour(&self, hash_behaviour: HashBehaviour) -> Self {
        Self { vars: hash_behaviour.combined(&self.options), options: self.options.clone() }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &Var)> {
        self.vars.iter().map(|(name, var)| (&**name, &**var))
    }

    pub(crate) fn vars(&self) -> &Vars {
        &self.vars
    }
}

fn read(option: &str, vault: &VaultPasswords, diagnostics: &mut Diagnostics) -> Vars {
    let origin = Origin::option("-e");
    if let Some(path) = option.strip_prefix('@') {
        return var_files::read_file(Path::new(path), vault, diagnostics);
    }
    match option.chars().next() {
        None => Vars::new(),
        Some('{' | '[') => yaml::variables(option, &origin, diagnostics),
        Some('/' | '.') => {
            diagnostics.error(origin, InventoryErrorKind::ExtraFile { path: option.into() });
            Vars::new()
        }
        Some(_) => words(option).iter().filter_map(|word| assignment(word, diagnostics)).collect(),
    }
}

fn assignment(word: &str, diagnostics: &mut Diagnostics) -> Option<(Arc<str>, Arc<Var>)> {
    let word = unescape(word);
    let found = find_equals_sign(&word).map(|at| (word[..at].trim(), word[at + 1..].trim()));
    let Some((name, value)) = found.filter(|(name, _)| !name.is_empty()) else {
        // The text may be part of a secret, so the error shows only its start.
        let text = word.chars().take(20).collect();
        diagnostics.error(Origin::option("-e"), InventoryErrorKind::ExtraVar { text });
        return None;
    };
    let value = Value::String(unquote(value).to_owned());
    Some((name.into(), Arc::new(Var::new(value, Origin::option(&format!("-e {name}"))))))
}

/// Splits at whitespace outside of quotes, `{{ }}` and `{% %}`.
fn words(text: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    let mut braces = 0usize;
    let mut previous = ' ';
    for c in text.chars() {
        match (c, quote) {
            ('"' | '\'', None) if previous != '\\' => quote = Some(c),
            (_, Some(open)) if c == open && previous != '\\' => quote = None,
            ('{' | '%', None) if previous == '{' => braces += 1,
            ('}', None) if matches!(previous, '}' | '%') => braces = braces.saturating_sub(1),
            _ => {}
        }
        if c.is_whitespace() && quote.is_none() && braces == 0 {
            words.push(std::mem::take(&mut word));
        } else {
            word.push(c);
        }
        previous = c;
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

#[cfg(test)]
mod tests {
    use super::ExtraVars;
    use serde_json::{Value, json};

    fn get(option: &str, name: &str) -> Option<Value> {
        ExtraVars::parse(&[option]).unwrap().vars.get(name).map(|var| var.value.clone())
    }

    #[test]
    fn options_can_be_pairs_json_or_yaml() {
        assert_eq!(get("a=1 b='x y'", "b"), Some(json!("x y")));
        assert_eq!(get("a=1 b='x y'", "a"), Some(json!("1")));
        assert_eq!(get("t={{ a b }} u=v", "t"), Some(json!("{{ a b }}")));
        assert_eq!(get("{\"a\": 1}", "a"), Some(json!(1)));
        assert_eq!(get("{a: yes}", "a"), Some(json!(true)));
        assert_eq!(get("a=x=y", "a"), Some(json!("x=y")));
        assert_eq!(get("a=", "a"), Some(json!("")));
        assert_eq!(get(r"a=\1 b=\x41", "a"), Some(json!(r"\1")));
    }

    #[test]
    fn errors_are_reported_together() {
        let errors = ExtraVars::parse(&["word", "/etc/x.yml", "[1]", "@/no/such"]).unwrap_err();
        assert_eq!(errors.0.len(), 4, "{errors}");
        assert!(errors.to_string().contains("-e @/etc/x.yml"));
    }
}
