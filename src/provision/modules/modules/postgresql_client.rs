//! Connections to PostgreSQL, through the client programs of the host.

use crate::error::Result;
use crate::system::private_folder;
use crate::{Argument, Arguments, Command, ModuleError, System};
use tempfile::TempDir;

/// Arguments of all modules for PostgreSQL.
pub const LOGIN_ARGUMENTS: &[Argument] = &[
    Argument::text("login_user").aliases(&["login"]),
    Argument::text("login_password"),
    Argument::text("login_host").aliases(&["host"]),
    Argument::text("login_unix_socket").aliases(&["unix_socket"]),
    Argument::integer("login_port").aliases(&["port"]),
    Argument::text("ssl_mode").one_of(&[
        "allow",
        "disable",
        "prefer",
        "require",
        "verify-ca",
        "verify-full",
    ]),
    Argument::path("ca_cert").aliases(&["ssl_rootcert"]),
    Argument::path("ssl_cert"),
    Argument::path("ssl_key"),
    Argument::text("session_role"),
    // Ignored: all names and values are quoted.
    Argument::flag("trust_input"),
];

/// Separates the columns of a result. NUL characters separate the rows.
const COLUMN_SEPARATOR: char = '\u{1f}';

/// A client with the connection settings of a task.
pub struct Client {
    /// libpq variables such as `PGHOST`, for the client programs.
    environment: Vec<(String, String)>,
    /// Holds the password file, which keeps the password out of `ps`.
    _folder: Option<TempDir>,
    /// SQL statements that run at the start of each connection.
    setup: String,
}

impl Client {
    /// `database` defaults to the name of the login user.
    pub fn new(arguments: &Arguments, database: Option<&str>, system: &System) -> Result<Self> {
        let non_empty = |name: &str| arguments.text(name).filter(|text| !text.is_empty());
        let path = |name: &str| arguments.path(name).map(|path| path.display().to_string());
        let host = non_empty("login_host");
        let socket = non_empty("login_unix_socket")
            .filter(|_| host.as_deref().is_none_or(|host| host == "localhost"));
        let has_user = system.environment.iter().any(|(name, _)| name == "PGUSER");
        let user = non_empty("login_user").or_else(|| (!has_user).then(|| "postgres".to_owned()));
        let mut folder = None;
        let mut password_file = None;
        if let Some(password) = non_empty("login_password") {
            let private = private_folder()?;
            let path = private.path().join("password");
            let password = password.replace('\\', "\\\\").replace(':', "\\:");
            mesoform_files::write_atomic(&path, format!("*:*:*:*:{password}\n").as_bytes(), 0o600)
                .map_err(ModuleError::io("cannot write", &path))?;
            password_file = Some(path.display().to_string());
            folder = Some(private);
        }
        let variables = [
            ("PGHOST", socket.or(host)),
            ("PGPORT", non_empty("login_port")),
            ("PGUSER", user),
            ("PGDATABASE", database.map(str::to_owned)),
            ("PGPASSFILE", password_file),
            ("PGSSLMODE", non_empty("ssl_mode")),
            ("PGSSLROOTCERT", path("ca_cert")),
            ("PGSSLCERT", path("ssl_cert")),
            ("PGSSLKEY", path("ssl_key")),
        ];
        let environment = variables
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect();
        let role = non_empty("session_role");
        let setup = role.map(|role| format!("SET ROLE {};\n", identifier(&role)));
        Ok(Self { environment, _folder: folder, setup: setup.unwrap_or_default() })
    }

    /// Builds a command for a client program, with the connection settings. It never prompts for a password.
    pub fn program(&self, name: &str) -> Command {
        let program = Command::new(name).args(["--no-password"]);
        Command { environment: self.environment.clone(), ..program }
    }

    /// Runs statements, also in check mode. Returns the rows of all results.
    pub fn query(&self, statements: &str, system: &System) -> Result<Vec<Vec<String>>> {
        if statements.contains('\0') {
            return Err(ModuleError::new("PostgreSQL strings cannot contain NUL characters"));
        }
        let command = self
            .program("psql")
            .args(["--no-psqlrc", "--quiet", "--tuples-only", "--no-align"])
            .args([format!("--field-separator={COLUMN_SEPARATOR}")])
            .args(["--record-separator-zero", "--set=ON_ERROR_STOP=1"])
            .env("PGCLIENTENCODING", "UTF8")
            .env("LC_ALL", "C")
            .stdin_text(&format!("{}{statements};\n", self.setup));
        let output = system
            .run(&command)
            .map_err(|error| error.with_package("postgresql-client or postgresql"))?;
        if !output.is_success() {
            let cause = command.failure(&cause(&output.error_text()), &output);
            return Err(ModuleError::new(match output.code {
                2 => format!("unable to connect to database: {cause}"),
                _ => cause,
            }));
        }
        let text = output.text();
        let rows = text.split_terminator('\0');
        Ok(rows.map(|row| row.split(COLUMN_SEPARATOR).map(str::to_owned).collect()).collect())
    }

    /// Runs statements one after the other until one fails. Does nothing in check mode.
    pub fn run_change(&self, statements: &[String], system: &System) -> Result<()> {
        if system.check || statements.is_empty() {
            return Ok(());
        }
        self.query(&statements.join(";\n"), system).map(drop)
    }
}

/// The error message of `psql`, without the echoed SQL line (which may contain a password) and the caret below it.
fn cause(stderr: &str) -> String {
    let mut lines = Vec::new();
    let mut rest = stderr.lines();
    while let Some(line) = rest.next() {
        if line.starts_with("LINE ") {
            rest.next();
        } else {
            lines.push(line);
        }
    }
    let message = lines.join("\n").trim().to_owned();
    if message.contains("Peer authentication failed") {
        return format!("{message}; run the task as this user, with 'become_user'");
    }
    message
}

/// Quotes a string as an SQL literal.
pub fn quoted(text: &str) -> String {
    let doubled = text.replace('\'', "''");
    match doubled.contains('\\') {
        // `E'…'` makes backslashes unambiguous, regardless of `standard_conforming_strings`.
        true => format!("E'{}'", doubled.replace('\\', "\\\\")),
        false => format!("'{doubled}'"),
    }
}

/// Quotes the name of a database, role or other object as an SQL identifier.
pub fn identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_and_identifiers_are_quoted() {
        assert_eq!(quoted("it's"), "'it''s'");
        assert_eq!(quoted(r"a\'b"), r"E'a\\''b'");
        assert_eq!(identifier("a\"b"), "\"a\"\"b\"");
    }

    #[test]
    fn messages_have_no_passwords() {
        let line = "LINE 1: ALTER USER a PASSWORD 'secret' X;\n        ^";
        let stderr = format!("ERROR:  unrecognized role option \"x\"\n{line}\nHINT:  y\n");
        assert_eq!(cause(&stderr), "ERROR:  unrecognized role option \"x\"\nHINT:  y");
    }
}
