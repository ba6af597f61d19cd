use super::*;

fn parse_args(args: &[&str]) -> Result<Cli, clap::Error> {
    parse(args.iter().map(OsString::from))
}

#[test]
fn definition_is_valid() {
    Cli::command().debug_assert();
}

#[test]
fn link_name_selects_service() {
    let cli = parse_args(&["/opt/mesoform/bin/mesoform-quorum", "--config", "q.yml"]).unwrap();
    assert!(matches!(cli.command, Command::Service(super::ServiceCommand::Quorum(_))));
}

#[test]
fn restart_accepts_old_service_names() {
    let cli = parse_args(&["mesoform", "restart", "zookeeper-equivalent", "-i", "h"]).unwrap();
    let Command::Restart(args) = cli.command else { panic!("{cli:?}") };
    assert_eq!(args.service, mesoform_cluster::Service::Quorum);
    assert!(parse_args(&["mesoform", "restart", "chronos"]).is_err());
}

#[test]
fn common_errors_have_a_tip() {
    for (line, tip) in [
        ("start", "a similar subcommand exists: 'up'"),
        ("statu", "'status'"),
        ("hosts lst", "'list'"),
        ("up hosts.ini", "tip: use -i hosts.ini for the inventory"),
        ("apply web.yaml", "tip: use --cloud-config web.yaml for the document"),
        ("up -i hosts.ini -b", "tip: mesoform becomes root automatically"),
        ("up -i hosts.ini --become", "tip: mesoform becomes root automatically"),
        ("up -i hosts.ini --chekc", "a similar argument exists: '--check'"),
    ] {
        let args: Vec<&str> = ["mesoform"].into_iter().chain(line.split(' ')).collect();
        let error = parse_args(&args).unwrap_err().to_string();
        assert!(error.contains(tip), "{line}: {error}");
    }
    let similar = parse_args(&["mesoform", "up", "--become"]).unwrap_err().to_string();
    assert!(!similar.contains("--ask-become-pass"), "{similar}");
    // `down` must not be suggested, since it would remove the whole cluster.
    let action = parse_args(&["mesoform", "hosts", "remove", "m1"]).unwrap_err().to_string();
    assert!(!action.contains("'down'"), "{action}");
    let hidden = parse_args(&["mesoform", "maste"]).unwrap_err().to_string();
    assert!(!hidden.contains("'master'"), "{hidden}");
}

#[test]
fn destructive_commands_are_suggested_only_for_typos() {
    let error = |line: &str| {
        let args: Vec<&str> = ["mesoform"].into_iter().chain(line.split(' ')).collect();
        parse_args(&args).unwrap_err().to_string()
    };
    for (line, destructive, tip) in [
        ("vagrant restart", "destroy", "`mesoform restart SERVICE`"),
        ("vagrant restart quorum", "destroy", "`mesoform restart SERVICE`"),
        ("vagrant stop", "destroy", "`mesoform vagrant halt`"),
        ("vagrant deploy", "destroy", "'deploy'"),
        ("hosts restart", "reinstall", "`mesoform hosts power`"),
        ("hosts install", "reinstall", "`mesoform up`"),
        ("hosts select", "delete", "'select'"),
        ("stop", "'down'", "`mesoform down --keep-data`"),
        ("download", "'down'", "'download'"),
        ("restat", "restore", "'restart'"),
    ] {
        let error = error(line);
        assert!(!error.contains(destructive) && error.contains(tip), "{line}: {error}");
    }
    for (line, meant) in
        [("vagrant destory", "'destroy'"), ("restor", "'restore'"), ("dwon", "'down'")]
    {
        assert!(error(line).contains(meant), "{line}: {}", error(line));
    }
}

