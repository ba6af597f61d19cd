//! Reads logins from a netrc file, in the format that Python accepts.

use std::collections::HashMap;
use std::path::PathBuf;

/// `environment` is that of the task.
pub fn path(environment: &[(String, String)]) -> Option<PathBuf> {
    let variable = |name: &str| {
        let of_task = environment.iter().rfind(|(key, _)| key == name);
        of_task.map(|(_, value)| value.into()).or_else(|| std::env::var_os(name)).map(PathBuf::from)
    };
    variable("NETRC").or_else(|| Some(variable("HOME")?.join(".netrc")))
}

/// The user and the password for a host. `None` also for an invalid file.
pub fn login(mut text: &str, host: &str) -> Option<(String, String)> {
    let (mut logins, mut machine) = (HashMap::<_, (String, String)>::new(), None);
    while let Some(keyword) = next_word(&mut text) {
        match keyword.as_str() {
            "machine" => machine = next_word(&mut text),
            "default" => machine = Some(keyword),
            "login" | "user" => {
                logins.entry(machine.clone()?).or_default().0 = next_word(&mut text)?
            }
            "password" => logins.entry(machine.clone()?).or_default().1 = next_word(&mut text)?,
            "account" => drop(next_word(&mut text)),
            "macdef" => text = text.split_once("\n\n").unwrap_or_default().1,
            _ if keyword.starts_with('#') => text = text.split_once('\n').unwrap_or_default().1,
            _ => return None,
        }
    }
    let login = logins.remove(host).or_else(|| logins.remove("default"));
    login.filter(|(user, password)| !user.is_empty() && !password.is_empty())
}

fn next_word(text: &mut &str) -> Option<String> {
    let start = Some(text.trim_ascii_start()).filter(|rest| !rest.is_empty())?;
    let quoted = start.strip_prefix('"');
    let (mut word, mut characters) = (String::new(), quoted.unwrap_or(start).chars());
    while quoted.is_some() || !characters.as_str().starts_with([' ', '\t', '\r', '\n']) {
        match characters.next() {
            Some('"') if quoted.is_some() => break,
            Some('\\') => word.extend(characters.next()),
            Some(character) => word.push(character),
            None => break,
        }
    }
    *text = characters.as_str();
    Some(word)
}

#[cfg(test)]
mod tests {
    use super::login;

    #[test]
    fn logins_are_found_by_host() {
        let text = "#\nmachine a login ann password #ä\\ b # note\r\nmacdef m\nlogin x\n\n\
                    machine b\n\tuser bob password \"two words\"\ndefault login any password p";
        let found =
            ["a", "b", "c"].map(|host| login(text, host).map(|it| it.0 + ":" + &it.1).unwrap());
        assert_eq!(found, ["ann:#ä b", "bob:two words", "any:p"]);
        for (end, _) in text.char_indices() {
            assert_eq!(login(&text[..end], "c"), None, "{}", &text[..end]);
        }
    }
}
