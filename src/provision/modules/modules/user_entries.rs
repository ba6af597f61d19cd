//! The entries of users in `/etc/passwd` and `/etc/shadow`.

use crate::error::Result;
use crate::system::{Account, Attributes};
use crate::{Arguments, Command, ModuleError, System};
use mesoform_value::text::to_bytes;
use std::path::Path;

/// Whether `/etc/shadow` can contain this text as a password: a hash of `crypt`, or a no-password marker.
pub fn is_password_hash(text: &str) -> bool {
    let fields: Vec<&str> = text.split('$').collect();
    let [_, method, .., hash] = fields[..] else {
        return matches!(text, "" | "!" | "*" | "*************");
    };
    // MD5 has method 1, SHA-256 has 5, SHA-512 has 6, and yescrypt has `y`.
    let length = match method {
        "1" => 22,
        "5" | "y" => 43,
        "6" => 86,
        _ => hash.len(),
    };
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '/' | '=');
    hash.len() == length && hash.chars().all(is_allowed)
}

/// Changes an account with options of `usermod`. On hosts without `usermod`, such as those with
/// BusyBox, edits `/etc/passwd` directly if the options change only its fields.
pub fn change_account(name: &str, options: &[String], system: &mut System) -> Result<()> {
    if system.which("usermod").is_none()
        && let Some(fields) = passwd_fields(options)
    {
        let path = Path::new("/etc/passwd");
        let text = system.read_text(path)?;
        let edited = text.and_then(|text| with_fields(&text, name, &fields));
        let failed =
            || ModuleError::new(format!("the line of {name} in /etc/passwd cannot be changed"));
        let edited = edited.ok_or_else(failed)?;
        return system.write(path, &to_bytes(&edited), &Attributes::default()).map(drop);
    }
    let command = Command::new("usermod").args(options).args([name]);
    system.run_change(&command).map(drop).map_err(|error| error.with_package("shadow"))
}

/// The fields of `/etc/passwd` that these options of `usermod` change, as zero-based indexes with new values. `None` if
/// an option changes anything else.
fn passwd_fields(options: &[String]) -> Option<Vec<(usize, &str)>> {
    let fields = options.chunks(2).map(|option| match option {
        [name, value] if name == "-c" => Some((4, value.as_str())),
        [name, value] if name == "-d" => Some((5, value.as_str())),
        [name, value] if name == "-s" => Some((6, value.as_str())),
        _ => None,
    });
    fields.collect()
}

/// Replaces fields in the line of a user. `None` if there is no such line, or if a value
/// contains a colon or a line break.
fn with_fields(passwd: &str, name: &str, fields: &[(usize, &str)]) -> Option<String> {
    if fields.iter().any(|(_, value)| value.contains([':', '\n'])) {
        return None;
    }
    let mut is_found = false;
    let line = |line: &str| {
        let mut parts: Vec<&str> = line.split(':').collect();
        if parts.len() != 7 || parts[0] != name {
            return line.to_owned();
        }
        is_found = true;
        for (number, value) in fields {
            parts[*number] = *value;
        }
        parts.join(":")
    };
    let text = passwd.split('\n').map(line).collect::<Vec<_>>().join("\n");
    is_found.then_some(text)
}

/// Sets the days after which a password expires. `chage` stores them in fields of `/etc/shadow`.
pub fn set_password_age(name: &str, arguments: &Arguments, system: &System) -> Result<bool> {
    let mut args = Vec::new();
    for (argument, field, option) in [
        ("password_expire_min", 3, "-m"),
        ("password_expire_max", 4, "-M"),
        ("password_expire_warn", 5, "-W"),
        ("password_expire_account_disable", 6, "-I"),
    ] {
        let wanted = arguments.integer(argument).map(|days| days.to_string());
        let wanted =
            wanted.filter(|wanted| shadow_field(name, field, system).as_ref() != Some(wanted));
        args.extend(wanted.into_iter().flat_map(|wanted| [option.to_owned(), wanted]));
    }
    if !args.is_empty() {
        let command = Command::new("chage").args(&args).args([name]);
        system.run_change(&command).map_err(|error| error.with_package("shadow"))?;
    }
    Ok(!args.is_empty())
}

/// Sets the password hash of a user. Passes the hash to `chpasswd` on standard input, since all
/// users can read the arguments of a process.
pub fn set_password(name: &str, hash: &str, system: &System) -> Result<()> {
    let line = format!("{name}:{hash}\n");
    system.run_change(&Command::new("chpasswd").args(["-e"]).stdin_text(&line)).map(drop)
}

/// The index of the password hash in a line of `/etc/shadow`.
pub const PASSWORD_FIELD: usize = 1;

/// The index of the expiry date in a line of `/etc/shadow`.
const EXPIRY_FIELD: usize = 7;

/// A field of a user's line in `/etc/shadow`, counted from 0.
pub fn shadow_field(name: &str, field: usize, system: &System) -> Option<String> {
    let file = system.read(Path::new("/etc/shadow")).ok()??;
    mesoform_hostfiles::shadow_field(&String::from_utf8_lossy(&file), name, field)
        .map(str::to_owned)
}

/// When the account expires, in the format of [`expiry`]. `None` if `/etc/shadow` cannot be read.
pub fn expiry_date(account: &Account, system: &System) -> Option<String> {
    let days = shadow_field(&account.name, EXPIRY_FIELD, system)?;
    match days.parse::<i64>() {
        Ok(days) => expiry(&days.saturating_mul(86_400).to_string()),
        Err(_) => Some(String::new()),
    }
}

/// Formats a Unix timestamp as a date. Empty for a negative number: the account does not expire.
pub fn expiry(seconds: &str) -> Option<String> {
    let seconds: f64 = seconds.parse().ok()?;
    if seconds < 0.0 {
        return Some(String::new());
    }
    let time = jiff::Timestamp::from_second(seconds as i64).ok()?;
    Some(time.strftime("%Y-%m-%d").to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unhashed_passwords_are_recognised() {
        let hash = crate::password_hash("secret", "sha512", "salt", Some(1000)).unwrap();
        for (text, is_hash) in
            [(&hash[..], true), ("!", true), ("secret", false), ("$6$salt$short", false)]
        {
            assert_eq!(is_password_hash(text), is_hash, "{text}");
        }
    }

    #[test]
    fn fields_of_passwd_change_without_usermod() {
        let options = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let usermod_options = options("-c Joe -d /srv/joe -s /bin/ash");
        let passwd = "root:x:0:0:root:/root:/bin/sh\njoe:x:7:7::/home/joe:/bin/sh\njoey:x:8:8:::\n";
        assert_eq!(
            with_fields(passwd, "joe", &passwd_fields(&usermod_options).unwrap()).unwrap(),
            passwd.replace("7::/home/joe:/bin/sh", "7:Joe:/srv/joe:/bin/ash")
        );
        assert_eq!(with_fields(passwd, "ann", &[(4, "Ann")]), None);
        assert_eq!(with_fields(passwd, "joe", &[(4, "Joe:/:/bin/sh\nroot2:")]), None);
        for more in ["-u 7 -o -c Joe", "-d /srv/joe -m -s /bin/ash", "-c Joe -e 2030-01-01"] {
            assert_eq!(passwd_fields(&options(more)), None, "{more}");
        }
    }
}
