//! Asks for confirmation before irreversible actions.

use crate::render::one_line;
use std::io::{BufRead, IsTerminal, Write};

/// A confirmation prompt: the lines to print first, the question, and the answer that confirms the action.
pub struct Confirmation {
    pub lines: Vec<String>,
    pub question: String,
    pub answer: String,
}

/// Asks on a separate thread, so that Ctrl-C works meanwhile.
pub async fn confirm(question: Confirmation) -> bool {
    ask(question.lines, question.question).await == Some(question.answer)
}

/// Asks whether to accept the consequences in `lines`. Without any, or without a terminal, the answer is yes.
pub async fn confirm_on_terminal(lines: Vec<String>) -> bool {
    let (question, answer) = ("Enter yes to continue".to_owned(), "yes".to_owned());
    lines.is_empty() || !has_terminal() || confirm(Confirmation { lines, question, answer }).await
}

/// Also asks if standard input is a pipe, such as the value of a secret. `None`: nobody can answer.
pub async fn confirm_beside_input(line: String) -> Option<bool> {
    if has_terminal() {
        return Some(confirm_on_terminal(vec![line]).await);
    }
    let terminal =
        std::fs::File::open("/dev/tty").ok().filter(|_| std::io::stderr().is_terminal())?;
    print(&format!("{}\nEnter yes to continue: ", one_line(&line)));
    let read = move || {
        std::io::BufReader::new(terminal)
            .lines()
            .next()
            .is_some_and(|it| it.is_ok_and(|it| it.trim() == "yes"))
    };
    Some(tokio::task::spawn_blocking(read).await.unwrap_or(false))
}

/// Returns the answer to an open question; `None` at the end of the input.
pub async fn ask(lines: Vec<String>, question: String) -> Option<String> {
    tokio::task::spawn_blocking(move || read_answer(&lines, &question)).await.ok()?
}

/// Whether a person can see a question, and answer it.
pub fn has_terminal() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

/// Without a terminal, there is no answer.
fn read_answer(lines: &[String], question: &str) -> Option<String> {
    for line in lines {
        print(&format!("{}\n", one_line(line)));
    }
    if !std::io::stdin().is_terminal() {
        print("standard input is not a terminal; use --yes to confirm\n");
        return None;
    }
    print(&format!("{}: ", one_line(question)));
    Some(std::io::stdin().lock().lines().next()?.ok()?.trim().to_owned())
}

/// Locks stderr only while it writes, not while waiting for the answer, so that the Ctrl-C handler can print.
fn print(text: &str) {
    let mut err = std::io::stderr().lock();
    let _ = err.write_all(text.as_bytes()).and_then(|()| err.flush());
}
