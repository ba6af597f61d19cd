//! Adapts the output of `pg_dumpall` and `pg_dump` to a new server.
//!
//! `psql` stops at the first error, except in the sections of objects that have no rows. The dump may be in any encoding,
//! so its statements are handled as Latin-1, which keeps each byte.

use super::quoting::Quoting;
use super::script::{Dialect, Output};
use std::collections::BTreeSet;

/// The types of sections whose failure loses no row. A missing policy would expose rows, so it is not among them.
const OPTIONAL_TYPES: [&str; 15] = [
    "ACL",
    "CHECK CONSTRAINT",
    "COMMENT",
    "CONSTRAINT",
    "FK CONSTRAINT",
    "FUNCTION",
    "INDEX",
    "INDEX ATTACH",
    "MATERIALIZED VIEW",
    "MATERIALIZED VIEW DATA",
    "RULE",
    "STATISTICS",
    "STATISTICS DATA",
    "TRIGGER",
    "VIEW",
];
/// With `--clean`, these come before the first section. They would fail in an empty database.
const CLEANING: [&str; 4] =
    ["DROP ", "ALTER ", "CREATE OR REPLACE VIEW ", "SELECT pg_catalog.lo_unlink("];
const EMPTY_SEARCH_PATH: &str = "SELECT pg_catalog.set_config('search_path', '', false);";
/// Health checks and workers may be connected to the databases that a dump with `--clean` creates again.
const DISCONNECT: &str = "SELECT pg_catalog.pg_terminate_backend(pid) FROM pg_catalog.pg_stat_activity \
    WHERE datname IN ('postgres', 'template1') AND pid <> pg_catalog.pg_backend_pid();";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Of `pg_dumpall`. With `keeps_passwords`, a role gets the dump's password only if it has none.
    AllDatabases { keeps_passwords: bool },
    /// Of `pg_dump`. It is loaded into the app's database, whatever its name was.
    OneDatabase,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    /// In a dump of all databases, it has the roles.
    Start,
    /// From the banner of a database to its first section.
    Preamble,
    Sections,
}

pub struct Postgres {
    scope: Scope,
    part: Part,
    quoting: Quoting,
    /// Whether the present statement is left out.
    is_dropped: bool,
    is_in_rows: bool,
    stops_at_errors: bool,
    /// `None` unless the dump has emptied the search path; then the schema that was added to it.
    searched_schema: Option<String>,
    /// The name in the dump of one database with `--create`.
    replaced_database: Option<String>,
    ignores_connect: bool,
    created_roles: BTreeSet<String>,
    /// They come last, since `psql` logs in again for each database.
    password_changes: Vec<String>,
}

impl Dialect for Postgres {
    fn last_comment(&self) -> &'static str {
        match self.scope {
            Scope::AllDatabases { .. } => "-- PostgreSQL database cluster dump complete",
            Scope::OneDatabase => "-- PostgreSQL database dump complete",
        }
    }

    fn begin_line(&mut self, line: &[u8], output: &mut Output) {
        if self.is_in_rows {
            self.is_in_rows = !matches!(line, b"\\.\n" | b"\\.\r\n");
            return output.write(line);
        }
        if self.quoting.is_in_statement() {
            return self.continue_line(line, output);
        }
        self.is_dropped = false;
        if line.starts_with(b"INSERT ") {
            self.begin_section(None, output);
            return self.continue_line(line, output);
        }
        let text = String::from_iter(line.iter().copied().map(char::from));
        let without_mark = text.trim_start_matches("\u{ef}\u{bb}\u{bf}");
        if without_mark.starts_with("--") {
            output.write(line);
            self.read_comment(without_mark.trim_end_matches(['\r', '\n']), output);
        } else if text.starts_with('\\') {
            if self.passes_command(&text) {
                output.write(line);
            }
        } else {
            self.quoting.scan(line);
            match self.adapt_statement(&text, output) {
                Some(statement) => write(output, &statement),
                None => self.is_dropped = true,
            }
        }
    }

    fn continue_line(&mut self, part: &[u8], output: &mut Output) {
        if !self.is_in_rows {
            self.quoting.scan(part);
        }
        if !self.is_dropped {
            output.write(part);
        }
    }

    fn finish(&mut self, output: &mut Output) {
        self.begin_section(None, output);
        write(output, "SET default_transaction_read_only = off;\n");
        self.password_changes.iter().for_each(|statement| write(output, statement));
    }

    /// `psql:<stdin>:7: ERROR:  division by zero`
    fn parse_error<'a>(&self, line: &'a str) -> Option<(u64, &'a str)> {
        let (number, message) = line.strip_prefix("psql:<stdin>:")?.split_once(": ERROR:")?;
        Some((number.parse().ok()?, message.trim()))
    }
}

