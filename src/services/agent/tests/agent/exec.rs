//! Commands in a running task.

use super::{start_agent, wait_for_pid};
use crate::support::cluster::{AgentProcess, Cluster, client};
use crate::support::{eventually, is_alive};
use http::StatusCode;
use mesoform_identity::Role;
use mesoform_mesos::TaskState;
use mesoform_streams::agent::{CUSTOM_EXEC_PATH, EXEC_PATH, Exec, FORWARD_PATH, TaskRef};
use mesoform_streams::exec::{
    CHUNK_SIZE, Command, Frame, FrameReader, INPUT_WINDOW, Message, Overrides, PROTOCOL, Terminal,
    WindowSize,
};
use reqwest::Upgraded;
use tokio::io::{ReadHalf, WriteHalf};

struct Session {
    reader: FrameReader<ReadHalf<Upgraded>>,
    writer: WriteHalf<Upgraded>,
    stdout: Vec<u8>,
    stderr: Vec<u8>,
}

fn shell(line: &str) -> Command {
    Command { arguments: ["sh", "-c", line].map(str::to_owned).into(), ..Command::default() }
}

async fn request(client: &reqwest::Client, url: String, command: Command) -> reqwest::Response {
    let task = TaskRef { framework: "f".into(), task: "web.1".into(), run: 0 };
    let request = client.post(url).header("connection", "upgrade").header("upgrade", PROTOCOL);
    request.json(&Exec { task, command }).send().await.unwrap()
}

impl Session {
    async fn open(cluster: &Cluster, agent: &AgentProcess, command: Command) -> Self {
        let client = cluster.client(Role::Scheduler, "s1");
        let path = if command.is_custom() { CUSTOM_EXEC_PATH } else { EXEC_PATH };
        let response = request(&client, format!("https://{}{path}", agent.api), command).await;
        assert_eq!(response.status(), StatusCode::SWITCHING_PROTOCOLS);
        let (reader, writer) = tokio::io::split(response.upgrade().await.unwrap());
        Self { reader: FrameReader::new(reader), writer, stdout: Vec::new(), stderr: Vec::new() }
    }

    async fn send(&mut self, frame: impl Into<Frame>) {
        frame.into().write_to(&mut self.writer).await.unwrap();
    }

    /// Reads one frame, and returns the exit if it is that.
    async fn receive(&mut self) -> Option<(u8, Option<String>)> {
        match self.reader.read().await.unwrap() {
            Frame::Stdout(bytes) => self.stdout.extend(bytes),
            Frame::Stderr(bytes) => self.stderr.extend(bytes),
            Frame::Message(Message::Exit { code, error }) => return Some((code, error)),
            _ => {}
        }
        None
    }

    async fn expect_output(&mut self, text: &str) {
        while !String::from_utf8_lossy(&self.stdout).contains(text) {
            assert_eq!(self.receive().await, None, "{}", String::from_utf8_lossy(&self.stdout));
        }
    }

