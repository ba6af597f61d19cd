use super::command::{
    no_command, result_without_run, times_since, with_output, without_empty_ends, working_folder,
};
use crate::error::Result;
use crate::system::{MAX_OUTPUT, Output, System, TerminalEvent, TerminalProcess};
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Pattern, split_words, text_of,
};
use mesoform_value::text::{from_bytes, to_bytes};
use serde_json::Value;
use std::time::{Duration, Instant};

/// Runs a program in a pseudo-terminal, and responds to its prompts.
pub struct Expect;

/// The pause before each answer. Some programs discard input that arrives after their prompt but
/// before they disable echo.
const ANSWER_DELAY: Duration = Duration::from_millis(50);
/// Prompts are searched only in this many bytes at the end of the output.
const SEARCHED_BYTES: usize = 8 * 1024;

impl Module for Expect {
    fn names(&self) -> &'static [&'static str] {
        &["expect"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        const ALL: &[&[Argument]] = &[&[
            Argument::text("command").required(),
            Argument::map("responses").required(),
            Argument::integer("timeout").default("30").nullable(),
            Argument::flag("echo"),
            Argument::path("chdir"),
            Argument::path("creates"),
            Argument::path("removes"),
        ]];
        ALL
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let line = arguments.value("command");
        let words = split_words(&line)?;
        let (program, rest) = words.split_first().ok_or_else(no_command)?;
        let responses = arguments.map("responses").unwrap_or_default();
        let prompts = responses.iter().map(|(text, answers)| Prompt::new(text, answers));
        let mut prompts = prompts.collect::<Result<Vec<Prompt>>>()?;
        let outcome = Outcome::new(false).with("cmd", line);
        if let Some(skipped) = result_without_run(&outcome, arguments, system)? {
            return Ok(skipped);
        }
        let command =
            Command { folder: working_folder(arguments)?, ..Command::new(program).args(rest) };
        let is_unlimited = arguments.any("timeout").is_some_and(Value::is_null);
        let timeout = (!is_unlimited).then(|| arguments.seconds("timeout"));

        let begin = jiff::ZonedDateTime::now();
        let mut process = system.start_in_terminal(&command, arguments.flag("echo"))?;
        let deadline = || system.deadline(timeout);
        let (text, has_ended) = answer(&mut process, &mut prompts, &deadline)?;
        let code = if has_ended { process.finish(deadline()) } else { None };
        let outcome = Outcome { changed: true, ..outcome }.with_all(times_since(&begin));
        let stdout = to_bytes(&text).into_owned();
        let output = Output { code: code.unwrap_or(-1), stdout, stderr: Vec::new() };
        let outcome = with_output(without_empty_ends(output), outcome);
        Ok(match code {
            Some(_) => outcome,
            None => outcome.with("rc", Value::Null).with("msg", "command exceeded timeout"),
        })
    }
}

struct Prompt {
    /// The regular expression as given in the task.
    text: String,
    pattern: Pattern,
    answers: Box<dyn Iterator<Item = String>>,
}

impl Prompt {
    /// A list of answers is used in order. A single answer is repeated for each match.
    fn new(text: &str, answers: &Value) -> Result<Self> {
        let line = |answer: &Value| format!("{}\n", text_of(answer).trim_end_matches('\n'));
        Ok(Self {
            text: text.to_owned(),
            pattern: Pattern::with_flags(text, "s")?,
            answers: match answers {
                Value::Array(list) => {
                    Box::new(list.iter().map(line).collect::<Vec<_>>().into_iter())
                }
                single => Box::new(std::iter::repeat(line(single))),
            },
        })
    }
}

/// Answers a program's prompts until the program exits. Returns the output, and whether the program
/// exited before the timeout. The timeout restarts after each answer.
fn answer(
    process: &mut TerminalProcess,
    prompts: &mut [Prompt],
    deadline: &dyn Fn() -> Option<Instant>,
) -> Result<(String, bool)> {
    let (mut output, mut incomplete) = (String::new(), Vec::new());
    // The offset just after the last answered prompt.
    let mut answered = 0;
    let mut current_deadline = deadline();
    loop {
        let unanswered = &output[answered..];
        if let Some((prompt, length)) = find_prompt(prompts, unanswered) {
            let Some(answer) = prompt.answers.next() else {
                let (prompt, output) = (&prompt.text, &unanswered[..length]);
                return Err(ModuleError::new(format!(
                    "No remaining responses for '{prompt}', output was '{output}'"
                )));
            };
            std::thread::sleep(ANSWER_DELAY);
            process.send(&answer);
            answered += length;
            current_deadline = deadline();
            continue;
        }
        match process
            .next_event(current_deadline)
            .map_err(ModuleError::io("cannot use", "a terminal"))?
        {
            TerminalEvent::Output(new) => {
                incomplete.extend(new);
                drain_utf8(&mut incomplete, &mut output);
            }
            TerminalEvent::End => return Ok((output, true)),
            TerminalEvent::Timeout => return Ok((output, false)),
        }
        if output.len() > MAX_OUTPUT {
            return Err(ModuleError::new("the command has printed more than 64 MiB"));
        }
    }
}

/// Returns the prompt whose pattern matches earliest in `text`, and the end offset of the match.
fn find_prompt<'a>(prompts: &'a mut [Prompt], text: &str) -> Option<(&'a mut Prompt, usize)> {
    let begin = text.len().saturating_sub(SEARCHED_BYTES);
    let begin = (begin..text.len()).find(|at| text.is_char_boundary(*at))?;
    let found = prompts.iter_mut().filter_map(|prompt| {
        let range = prompt.pattern.find_from(text, begin).filter(|range| !range.is_empty())?;
        Some((prompt, range))
    });
    let (prompt, range) = found.min_by_key(|(_, range)| range.start)?;
    Some((prompt, range.end))
}

/// Decodes `bytes` as UTF-8 and appends it to `text`. An incomplete trailing character stays in `bytes`.
fn drain_utf8(bytes: &mut Vec<u8>, text: &mut String) {
    let length = match std::str::from_utf8(bytes) {
        // A character at the end is not complete yet.
        Err(error) if error.error_len().is_none() => error.valid_up_to(),
        _ => bytes.len(),
    };
    text.push_str(&from_bytes(&bytes[..length]));
    bytes.drain(..length);
}
