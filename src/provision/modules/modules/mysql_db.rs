use super::database_dump::{read_dump, write_dump};
use super::mysql_client::{Client, LOGIN_ARGUMENTS, identifier, quoted};
use crate::error::Result;
use crate::{
    Argument, Arguments, Command, Module, ModuleError, Outcome, Rule, System, split_words,
};

/// Creates, drops, dumps or imports MySQL and MariaDB databases.
pub struct MysqlDb;

const OWN_ARGUMENTS: &[Argument] = &[
    Argument::list("name").aliases(&["db"]).required(),
    Argument::text("state").default("present").one_of(&["absent", "dump", "import", "present"]),
    Argument::text("encoding").default(""),
    Argument::text("collation").default(""),
    Argument::path("target"),
    Argument::path("chdir"),
    Argument::flag("force"),
    Argument::flag("single_transaction"),
    Argument::flag("quick").default("yes"),
    Argument::flag("hex_blob"),
    Argument::flag("skip_lock_tables"),
    Argument::list("ignore_tables"),
    Argument::integer("master_data").default("0").one_of(&["0", "1", "2"]),
    Argument::text("dump_extra_args"),
    Argument::flag("sql_log_bin").default("yes"),
    Argument::flag("check_implicit_admin"),
    Argument::flag("config_overrides_defaults"),
    // Ignored: the password never passes through a shell, and a failure anywhere in the pipeline is detected.
    Argument::flag("pipefail"),
    Argument::flag("unsafe_login_password"),
    Argument::flag("use_shell"),
];

impl Module for MysqlDb {
    fn names(&self) -> &'static [&'static str] {
        &["mysql_db"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[OWN_ARGUMENTS, LOGIN_ARGUMENTS]
    }

    fn rules(&self) -> &'static [Rule] {
        &[
            Rule::RequiredIf("state", "dump", &["target"]),
            Rule::RequiredIf("state", "import", &["target"]),
        ]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let names = arguments.list("name");
        let outcome =
            Outcome::new(false).with("db", names.join(" ")).with("db_list", names.clone());
        if names.is_empty() {
            return Ok(outcome);
        }
        let state = arguments.value("state");
        let (is_dump, is_import) = (state == "dump", state == "import");
        let is_all = names == ["all"];
        if is_all && !is_dump && !is_import {
            let message = "name is not allowed to equal 'all' unless state equals import, or dump.";
            return Err(ModuleError::new(message));
        }
        if is_import && names.len() > 1 {
            let message = "Multiple databases are not supported with state=import";
            return Err(ModuleError::new(message));
        }
        let target = arguments.path("target").filter(|_| is_dump || is_import);
        // A missing file is reported before the database is created.
        if let Some(target) = target.as_ref().filter(|_| is_import)
            && system.stat(target)?.is_none()
        {
            let message = format!("target {} does not exist on the host", target.display());
            return Err(ModuleError::new(message));
        }
        // As in Ansible, dumps and imports ignore `sql_log_bin`.
        let is_logged = arguments.flag("sql_log_bin") || is_dump || is_import;
        let setup = if is_logged { "" } else { "SET SESSION sql_log_bin = 0;\n" };
        let client = Client::new(arguments, setup, system)?;
        let (existing, missing) = match is_all {
            true => (Vec::new(), Vec::new()),
            false => partition_by_existence(&names, &client, system)?,
        };
        let mut statements: Vec<String> = match state.as_str() {
            "absent" => {
                existing.iter().map(|name| format!("DROP DATABASE {}", identifier(name))).collect()
            }
            "dump" if !missing.is_empty() => {
                let message = format!("Cannot dump database(s) {} - not found", missing.join(", "));
                return Err(ModuleError::new(message));
            }
            "dump" => Vec::new(),
            _ => missing.iter().map(|name| creation_statement(name, arguments)).collect(),
        };
        let changed = is_dump || is_import || !statements.is_empty();
        let outcome = Outcome { changed, ..outcome };
        if system.check {
            return Ok(outcome);
        }
        client.run_change(&statements, system)?;
        let Some(target) = target else {
            return Ok(outcome.with("executed_commands", statements));
        };
        let selected: &[String] = if is_all { &[] } else { &names };
        let (program, output) = if is_dump {
            let program = dump_program(selected, arguments, &client, system)?;
            let output = write_dump(&program, &target, system)?;
            (program, output)
        } else {
            let program = import_program(selected, arguments, &client, system);
            let output = read_dump(&program, &target, system)?;
            (program, output)
        };
        statements.push(program.line());
        Ok(outcome.with("msg", output.text()).with("executed_commands", statements))
    }
}