impl Postgres {
    pub fn new(scope: Scope) -> Self {
        Self {
            scope,
            part: Part::Start,
            quoting: Quoting::default(),
            is_dropped: false,
            is_in_rows: false,
            stops_at_errors: true,
            searched_schema: None,
            replaced_database: None,
            ignores_connect: false,
            created_roles: BTreeSet::new(),
            password_changes: Vec::new(),
        }
    }

    /// `-- Name: orders_pkey; Type: CONSTRAINT; Schema: public; Owner: shop` begins a section.
    fn read_comment(&mut self, comment: &str, output: &mut Output) {
        if comment.starts_with("-- PostgreSQL database dump") {
            self.part = Part::Preamble;
            return self.begin_section(None, output);
        }
        let header =
            comment.strip_prefix("-- Name: ").or(comment.strip_prefix("-- Data for Name: "));
        let Some(header) = header.or(comment.strip_prefix("-- Statistics for Name: ")) else {
            return;
        };
        let Some((rest, owner)) = header.rsplit_once("; Owner:") else { return };
        let Some((rest, schema)) = rest.rsplit_once("; Schema: ") else { return };
        let Some((name, kind)) = rest.rsplit_once("; Type: ") else { return };
        self.part = Part::Sections;
        let object = OPTIONAL_TYPES.contains(&kind).then(|| {
            let name = String::from_utf8_lossy(&bytes_of(name)).into_owned();
            format!(
                "{} {name}",
                kind.to_lowercase().replace("fk ", "foreign key ").replace("acl", "rights on")
            )
        });
        self.begin_section(object, output);
        let owner = owner.split("; Tablespace: ").next().unwrap_or(owner).trim();
        if !matches!(owner, "" | "-") {
            self.create_unknown_role(&quote_name(owner), output);
        }
        if schema != "-" {
            self.search_in(schema, output);
        }
    }

    fn begin_section(&mut self, optional_object: Option<String>, output: &mut Output) {
        let stops_at_errors = optional_object.is_none();
        if std::mem::replace(&mut self.stops_at_errors, stops_at_errors) != stops_at_errors {
            write(output, &format!("\\set ON_ERROR_STOP {}\n", u8::from(stops_at_errors)));
        }
        output.begin_section(optional_object);
    }

    /// Functions may name others without a schema. They get the database's own path, as for its clients, and after
    /// that the schema of the section and those of the extensions.
    fn search_in(&mut self, schema: &str, output: &mut Output) {
        if self.searched_schema.as_ref().is_none_or(|searched| searched == schema) {
            return;
        }
        let statement = format!(
            "SELECT pg_catalog.set_config('search_path', pg_catalog.concat_ws(', ', \
            (SELECT NULLIF(reset_val, '') FROM pg_catalog.pg_settings WHERE name = 'search_path'), {}, \
            (SELECT pg_catalog.string_agg(pg_catalog.quote_ident(nspname), ', ') FROM pg_catalog.pg_namespace \
            WHERE nspname <> 'pg_catalog' AND oid IN (SELECT extnamespace FROM pg_catalog.pg_extension))), false);\n",
            quote_text(&quote_name(schema))
        );
        write(output, &statement);
        self.searched_schema = Some(schema.to_owned());
    }

    /// `\restrict` would forbid the commands that are added here, and older clients do not know it.
    fn passes_command(&mut self, command: &str) -> bool {
        if command.starts_with("\\connect") {
            if self.part == Part::Start {
                self.part = Part::Preamble;
            }
            return !self.ignores_connect;
        }
        !command.starts_with("\\restrict ") && !command.starts_with("\\unrestrict ")
    }

    /// Gets the first line of a statement. `None` leaves the statement out.
    fn adapt_statement(&mut self, line: &str, output: &mut Output) -> Option<String> {
        if line.starts_with("COPY ") && line.trim_end().ends_with(" FROM stdin;") {
            self.begin_section(None, output);
            self.is_in_rows = true;
        } else if line.starts_with(EMPTY_SEARCH_PATH) {
            self.searched_schema = Some(String::new());
        } else if line.starts_with("SET transaction_timeout = ") {
            // Servers before version 17 lack it.
            return None;
        } else if line.starts_with("CREATE SCHEMA public;") {
            return Some("CREATE SCHEMA IF NOT EXISTS public;\n".to_owned());
        }
        match self.scope {
            Scope::AllDatabases { keeps_passwords } if self.part == Part::Start => {
                self.adapt_global(line, keeps_passwords)
            }
            Scope::AllDatabases { .. } if line.starts_with("DROP DATABASE ") => {
                Some(format!("{DISCONNECT}\n{line}"))
            }
            Scope::AllDatabases { .. } => Some(line.to_owned()),
            Scope::OneDatabase => self.adapt_to_own_database(line, output),
        }
    }

