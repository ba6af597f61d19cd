use super::database_dump::{compression, read_dump, write_dump};
use super::postgresql_client::{Client, LOGIN_ARGUMENTS, identifier, quoted};
use crate::error::Result;
use crate::system::absolute;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System, split_words};
use std::path::Path;

/// Creates, changes, drops, dumps or restores a PostgreSQL database.
pub struct PostgresqlDb;

const OWN_ARGUMENTS: &[Argument] = &[
    Argument::text("name").aliases(&["db"]).required(),
    Argument::text("state").default("present").one_of(&["absent", "dump", "present", "restore"]),
    Argument::text("owner").default(""),
    Argument::text("template").default(""),
    Argument::text("encoding").default(""),
    Argument::text("lc_collate").default(""),
    Argument::text("lc_ctype").default(""),
    Argument::text("tablespace").default(""),
    Argument::text("conn_limit").default(""),
    Argument::text("comment"),
    Argument::text("maintenance_db").default("postgres"),
    Argument::flag("force"),
    Argument::path("target"),
    Argument::text("target_opts").default(""),
    Argument::text("dump_extra_args").default(""),
];

/// The columns that [`change_statements`] reads.
const COLUMNS: &str = "pg_get_userbyid(datdba), datconnlimit, spcname, shobj_description(d.oid, 'pg_database'), \
                       pg_encoding_to_char(encoding), datcollate, datctype";

