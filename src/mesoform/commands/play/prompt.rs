//! Prompts on the terminal.

use nix::sys::signal::{Signal, kill};
use nix::sys::termios::{
    LocalFlags, SetArg, SpecialCharacterIndices, Termios, tcgetattr, tcsetattr,
};
use nix::unistd::Pid;
use std::fs::{File, OpenOptions};
use std::io::{self, BufReader, Read as _, Write as _};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The byte that the terminal sends for Ctrl-C during a hidden prompt.
const CTRL_C: u8 = 3;
/// How long to wait for the Ctrl-C handler to end the command.
const INTERRUPT_TIMEOUT: Duration = Duration::from_secs(1);

/// The terminal of a hidden prompt, and its settings before the prompt.
static HIDDEN_PROMPT: Mutex<Option<(File, Termios)>> = Mutex::new(None);

/// Whether there is a controlling terminal for prompts. Stdin and stdout may be redirected.
pub fn has_terminal() -> bool {
    open_terminal().is_ok()
}

fn open_terminal() -> io::Result<File> {
    OpenOptions::new().read(true).write(true).open("/dev/tty")
}

/// Asks for a line. Returns `None` without a terminal.
pub fn line(text: &str) -> Option<String> {
    prompt(text, true)
}

/// Same as [`line`], without echo.
pub fn secret(text: &str) -> Option<String> {
    prompt(text, false)
}

fn prompt(text: &str, echo: bool) -> Option<String> {
    let mut terminal = open_terminal().ok()?;
    // Disable echo before printing the question, since the operator may answer at once.
    if !echo {
        hide_input(&terminal).ok()?;
    }
    let write_result = terminal.write_all(text.as_bytes());
    let read = write_result.and_then(|()| read_line(&terminal));
    if !echo {
        show_input();
        drop(terminal.write_all(b"\n"));
    }
    let answer = read.ok()?;
    if !echo && answer.last() == Some(&CTRL_C) {
        // Like the terminal, sends the signal to the whole process group.
        let _ = kill(Pid::from_raw(0), Signal::SIGINT);
        std::thread::sleep(INTERRUPT_TIMEOUT);
        return None;
    }
    let answer = String::from_utf8(answer).ok()?;
    Some(answer.trim_end_matches(['\r', '\n']).to_owned())
}

/// Switches the echo off. Ctrl-C then ends the line instead of the process, since a killed process
/// would leave the terminal without echo.
fn hide_input(terminal: &File) -> io::Result<()> {
    let original = tcgetattr(terminal)?;
    let mut hidden = original.clone();
    hidden.local_flags.remove(LocalFlags::ECHO | LocalFlags::ISIG);
    hidden.control_chars[SpecialCharacterIndices::VEOL as usize] = CTRL_C;
    let terminal = terminal.try_clone()?;
    tcsetattr(&terminal, SetArg::TCSANOW, &hidden)?;
    *HIDDEN_PROMPT.lock().unwrap_or_else(PoisonError::into_inner) = Some((terminal, original));
    Ok(())
}

/// Restores the terminal after a hidden prompt. Also called when a command ends, since a prompt may
/// still be open.
pub fn show_input() {
    let hidden = HIDDEN_PROMPT.lock().unwrap_or_else(PoisonError::into_inner).take();
    if let Some((terminal, original)) = hidden {
        let _ = tcsetattr(&terminal, SetArg::TCSANOW, &original);
    }
}

/// Discards what follows the answer to a prompt, so that the shell does not run the rest of a pasted text. Returns whether
/// there was more than empty lines.
pub fn discard_further_lines() -> io::Result<bool> {
    discard_input(&open_terminal()?)
}

fn discard_input(terminal: &File) -> io::Result<bool> {
    let original = tcgetattr(terminal)?;
    let mut raw = original.clone();
    raw.local_flags.remove(LocalFlags::ECHO | LocalFlags::ICANON | LocalFlags::ISIG);
    // The input ends after two tenths of a second without a byte.
    raw.control_chars[SpecialCharacterIndices::VMIN as usize] = 0;
    raw.control_chars[SpecialCharacterIndices::VTIME as usize] = 2;
    tcsetattr(terminal, SetArg::TCSANOW, &raw)?;
    let count =
        BufReader::new(terminal).bytes().map_while(Result::ok).filter(u8::is_ascii_graphic).count();
    tcsetattr(terminal, SetArg::TCSANOW, &original)?;
    Ok(count > 0)
}

/// Reads up to the end of the line, or up to Ctrl-C.
fn read_line(terminal: &File) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    for byte in BufReader::new(terminal).bytes() {
        let byte = byte?;
        line.push(byte);
        if [b'\n', CTRL_C].contains(&byte) {
            break;
        }
    }
    Ok(line)
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::pty::openpty;

    #[test]
    fn rest_of_a_pasted_text_is_discarded() {
        let pty = openpty(None, None).unwrap();
        let (mut operator, terminal) = (File::from(pty.master), File::from(pty.slave));
        operator.write_all(b"one\ntwo").unwrap();
        assert_eq!(read_line(&terminal).unwrap(), b"one\n");
        assert!(discard_input(&terminal).unwrap());
        assert!(!discard_input(&terminal).unwrap());
    }

    #[test]
    fn ctrl_c_ends_a_hidden_prompt() {
        let pty = openpty(None, None).unwrap();
        let (mut operator, terminal) = (File::from(pty.master), File::from(pty.slave));
        let original = tcgetattr(&terminal).unwrap();
        hide_input(&terminal).unwrap();
        assert!(!tcgetattr(&terminal).unwrap().local_flags.contains(LocalFlags::ECHO));
        for typed in [b"sesame\n".as_slice(), b"ses\x03"] {
            operator.write_all(typed).unwrap();
            assert_eq!(read_line(&terminal).unwrap(), typed);
        }
        show_input();
        let after = tcgetattr(&terminal).unwrap();
        assert_eq!(after.local_flags, original.local_flags);
        // Compare only one control character: libc's array is longer than the kernel's, so its last
        // elements are not set.
        let end_of_line = SpecialCharacterIndices::VEOL as usize;
        assert_eq!(after.control_chars[end_of_line], original.control_chars[end_of_line]);
    }
}
