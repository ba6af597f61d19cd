use super::Context;
use crate::ModuleError;
use crate::error::Result;
use serde_json::Value;

/// Owner, group, mode, SELinux context and flags that a task sets for a file. `None` keeps the current value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Attributes {
    pub owner: Option<String>,
    pub group: Option<String>,
    pub mode: Option<Mode>,
    pub context: Context,
    /// Flags of `chattr`, such as `+i`.
    pub flags: Option<String>,
    /// `unsafe_writes`: if a file cannot be replaced atomically, it is overwritten in place.
    pub can_overwrite: bool,
    /// A symlink at the path counts as a missing file. Otherwise, it stays if its target has the content, and a file that
    /// replaces it gets the target's mode and owner.
    pub ignores_link: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mode {
    Exact(u32),
    /// A symbolic mode such as `u=rwX,g-w`.
    Symbolic(String),
    /// `preserve`: `copy` replaces this by the mode of the source. Other modules keep the current mode.
    Preserve,
}

impl Attributes {
    /// # Errors
    /// The mode is invalid.
    pub fn new(owner: Option<String>, group: Option<String>, mode: Option<&Value>) -> Result<Self> {
        // As in Ansible, an empty mode changes nothing.
        let mode = mode.filter(|mode| *mode != "");
        Ok(Self { owner, group, mode: mode.map(Mode::parse).transpose()?, ..Self::default() })
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl Mode {
    /// A string is octal or symbolic. A number is the mode itself, since YAML has already read `0644` as octal.
    pub fn parse(value: &Value) -> Result<Self> {
        let bad = |text: &str| {
            let details = format!("bad symbolic permission for mode: {text}");
            ModuleError::new("mode must be in octal or symbolic form").with("details", details)
        };
        match value {
            Value::Number(number) => {
                let mode = number.as_u64().and_then(|mode| u32::try_from(mode).ok());
                mode.filter(|mode| *mode <= 0o7777).map(Self::Exact).ok_or_else(|| {
                    ModuleError::new(format!(
                        "mode must be in octal or symbolic form, not {number}"
                    ))
                })
            }
            Value::String(text) if text == "preserve" => Ok(Self::Preserve),
            Value::String(text) if text.bytes().all(|b| b.is_ascii_digit()) => {
                let mode = u32::from_str_radix(text, 8).ok().filter(|mode| *mode <= 0o7777);
                mode.map(Self::Exact).ok_or_else(|| bad(text))
            }
            // Applies the mode only to validate its syntax.
            Value::String(text) => match apply_symbolic(text, 0, false, 0) {
                Some(_) => Ok(Self::Symbolic(text.clone())),
                None => Err(bad(text)),
            },
            other => Err(bad(&other.to_string())),
        }
    }

    /// The new mode of a file whose mode is `current`.
    pub fn apply(&self, current: u32, is_folder: bool, umask: u32) -> u32 {
        match self {
            Self::Exact(mode) => *mode,
            Self::Preserve => current,
            Self::Symbolic(text) => {
                apply_symbolic(text, current, is_folder, umask).unwrap_or(current)
            }
        }
    }
}

/// Applies clauses of `chmod` to a mode: `[ugoa]*[-+=][rwxXstugo]*`. `None` if the text is invalid.
fn apply_symbolic(text: &str, current: u32, is_folder: bool, umask: u32) -> Option<u32> {
    let mut mode = current;
    for clause in text.split(',') {
        let split = clause.find(['+', '-', '='])?;
        let (who, mut rest) = clause.split_at(split);
        if !who.chars().all(|c| "ugoa".contains(c)) {
            return None;
        }
        let all = who.is_empty() || who.contains('a');
        while let Some(operator) = rest.chars().next() {
            let end = rest[1..].find(['+', '-', '=']).map_or(rest.len(), |at| at + 1);
            let letters = &rest[1..end];
            rest = &rest[end..];
            for (class, shift, special) in [('u', 6, 0o4000), ('g', 3, 0o2000), ('o', 0, 0o1000)] {
                if !all && !who.contains(class) {
                    continue;
                }
                let mut bits = 0;
                for letter in letters.chars() {
                    bits |= match letter {
                        'r' => 4 << shift,
                        'w' => 2 << shift,
                        'x' => 1 << shift,
                        'X' if is_folder || mode & 0o111 != 0 => 1 << shift,
                        's' if class != 'o' => special,
                        't' if class == 'o' => special,
                        'X' | 's' | 't' => 0,
                        'u' => ((mode >> 6) & 7) << shift,
                        'g' => ((mode >> 3) & 7) << shift,
                        'o' => (mode & 7) << shift,
                        _ => return None,
                    };
                }
                // As in `chmod`, the umask applies only to clauses without a class, such as `+w`.
                if who.is_empty() {
                    bits &= !umask;
                }
                mode = match operator {
                    '+' => mode | bits,
                    '-' => mode & !bits,
                    _ => (mode & !((7 << shift) | special)) | bits,
                };
            }
        }
    }
    Some(mode)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn modes_are_read_as_ansible_reads_them() {
        const FILE: bool = false;
        const FOLDER: bool = true;
        let mode = |value: Value, current, is_folder| {
            Mode::parse(&value).unwrap().apply(current, is_folder, 0o022)
        };
        assert_eq!(mode(json!("755"), 0, FILE), 0o755);
        assert_eq!(mode(json!("0644"), 0, FILE), 0o644);
        assert_eq!(mode(json!(0o755), 0, FILE), 0o755);
        // YAML reads `mode: 755` as a decimal number.
        assert_eq!(mode(json!(755), 0, FILE), 0o1363);
        assert_eq!(mode(json!("u=rwX,g=rX,o="), 0o644, FILE), 0o640);
        assert_eq!(mode(json!("u=rwX,g=rX,o="), 0o644, FOLDER), 0o750);
        assert_eq!(mode(json!("+x"), 0o644, FILE), 0o755);
        assert_eq!(mode(json!("a+w"), 0o644, FILE), 0o666);
        assert_eq!(mode(json!("g-w,u+s"), 0o664, FILE), 0o4644);
        assert_eq!(mode(json!("g=u"), 0o700, FILE), 0o770);
        assert_eq!(mode(json!("u=rw,g=u"), 0o700, FILE), 0o660);
        assert_eq!(mode(json!("u=rwx,g=X"), 0o600, FILE), 0o710);
        assert_eq!(mode(json!("o=rx"), 0o1777, FOLDER), 0o775);
        assert_eq!(mode(json!("a=rwx,+t"), 0o700, FOLDER), 0o1777);
        for bad in ["rwx", "u+q", "99", "100644"] {
            assert!(Mode::parse(&json!(bad)).is_err(), "{bad}");
        }
        for bad in [json!(99999), json!([])] {
            assert!(Mode::parse(&bad).is_err(), "{bad}");
        }
    }
}
