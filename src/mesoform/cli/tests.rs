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
        ("install", "a similar subcommand exists: 'up'"),
        ("start web", "`mesoform compose start`"),
        ("exec web sh", "`mesoform compose exec`"),
        ("rollback", "`mesoform compose rollback`"),
        ("up -d", "use `mesoform compose up`"),
        ("down -v", "use `mesoform compose down`"),
        ("compose up -f prod.yaml", "comes before the command"),
        ("compose -p run up -V", "a deployment deletes no data"),
        ("app exec -i web sh", "leave -i out"),
        ("app run -it web sh", "gets no input"),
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
        ("stop web", "mesoform down", "`mesoform compose stop SERVICE`"),
        ("remove shop", "mesoform down", "`mesoform compose down`"),
        ("shutdown", "'down'", "`mesoform down --keep-data`"),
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

#[test]
fn exec_takes_the_lines_of_docker() {
    for line in
        ["-it web psql -c x", "-ti web psql -c x", "-i -t web -- psql -c x", "web -t psql -c x"]
    {
        let args = Vec::from_iter(["mesoform", "app", "exec"].into_iter().chain(line.split(' ')));
        let Command::App(AppArgs { action: AppAction::Exec(args) }) =
            parse_args(&args).unwrap().command
        else {
            panic!("{line}")
        };
        assert_eq!(
            (&*args.id, &*args.command.join(" "), args.tty),
            ("web", "psql -c x", true),
            "{line}"
        );
        assert_eq!(args.api.inventory, [""; 0], "{line}");
    }
}

#[test]
fn compose_tells_the_options_of_the_cluster_from_those_of_docker() {
    let compose = |line: &str| {
        let args = Vec::from_iter(["mesoform", "compose"].into_iter().chain(line.split(' ')));
        let Command::Compose(args) = parse_args(&args).unwrap().command else { panic!("{line}") };
        args
    };
    for line in ["-i a.ini ps", "ps -i a.ini", "-i a.ini exec -i db sh", "run --inventory a.ini db"]
    {
        assert_eq!(compose(line).api.inventory, ["a.ini"], "{line}");
    }
    let args = compose("-u admin -e A=1 exec -it -u postgres -e B=2 db psql -i x --help");
    let ComposeAction::Exec(exec) = args.action else { panic!("{args:?}") };
    assert_eq!(
        (args.api.user.unwrap(), args.api.extra_vars.concat()),
        ("admin".into(), "A=1".into())
    );
    assert_eq!(
        (exec.process.user.unwrap(), exec.process.env.concat()),
        ("postgres".into(), "B=2".into())
    );
    assert_eq!(exec.process.words.join(" "), "db psql -i x --help");
}

#[test]
fn short_help_leaves_out_connections_and_second_spellings() {
    let help = |line: &str| {
        parse_args(&Vec::from_iter(["mesoform"].into_iter().chain(line.split(' '))))
            .unwrap_err()
            .to_string()
    };
    for (command, daily, rare) in [
        ("compose", "--inventory", "--token-file"),
        ("compose up", "--detach", "--ca-file"),
        ("app deploy", "--check", "--extra-vars"),
        ("app", "rollback", "wipe"),
        ("up", "--check", "--private-key"),
        ("play", "--extra-vars", "--ask-pass"),
    ] {
        let (short, long) = (help(&format!("{command} -h")), help(&format!("{command} --help")));
        assert!(short.contains(daily) && !short.contains(rare) && long.contains(rare), "{short}");
    }
}

/// The stories that give both programs the same lines.
const COMPOSE_STORIES: [&str; 2] = [
    include_str!("../../../tests/stories/compose_is_matched/lines.rs"),
    include_str!("../../../tests/stories/compose_project_is_operated.rs"),
];

