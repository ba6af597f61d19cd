//! Docker's `-i` after `app exec` and `app run`, where `-i` names an inventory.

use clap::error::ErrorKind;
use std::ffi::OsString;
use std::path::Path;

/// Accepts `-it` and its other spellings for `app exec`, unless they can name an inventory.
///
/// # Errors
/// `-i` is followed by a word that is more likely an app.
pub fn rewrite(args: &mut Vec<OsString>) -> Result<(), clap::Error> {
    let word = |args: &[OsString], at: usize| Some(args.get(at)?.to_str()?.to_owned());
    let command = word(args, 2).filter(|_| word(args, 1).as_deref() == Some("app"));
    let Some(command @ ("exec" | "run")) = command.as_deref() else { return Ok(()) };
    // Docker's options come before the id.
    let is_option =
        |arg: &&OsString| arg.to_str().is_some_and(|it| it.starts_with('-') && it != "--");
    let options = 3..3 + args.iter().skip(3).take_while(is_option).count();
    for at in options {
        let (option, next) = (word(args, at).unwrap_or_default(), word(args, at + 1));
        let next = next.unwrap_or_default();
        let rest = match option.as_str() {
            "-it" | "-iT" if !is_inventory(&option[2..]) => Some(&option[2..]),
            "-ti" | "-Ti" if !is_inventory(&next) => Some(&option[1..2]),
            "-i" if next.starts_with('-') => Some(""),
            "-i" if !is_inventory(&next) && !next.contains('.') => None,
            _ => continue,
        };
        match rest.filter(|_| command == "exec") {
            Some("") => drop(args.remove(at)),
            Some(letter) => args[at] = format!("-{letter}").into(),
            None => return Err(clap::Error::raw(ErrorKind::InvalidValue, refusal(command))),
        }
        break;
    }
    Ok(())
}

fn refusal(command: &str) -> String {
    let cure = match command {
        "exec" => "`app exec` always passes the input, so leave -i out",
        _ => "a command of `app run` gets no input; `mesoform app exec ID` opens a shell",
    };
    format!("-i names an inventory, and there is none with this name\n\n  tip: {cure}\n")
}

/// A folder with a Dockerfile has the name of a service. Its programs must not run as inventory scripts.
fn is_inventory(text: &str) -> bool {
    let path = Path::new(text);
    text.contains(',') || path.exists() && !path.join("Dockerfile").exists()
}