    /// The server is empty already, apart from some roles.
    fn adapt_global(&mut self, line: &str, keeps_passwords: bool) -> Option<String> {
        if line.starts_with("DROP ") {
            return None;
        }
        if let Some(role) =
            line.strip_prefix("CREATE ROLE ").and_then(|rest| rest.trim_end().strip_suffix(';'))
        {
            return Some(creation_of(role));
        }
        let Some((role, before, password, after)) = split_password(line) else {
            return Some(line.to_owned());
        };
        let change = format!("ALTER ROLE {role} PASSWORD '{password}';");
        self.password_changes.push(if keeps_passwords {
            format!(
                "DO $mesoform$ BEGIN IF (SELECT rolpassword IS NULL FROM pg_catalog.pg_authid \
                WHERE oid = {}::pg_catalog.regrole) THEN {change} END IF; END $mesoform$;\n",
                quote_text(role)
            )
        } else {
            change + "\n"
        });
        Some(format!("{before}{after}"))
    }

    fn adapt_to_own_database(&mut self, line: &str, output: &mut Output) -> Option<String> {
        if self.part == Part::Preamble && CLEANING.iter().any(|start| line.starts_with(start)) {
            return None;
        }
        if let Some(rest) = line.strip_prefix("CREATE DATABASE ") {
            // Further databases in the same file are created as they are.
            self.ignores_connect = self.replaced_database.is_none();
            if self.ignores_connect {
                self.replaced_database = rest.split(" WITH ").next().map(str::to_owned);
                return None;
            }
        }
        for role in roles_in(line.trim_end()) {
            self.create_unknown_role(role, output);
        }
        let may_name_database = ["ALTER ", "COMMENT ", "GRANT ", "REVOKE "];
        Some(match &self.replaced_database {
            Some(name) if may_name_database.iter().any(|start| line.starts_with(start)) => {
                line.replacen(&format!(" DATABASE {name} "), " DATABASE :\"DBNAME\" ", 1)
            }
            _ => line.to_owned(),
        })
    }

    /// The dump of one database lacks the roles that it names. They are created without a login.
    fn create_unknown_role(&mut self, role: &str, output: &mut Output) {
        let is_built_in = role == "PUBLIC" || role.trim_start_matches('"').starts_with("pg_");
        if self.scope == Scope::OneDatabase
            && !is_built_in
            && self.created_roles.insert(role.to_owned())
        {
            write(output, &creation_of(role));
        }
    }
}

/// The roles that a grant, a policy or a change of the owner names.
fn roles_in(statement: &str) -> Vec<&str> {
    let statement = statement.trim_end_matches(';');
    if statement.starts_with("CREATE POLICY ") {
        let head =
            statement.split(" USING (").next().and_then(|head| head.split(" WITH CHECK (").next());
        let roles = head.and_then(|head| head.rsplit_once(" TO "));
        return roles.map(|(_, roles)| roles.split(", ").collect()).unwrap_or_default();
    }
    let names_role = statement.starts_with("GRANT ")
        || statement.starts_with("ALTER DEFAULT PRIVILEGES ")
        || statement.starts_with("ALTER ") && statement.contains(" OWNER TO ");
    let role = names_role.then(|| statement.rsplit_once(" TO ")).flatten();
    Vec::from_iter(role.map(|(_, role)| role.trim_end_matches(" WITH GRANT OPTION")))
}

fn creation_of(role: &str) -> String {
    format!(
        "DO $mesoform$ BEGIN CREATE ROLE {role}; EXCEPTION WHEN duplicate_object THEN END $mesoform$;\n"
    )
}

/// Of `ALTER ROLE shop WITH NOSUPERUSER LOGIN PASSWORD 'hash';`: the role, the text before `PASSWORD`, the hash, and the rest.
fn split_password(line: &str) -> Option<(&str, &str, &str, &str)> {
    let (before, rest) = line.rsplit_once(" PASSWORD '")?;
    let (role, options) = before.strip_prefix("ALTER ROLE ")?.rsplit_once(" WITH ")?;
    let (password, after) = rest.split_once('\'')?;
    options.contains("SUPERUSER").then_some((role, before, password, after))
}

fn quote_name(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

fn quote_text(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

fn bytes_of(text: &str) -> Vec<u8> {
    text.chars().map(|character| character as u8).collect()
}

fn write(output: &mut Output, text: &str) {
    text.split_inclusive('\n').for_each(|line| output.write(&bytes_of(line)));
}