    async fn exit(&mut self) -> (u8, Option<String>) {
        loop {
            if let Some(exit) = self.receive().await {
                return exit;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_gets_pipes_and_the_environment_of_the_task() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("web.1", "exec sleep 1000").await;
    let line = r#"cat; [ "$PWD" = "$MESOS_SANDBOX" ] && echo "in the sandbox$LEAKED" >&2; exit 7"#;
    let mut session = Session::open(&cluster, &agent, shell(line)).await;
    let bytes: Vec<u8> = (0..=255).collect();
    session.send(Frame::Stdin(bytes.clone().into())).await;
    session.send(Message::EndOfInput).await;
    assert_eq!(session.exit().await, (7, None));
    assert_eq!((session.stdout, session.stderr), (bytes, b"in the sandbox\n".into()));

    // The child keeps the pipe open.
    let line = "sleep 1000 & head -c 3000000 /dev/zero; kill -9 $$";
    let mut session = Session::open(&cluster, &agent, shell(line)).await;
    assert_eq!((session.exit().await, session.stdout.len()), ((137, None), 3_000_000));

    let missing = Command { arguments: vec!["no-such-program".into()], ..Command::default() };
    let exit = Session::open(&cluster, &agent, missing).await.exit().await;
    assert_eq!(exit, (127, Some("command not found: no-such-program".into())));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plain_command_takes_variables_and_a_folder_but_no_other_user() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("web.1", "exec sleep 1000").await;
    let run = async |overrides| {
        let command = Command { overrides, ..shell(r#"echo "$HOME in $(pwd)""#) };
        let mut session = Session::open(&cluster, &agent, command).await;
        let (code, error) = session.exit().await;
        (code, error.unwrap_or_else(|| String::from_utf8(session.stdout).unwrap()))
    };
    let in_folder =
        |folder: &str| Overrides { workdir: Some(folder.into()), ..Overrides::default() };
    let variables = [("HOME".to_owned(), "a b=c".to_owned())].into();
    assert_eq!(run(Overrides { variables, ..in_folder("/") }).await, (0, "a b=c in /\n".into()));
    let refusal = "missing: no such folder, or the task's user may not enter it";
    assert_eq!(run(in_folder("missing")).await, (126, refusal.into()));
    let (code, error) =
        run(Overrides { user: Some("daemon".into()), ..Overrides::default() }).await;
    assert!(code == 125 && error.starts_with("another user needs a container"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_certificates_of_the_control_plane_may_forward_or_run_custom_commands() {
    let (cluster, _master, agent) = start_agent().await;
    for path in [FORWARD_PATH, CUSTOM_EXEC_PATH] {
        for (client, scheme) in [(client(), "http"), (cluster.client(Role::Agent, "h1"), "https")] {
            let response =
                request(&client, format!("{scheme}://{}{path}", agent.api), shell("true"));
            assert_eq!(response.await.status(), StatusCode::FORBIDDEN, "{scheme} {path}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_terminal_has_a_size_and_sends_signals() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("web.1", "exec sleep 1000").await;
    let terminal = Terminal { name: "vt100".into(), size: WindowSize { rows: 30, columns: 90 } };
    let line = "echo $TERM $(stty size); read line; stty size; exec cat";
    let command = Command { terminal: Some(terminal), ..shell(line) };
    let mut session = Session::open(&cluster, &agent, command).await;
    session.expect_output("vt100 30 90\r\n").await;
    session.send(Message::Resize(WindowSize { rows: 40, columns: 100 })).await;
    session.send(Frame::Stdin("\r".into())).await;
    session.expect_output("40 100\r\n").await;
    session.send(Frame::Stdin("\x03".into())).await;
    assert_eq!(session.exit().await, (130, None));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_ends_with_its_client_even_if_it_reads_no_input() {
    let (cluster, mut master, agent) = start_agent().await;
    master.run("web.1", "echo $$ > task; exec sleep 1000").await;
    let line = "trap '' HUP; sleep 1000 & echo $! > child; echo $$ > command; wait";
    let mut session = Session::open(&cluster, &agent, shell(line)).await;
    let [task, child, command] =
        ["task", "child", "command"].map(|name| wait_for_pid(&agent, name));
    for _ in 0..INPUT_WINDOW {
        session.send(Frame::Stdin(vec![0; CHUNK_SIZE].into())).await;
    }
    drop(session);
    eventually("the command ends", || (!is_alive(command) && !is_alive(child)).then_some(()));
    assert!(is_alive(task));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_certificates_of_the_control_plane_may_run_commands() {
    let (cluster, _master, agent) = start_agent().await;
    for (client, scheme, status) in [
        (client(), "http", StatusCode::FORBIDDEN),
        (cluster.client(Role::Agent, "h1"), "https", StatusCode::FORBIDDEN),
        (cluster.client(Role::Quorum, "q1"), "https", StatusCode::FORBIDDEN),
        // The task does not run.
        (cluster.client(Role::Master, "m2"), "https", StatusCode::CONFLICT),
    ] {
        let url = format!("{scheme}://{}{EXEC_PATH}", agent.api);
        assert_eq!(request(&client, url, shell("true")).await.status(), status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_runs_in_the_latest_task_with_an_id() {
    let (cluster, mut master, agent) = start_agent().await;
    master.launch("web.1", "true");
    master.expect("web.1", TaskState::Finished).await;
    master.run("web.1", "exec sleep 1000").await;
    let mut session = Session::open(&cluster, &agent, shell("exit 7")).await;
    assert_eq!(session.exit().await, (7, None));
}