/// An option works if it is parsed, and a story uses it with its command.
#[test]
#[ignore = "needs compose"]
fn each_command_and_option_of_compose_works_or_names_its_replacement() {
    let Some(program) = mesoform_skip::installed_by("compose.sh") else { return };
    let help = |command: &str| {
        let words = command.split_whitespace().chain(["--help"]);
        String::from_utf8(std::process::Command::new(&program).args(words).output().unwrap().stdout)
            .unwrap()
    };
    let top = help("");
    let commands = top.split_once("Commands:").unwrap().1.lines().filter(|it| it.starts_with("  "));
    let commands = commands.filter_map(|line| line.split_whitespace().next());
    let (mut mistakes, mut checked) = (Vec::new(), 0);
    for command in commands.chain([""]) {
        let operands = match command {
            "exec" | "run" => "web true",
            "cp" => "web:/a b",
            "logs" => "web",
            "scale" => "web=1",
            "" => "ps",
            _ => "",
        };
        let parse = |option: &str| {
            let line = format!("mesoform compose {command} {option} {operands}");
            parse_args(&Vec::from_iter(line.split_whitespace())).map_err(|error| error.to_string())
        };
        if let Err(error) = parse("") {
            mistakes.extend(check_tip(compose_tips::for_command(command), &error));
            continue;
        }
        for (names, value) in options_in(&help(command)) {
            checked += 1;
            for name in &names {
                match parse(&format!("{name} {}", value.unwrap_or_default())) {
                    Ok(_) if is_in_story(command, &names) => {}
                    Ok(_) => mistakes.push(format!("no story uses `{command} {name}`")),
                    Err(error) => {
                        mistakes.extend(check_tip(compose_tips::for_option(command, name), &error))
                    }
                }
            }
        }
    }
    assert!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    assert!(checked > 150, "only {checked} options were found");
}

/// The names of each option in Docker's help, and a value for it if it takes one.
fn options_in(help: &str) -> Vec<(Vec<&str>, Option<&'static str>)> {
    let lines = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
    let mut options = Vec::new();
    for head in lines.filter_map(|line| line.trim_start().split("  ").next()) {
        let (names, kind): (Vec<_>, Vec<_>) =
            head.split([',', ' ']).filter(|it| !it.is_empty()).partition(|it| it.starts_with('-'));
        let value = match names[names.len() - 1] {
            _ if kind.is_empty() => None,
            "--ansi" | "--progress" => Some("auto"),
            "--format" => Some("json"),
            "--pull" | "--policy" => Some("always"),
            "--scale" => Some("web=1"),
            "--status" => Some("running"),
            "--filter" if help.contains("compose ls") => Some("name=a"),
            "--filter" => Some("status=running"),
            "--since" | "--until" => Some("1h"),
            _ => Some("1"),
        };
        options.push((names, value));
    }
    options
}

fn is_in_story(command: &str, names: &[&str]) -> bool {
    let calls = COMPOSE_STORIES.iter().flat_map(|story| story.split("compose ").skip(1));
    calls.filter_map(|call| call.split(['\n', '|', ';']).next()).any(|call| {
        let has = |word: &str| call.split([' ', '"', ')']).any(|it| it == word);
        (command.is_empty() || has(command)) && names.iter().any(|name| has(name))
    })
}

/// The error must have the tip, and the commands in the tip must be valid.
fn check_tip(tip: Option<&str>, error: &str) -> Option<String> {
    let Some(tip) = tip.filter(|tip| error.contains(tip)) else {
        return Some(format!("no tip: {error}"));
    };
    command_lines_in(tip).into_iter().find_map(|line| {
        let error = parse_args(&Vec::from_iter(line.split(' '))).err()?;
        error.use_stderr().then(|| format!("{line}: {error}"))
    })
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
            // A call for help, or the name of a command alone, such as `mesoform compose`.
            let is_name = |error: &clap::Error| {
                use clap::error::ErrorKind::{
                    DisplayHelp, DisplayHelpOnMissingArgumentOrSubcommand,
                };
                [DisplayHelp, DisplayHelpOnMissingArgumentOrSubcommand].contains(&error.kind())
            };
            if let Some(error) = parse_args(&args).err().filter(|error| !is_name(error)) {
                errors.push(format!("{}: {line}: {error}", path.display()));
            }
            checked += 1;
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
    assert!(checked > 50, "only {checked} commands were found");
}