impl Module for PostgresqlDb {
    fn names(&self) -> &'static [&'static str] {
        &["postgresql_db"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[OWN_ARGUMENTS, LOGIN_ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("name");
        let state = arguments.value("state");
        let outcome = Outcome::new(false).with("db", name.clone());
        if matches!(state.as_str(), "dump" | "restore") {
            // As in Ansible, check mode reports no change.
            return if system.check {
                Ok(outcome)
            } else {
                dump_or_restore(&name, arguments, system)
            };
        }
        let client = Client::new(arguments, Some(&arguments.value("maintenance_db")), system)?;
        let query = format!(
            "SELECT {COLUMNS}, pg_encoding_to_char(pg_char_to_encoding({})) FROM pg_database d JOIN pg_tablespace t ON \
             t.oid = d.dattablespace WHERE datname = {}",
            quoted(&arguments.value("encoding")),
            quoted(&name)
        );
        let current = client.query(&query, system)?.into_iter().next();
        let statements = match (state.as_str(), current) {
            ("absent", None) => Vec::new(),
            ("absent", Some(_)) => {
                removal_statements(&name, arguments.flag("force"), &client, system)?
            }
            (_, None) => creation_statements(&name, arguments)?,
            (_, Some(current)) => change_statements(&name, &current, arguments)?,
        };
        client.run_change(&statements, system)?;
        let outcome = Outcome { changed: !statements.is_empty(), ..outcome };
        Ok(outcome.with("executed_commands", statements))
    }
}

/// With `force`, the statements also terminate the connections to the database.
fn removal_statements(
    name: &str,
    force: bool,
    client: &Client,
    system: &System,
) -> Result<Vec<String>> {
    let drop = format!("DROP DATABASE {}", identifier(name));
    if !force {
        return Ok(vec![drop]);
    }
    let version = client.query("SHOW server_version_num", system)?.concat().concat();
    if version.parse::<u32>().is_ok_and(|version| version >= 130_000) {
        return Ok(vec![format!("{drop} WITH (FORCE)")]);
    }
    let disconnect = format!(
        "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = {} AND pid <> pg_backend_pid()",
        quoted(name)
    );
    Ok(vec![disconnect, drop])
}

fn creation_statements(name: &str, arguments: &Arguments) -> Result<Vec<String>> {
    let mut statement = format!("CREATE DATABASE {}", identifier(name));
    let mut add = |clause: &str, argument: &str, quote: fn(&str) -> String| {
        let value = arguments.value(argument);
        if !value.is_empty() {
            statement += &format!(" {clause} {}", quote(&value));
        }
    };
    add("OWNER", "owner", identifier);
    add("TEMPLATE", "template", identifier);
    add("ENCODING", "encoding", quoted);
    add("LC_COLLATE", "lc_collate", quoted);
    add("LC_CTYPE", "lc_ctype", quoted);
    add("TABLESPACE", "tablespace", identifier);
    if let Some(limit) = connection_limit(arguments)? {
        statement += &format!(" CONNECTION LIMIT {limit}");
    }
    let comment = arguments.text("comment").filter(|comment| !comment.is_empty());
    let comment = comment.map(|comment| comment_statement(name, &comment));
    Ok([statement].into_iter().chain(comment).collect())
}

/// The statements that change an existing database. `current` has its values for
/// [`COLUMNS`], followed by the canonical name of the requested encoding.
fn change_statements(name: &str, current: &[String], arguments: &Arguments) -> Result<Vec<String>> {
    let [owner, limit, tablespace, comment, encoding, collation, character_type, wanted_encoding] =
        current
    else {
        return Err(ModuleError::new("PostgreSQL has returned an unexpected number of columns"));
    };
    let non_empty =
        |argument: &str| Some(arguments.value(argument)).filter(|text| !text.is_empty());
    for (argument, wanted, current) in [
        ("encoding", non_empty("encoding").map(|_| wanted_encoding.clone()), encoding),
        ("lc_collate", non_empty("lc_collate"), collation),
        ("lc_ctype", non_empty("lc_ctype"), character_type),
    ] {
        if wanted.is_some_and(|wanted| wanted != *current) {
            return Err(ModuleError::new(format!(
                "Changing {argument} is not supported. Current {argument}: {current}"
            )));
        }
    }
    let mut statements = Vec::new();
    let alter = format!("ALTER DATABASE {}", identifier(name));
    if let Some(new) = non_empty("owner").filter(|new| new != owner) {
        statements.push(format!("{alter} OWNER TO {}", identifier(&new)));
    }
    if let Some(new) = connection_limit(arguments)?.filter(|new| new.to_string() != *limit) {
        statements.push(format!("{alter} CONNECTION LIMIT {new}"));
    }
    if let Some(new) = non_empty("tablespace").filter(|new| new != tablespace) {
        statements.push(format!("{alter} SET TABLESPACE {}", identifier(&new)));
    }
    if let Some(new) = arguments.text("comment").filter(|new| new != comment) {
        statements.push(comment_statement(name, &new));
    }
    Ok(statements)
}

fn comment_statement(name: &str, comment: &str) -> String {
    format!("COMMENT ON DATABASE {} IS {}", identifier(name), quoted(comment))
}

fn connection_limit(arguments: &Arguments) -> Result<Option<i64>> {
    let text = arguments.value("conn_limit");
    if text.is_empty() {
        return Ok(None);
    }
    let number = text.trim().parse().map(Some);
    number.map_err(|_| ModuleError::new(format!("conn_limit must be a number, got: {text}")))
}

/// Writes a database to a file, or restores it from one. The file extension selects the format.
fn dump_or_restore(name: &str, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
    let client = Client::new(arguments, Some(name), system)?;
    let target = arguments.path("target");
    let target = target.unwrap_or_else(|| absolute(Path::new(&format!("{name}.sql"))));
    let file = target.display().to_string();
    let format = match target.extension().and_then(|extension| extension.to_str()) {
        Some("dir") => Some("directory"),
        Some("pgc") => Some("custom"),
        Some("tar") => Some("tar"),
        _ => None,
    };
    let (is_dump, is_compressed) =
        (arguments.value("state") == "dump", compression(&target).is_some());
    let (program, files) = match (is_dump, format) {
        (true, Some("directory")) => ("pg_dump", vec![format!("--file={file}")]),
        (true, _) => ("pg_dump", Vec::new()),
        (false, Some(_)) => ("pg_restore", vec![format!("--dbname={name}"), file]),
        (false, None) if is_compressed => ("psql", Vec::new()),
        (false, None) => ("psql", vec![format!("--file={file}")]),
    };
    let role = arguments.text("session_role").filter(|_| program != "psql");
    let extra = if is_dump { arguments.value("dump_extra_args") } else { String::new() };
    let program = client
        .program(program)
        .args(format.map(|format| format!("--format={format}")))
        .args(role.map(|role| format!("--role={role}")))
        .args(split_words(&extra)?)
        .args(split_words(&arguments.value("target_opts"))?)
        .args(files);
    let output = match is_dump {
        true if format != Some("directory") => write_dump(&program, &target, system)?,
        false if is_compressed => read_dump(&program, &target, system)?,
        _ => system.run_change(&program)?,
    };
    let errors = output.error_text();
    let outcome = Outcome::new(true)
        .with("db", name)
        .with("msg", output.text())
        .with("stderr", errors.as_str())
        .with("rc", output.code)
        .with("cmd", program.line())
        .with("executed_commands", vec![program.line()]);
    // As in Ansible, `psql` continues after errors. Otherwise, a single role that the dump names
    // and this server lacks, such as the owner of a table, would prevent the restore of all data.
    Ok(match first_error(&errors).filter(|_| !is_dump && format.is_none()) {
        Some(error) => outcome.with_warning(format!(
            "psql has restored {name} with errors, so that parts may be missing. The first one: {error}"
        )),
        None => outcome,
    })
}

/// The first message of `psql` that is not a notice. Errors cannot be found by the prefix `ERROR`,
/// since the server may translate that word.
fn first_error(stderr: &str) -> Option<&str> {
    stderr.lines().find(|line| !line.trim().is_empty() && !line.contains("NOTICE:  "))
}