/// Partitions database names into existing and missing ones.
fn partition_by_existence(
    names: &[String],
    client: &Client,
    system: &System,
) -> Result<(Vec<String>, Vec<String>)> {
    let count = |name: &String| {
        format!(
            "SELECT COUNT(*) FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = {}",
            quoted(name)
        )
    };
    let counts = client.query(&names.iter().map(count).collect::<Vec<_>>().join(";\n"), system)?;
    let (mut existing, mut missing) = (Vec::new(), Vec::new());
    for (name, count) in names.iter().zip(counts) {
        let list = if count == ["0"] { &mut missing } else { &mut existing };
        list.push(name.clone());
    }
    Ok((existing, missing))
}

fn creation_statement(name: &str, arguments: &Arguments) -> String {
    let mut statement = format!("CREATE DATABASE {}", identifier(name));
    for (clause, argument) in [("CHARACTER SET", "encoding"), ("COLLATE", "collation")] {
        let value = arguments.value(argument);
        if !value.is_empty() {
            statement += &format!(" {clause} {}", quoted(&value));
        }
    }
    statement
}

/// The program that prints a dump of the databases. Without names, it includes all databases.
fn dump_program(
    names: &[String],
    arguments: &Arguments,
    client: &Client,
    system: &System,
) -> Result<Command> {
    let flag = |name: &str, option: &'static str| arguments.flag(name).then_some(option);
    let ignored = arguments.list("ignore_tables").into_iter();
    let master_data = arguments.value("master_data");
    // MySQL 8.2 has renamed the option `--master-data`, and MariaDB has not.
    let is_renamed = !client.is_mariadb && client.is_at_least((8, 2), (0, 0));
    let master_option = if is_renamed { "source-data" } else { "master-data" };
    let extra = split_words(&arguments.text("dump_extra_args").unwrap_or_default())?;
    let selection = match names {
        [] => Some("--all-databases"),
        [_] => None,
        _ => Some("--databases"),
    };
    let program = client
        .program("mariadb-dump", "mysqldump", system)
        .args(flag("force", "--force"))
        .args(flag("skip_lock_tables", "--skip-lock-tables"))
        .args(flag("single_transaction", "--single-transaction"))
        .args(flag("quick", "--quick"))
        .args(flag("hex_blob", "--hex-blob"))
        .args(character_set(arguments))
        .args(ignored.map(|table| format!("--ignore-table={table}")))
        .args((master_data != "0").then(|| format!("--{master_option}={master_data}")))
        .args(extra)
        .args(selection)
        .args(["--"])
        .args(names);
    Ok(Command { folder: arguments.path("chdir"), ..program })
}

/// The client program that runs the statements of a dump.
fn import_program(
    names: &[String],
    arguments: &Arguments,
    client: &Client,
    system: &System,
) -> Command {
    let program = client
        .program("mariadb", "mysql", system)
        .args(arguments.flag("force").then_some("--force"))
        .args(character_set(arguments))
        .args((!names.is_empty()).then_some("--one-database"))
        .args(["--"])
        .args(names);
    Command { folder: arguments.path("chdir"), ..program }
}

fn character_set(arguments: &Arguments) -> Option<String> {
    let encoding = arguments.value("encoding");
    (!encoding.is_empty()).then(|| format!("--default-character-set={encoding}"))
}
