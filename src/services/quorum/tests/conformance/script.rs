//! Reads and runs the files of requests and responses.
//!
//! `== title` begins a case. Requests are not indented, and each response follows its request,
//! indented by two spaces. For an intended difference, the lines of the response begin with
//! `etcd: ` or `mesoform: `, and the line with the reason begins with `because: `.

use super::engine::Engine;
use super::parser;
use super::request::EtcdRequest;
use super::show::Show;
use super::streams::Streams;
use crate::common::TEST_TIMEOUT;
use std::fmt::Write;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

const ETCD_MARKER: &str = "etcd: ";
const MESOFORM_MARKER: &str = "mesoform: ";
const REASON_MARKER: &str = "because: ";

/// The maximum number of times that a file is run against a follower. A run is repeated if it fails
/// and there was an election.
const ATTEMPTS: usize = 10;

/// After this time a membership change is sent to etcd again. etcd's Raft drops a change that
/// follows another one too quickly, and then never answers the request.
const MEMBER_CHANGE_TIMEOUT: Duration = Duration::from_secs(2);

/// A placeholder for the id of the tested member.
const OWN_ID: &str = "ITSELF";

/// If this variable is set, etcd's responses are written to the files.
const RECORD_VAR: &str = "MESOFORM_RECORD_ANSWERS";

/// A part of a file.
enum Line {
    /// A comment or an empty line.
    Text(String),
    /// The title of a test case, without `== `.
    Case(String),
    /// A request with its response. Both can have several lines.
    Request(Request),
}

struct Request {
    text: String,
    answer: Vec<String>,
}

impl Request {
    /// The expected response of a server.
    fn expected_answer(&self, is_etcd: bool) -> Vec<String> {
        if !self.has_intended_difference() {
            return self.answer.clone();
        }
        let side = if is_etcd { ETCD_MARKER } else { MESOFORM_MARKER };
        self.answer.iter().filter_map(|line| line.strip_prefix(side)).map(str::to_owned).collect()
    }

    fn has_intended_difference(&self) -> bool {
        self.answer.iter().any(|line| line.starts_with(REASON_MARKER))
    }

    /// Records etcd's response.
    fn record(&mut self, answer: Vec<String>) {
        if self.has_intended_difference() {
            self.answer.retain(|line| !line.starts_with(ETCD_MARKER));
            let answer: Vec<String> =
                answer.iter().map(|line| format!("{ETCD_MARKER}{line}")).collect();
            self.answer.splice(0..0, answer);
        } else {
            self.answer = answer;
        }
    }
}

/// Like [`compare`], with a follower. Repeats the file if there was an election, which can happen on a busy machine and
/// changes the responses.
pub async fn compare_without_elections(subject: &'static str) {
    for _ in 0..ATTEMPTS {
        let engine = Arc::new(Engine::a_follower().await);
        let before = engine.term().await;
        let compared_engine = engine.clone();
        let compare_result =
            tokio::spawn(async move { compare(subject, &compared_engine).await }).await;
        match compare_result {
            Ok(()) => return,
            Err(error) if engine.term().await == before => {
                std::panic::resume_unwind(error.into_panic());
            }
            Err(_) => println!("there was an election: sending the requests again"),
        }
    }
    panic!("there were elections in all of {ATTEMPTS} attempts");
}

/// Sends all requests of `answers/<subject>.txt` to a server, and compares the responses.
pub async fn compare(subject: &str, engine: &Engine) {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join(format!("tests/conformance/answers/{subject}.txt"));
    let text = std::fs::read_to_string(&path).unwrap();
    let mut lines = parse(&text);
    let recording = engine.is_etcd() && std::env::var_os(RECORD_VAR).is_some();
    let mut mismatches = String::new();
    let (mut show, mut streams) = (engine.reset().await, Streams::default());
    let mut case = String::new();
    for line in &mut lines {
        match line {
            Line::Text(_) => {}
            Line::Case(name) => {
                case.clone_from(name);
                streams = Streams::default();
                show = engine.reset().await;
            }
            Line::Request(request) => {
                let answer = execute(&request.text, engine, &mut streams, show).await;
                let wanted = request.expected_answer(engine.is_etcd());
                if recording {
                    request.record(answer);
                } else if answer != wanted {
                    let (wanted, answer) = (wanted.join("\n  "), answer.join("\n  "));
                    let text = &request.text;
                    writeln!(
                        mismatches,
                        "{case}: {text}\n wanted\n  {wanted}\n found\n  {answer}\n"
                    )
                    .unwrap();
                }
            }
        }
    }
    if recording {
        std::fs::write(&path, to_text(&lines)).unwrap();
    }
    assert!(mismatches.is_empty(), "{subject} of {}:\n{mismatches}", engine.name());
}

async fn execute(text: &str, engine: &Engine, streams: &mut Streams, show: Show) -> Vec<String> {
    let text_with_id = match text.contains(OWN_ID) {
        true => text.replace(OWN_ID, &engine.member_id().await.cast_signed().to_string()),
        false => text.to_owned(),
    };
    let words = parser::read_request(&text_with_id);
    let mut client = engine.client();
    if let Some(lines) = streams.execute(&words, &mut client, show).await {
        return lines;
    }
    let may_be_dropped = engine.is_etcd() && text.starts_with("member-");
    let limit = if may_be_dropped { MEMBER_CHANGE_TIMEOUT } else { TEST_TIMEOUT };
    loop {
        let request = EtcdRequest::read(&words, show.base);
        match timeout(limit, request.send(&mut client, show)).await {
            Ok(answer) => return answer,
            Err(_) => assert!(may_be_dropped, "{} does not answer: {text}", engine.name()),
        }
    }
}

fn parse(text: &str) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    for line in text.lines() {
        let open = matches!(lines.last(), Some(Line::Request(r)) if !parser::is_complete(&r.text));
        match (lines.last_mut(), line.strip_prefix("  ")) {
            (Some(Line::Request(request)), _) if open => {
                request.text.push('\n');
                request.text.push_str(line);
            }
            (Some(Line::Request(request)), Some(answer)) => request.answer.push(answer.to_owned()),
            _ if line.starts_with("== ") => lines.push(Line::Case(line[3..].to_owned())),
            _ if line.is_empty() || line.starts_with('#') => {
                lines.push(Line::Text(line.to_owned()))
            }
            _ => {
                lines.push(Line::Request(Request { text: line.to_owned(), answer: Vec::new() }));
            }
        }
    }
    lines
}

fn to_text(lines: &[Line]) -> String {
    let mut text = String::new();
    for line in lines {
        match line {
            Line::Text(line) => writeln!(text, "{line}").unwrap(),
            Line::Case(name) => writeln!(text, "== {name}").unwrap(),
            Line::Request(request) => {
                writeln!(text, "{}", request.text).unwrap();
                for line in &request.answer {
                    writeln!(text, "  {line}").unwrap();
                }
            }
        }
    }
    text
}