#[test]
fn output_option_is_found_in_invalid_command_lines() {
    for (line, expected) in [
        ("up --output json --chekc", true),
        ("up --output=json --chekc", true),
        ("hosts list -o json --chekc", true),
        ("statsu -ojson", true),
        ("up -o text --chekc", false),
        ("backup -o json --chekc", false),
        ("backup -o json --output json --chekc", true),
        ("render --units -o json --chekc", false),
    ] {
        let args = ["mesoform"].into_iter().chain(line.split(' ')).map(OsString::from);
        assert_eq!(requests_json(args), expected, "{line}");
    }
}

/// All calls of `mesoform` in a Markdown text, after a prompt or in backticks.
fn command_lines_in(document: &str) -> Vec<String> {
    let (code, prose): (Vec<_>, Vec<_>) =
        document.split("```").enumerate().partition(|(n, _)| n % 2 == 1);
    let prompts = code
        .iter()
        .flat_map(|(_, block)| block.lines())
        .filter_map(|line| line.trim().strip_prefix("$ "));
    let quoted = prose.iter().flat_map(|(_, text)| text.split('`').skip(1).step_by(2));
    prompts.chain(quoted).filter_map(as_command_line).collect()
}

fn as_command_line(text: &str) -> Option<String> {
    const PROGRAMS: [&str; 4] =
        ["mesoform ", "/opt/mesoform/bin/mesoform ", "cargo run -- ", "cargo run --release -- "];
    let text = text.split(" #").next().unwrap_or(text).trim();
    // The command may end a pipe, also within a loop.
    let piped = text.find("| mesoform ").and_then(|at| text[at + 2..].split(';').next());
    let text = piped.unwrap_or(text);
    let args = PROGRAMS.iter().find_map(|program| text.strip_prefix(program))?;
    // A quoted argument stays one word.
    let parts = args.split('\'').enumerate();
    let args: String =
        parts.map(|(at, part)| part.replace(' ', if at % 2 == 1 { "_" } else { " " })).collect();
    Some(format!("mesoform {args}"))
}

/// The suggested commands are extracted from the string literals of `cluster::health`.
#[test]
fn commands_that_status_suggests_are_valid() {
    let cluster = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../provision/cluster");
    let files = std::fs::read_dir(cluster.join("health")).unwrap();
    let files = files.map(|entry| entry.unwrap().path()).chain([cluster.join("health.rs")]);
    let mut checked = 0;
    for path in files.filter(|path| path.extension().is_some_and(|end| end == "rs")) {
        let source = std::fs::read_to_string(&path).unwrap();
        let lines = source.lines().map(str::trim).filter(|line| !line.starts_with("//"));
        // A backslash continues a literal in the next line.
        let code: String = lines.map(|line| line.strip_suffix('\\').unwrap_or(line)).collect();
        for line in command_lines_in(&code) {
            // Replaces the placeholders of `format!`, such as `{host}`.
            let fill = |word| if str::starts_with(word, '{') { "h1" } else { word };
            let words = line.split_whitespace().map(fill).chain(["-i", "hosts.ini"]);
            let words: Vec<&str> = words.collect();
            if let Err(error) = parse_args(&words) {
                panic!("{}: {line}: {error}", path.display());
            }
            checked += 1;
        }
    }
    assert!(checked > 20, "only {checked} commands were found");
}

#[test]
fn documented_commands_are_valid() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let named = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md"].map(|name| root.join(name));
    let folders = ["", "start", "apps", "operate", "provision", "mesos", "reference"].into_iter();
    let entries = folders.flat_map(|name| root.join("docs").join(name).read_dir().unwrap());
    let pages = entries.map(|entry| entry.unwrap().path());
    let pages = pages.filter(|path| path.extension().is_some_and(|end| end == "md"));
    let (mut checked, mut errors) = (0, Vec::new());
    for path in named.into_iter().chain(pages) {
        for line in command_lines_in(&std::fs::read_to_string(&path).unwrap()) {
            let args: Vec<&str> = line.split_whitespace().collect();
            if let Err(error) = parse_args(&args) {
                errors.push(format!("{}: {line}: {error}", path.display()));
            }
            checked += 1;
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
    assert!(checked > 50, "only {checked} commands were found");
}
