//! Connections to MySQL and MariaDB, through the client programs of the host.

use crate::error::Result;
use crate::system::private_folder;
use crate::{Argument, Arguments, Command, ModuleError, System};
use tempfile::TempDir;

/// Arguments of all modules for MySQL.
pub const LOGIN_ARGUMENTS: &[Argument] = &[
    Argument::text("login_user"),
    Argument::text("login_password"),
    Argument::text("login_host").default("localhost"),
    Argument::integer("login_port").default("3306"),
    Argument::text("login_unix_socket"),
    Argument::path("config_file").default("~/.my.cnf"),
    Argument::integer("connect_timeout").default("30"),
    Argument::path("ca_cert").aliases(&["ssl_ca"]),
    Argument::path("client_cert").aliases(&["ssl_cert"]),
    Argument::path("client_key").aliases(&["ssl_key"]),
];

/// Sets an SQL mode without `ANSI_QUOTES` and `NO_BACKSLASH_ESCAPES`, which would change the
/// meaning of string literals.
const SQL_MODE: &str = "SET SESSION sql_mode = 'STRICT_ALL_TABLES';\n";

/// Queries the version of the server, and whether it has the plugin `mysql_native_password`.
const SERVER_QUERY: &str = "SELECT VERSION(), (SELECT COUNT(*) FROM information_schema.PLUGINS WHERE \
     PLUGIN_NAME = 'mysql_native_password' AND PLUGIN_STATUS = 'ACTIVE')";

/// A client whose credentials the server has accepted.
pub struct Client {
    /// `HOME` for the client programs. Its `.my.cnf` holds the credentials, to keep the password out of `ps`.
    home: TempDir,
    timeout: i64,
    /// SQL statements that run at the start of each connection.
    setup: String,
    pub is_mariadb: bool,
    version: (u32, u32),
    /// Whether accounts can have passwords of the plugin `mysql_native_password`. MySQL 8.4 disables it by default.
    pub has_native_passwords: bool,
}

impl Client {
    /// Logs in. `setup` contains SQL statements to run at the start of each connection.
    pub fn new(arguments: &Arguments, setup: &str, system: &System) -> Result<Self> {
        let non_empty = |name: &str| arguments.text(name).filter(|text| !text.is_empty());
        // With `check_implicit_admin`, which only some modules have, first try to log in as root
        // without a password.
        if arguments.flag("check_implicit_admin") {
            let options = option_file(arguments, Some("root"), Some(""));
            if let Ok(client) = Self::log_in(arguments, &options, setup, system) {
                return Ok(client);
            }
        }
        let (user, password) = (non_empty("login_user"), non_empty("login_password"));
        let options = option_file(arguments, user.as_deref(), password.as_deref());
        let connected = Self::log_in(arguments, &options, setup, system);
        connected.map_err(|error| match error.to_string() {
            // Unlike connection errors, SQL errors contain a line number.
            cause if cause.starts_with("ERROR ") && !cause.contains(" at line ") => {
                let file = arguments.display_path("config_file");
                ModuleError::new(format!(
                    "unable to connect to database, check login_user and login_password are correct or {file} has the \
                     credentials: {cause}"
                ))
            }
            _ => error,
        })
    }

    /// Connects with the options in an option file.
    fn log_in(arguments: &Arguments, options: &str, setup: &str, system: &System) -> Result<Self> {
        let is_default =
            arguments.value("login_host") == "localhost" && !arguments.has("login_unix_socket");
        match Self::connect(arguments, options, setup, system) {
            // For `localhost`, the client programs use a Unix socket, while Ansible uses TCP. Retry
            // with TCP, since a server in a container may publish only its port.
            Err(error) if is_default && error.to_string().starts_with("ERROR 2002 ") => {
                let options = format!("{options}protocol=tcp\n");
                Self::connect(arguments, &options, setup, system).map_err(|_| error)
            }
            other => other,
        }
    }

    fn connect(arguments: &Arguments, options: &str, setup: &str, system: &System) -> Result<Self> {
        let home = private_folder()?;
        let path = home.path().join(".my.cnf");
        mesoform_files::write_atomic(&path, options.as_bytes(), 0o600)
            .map_err(ModuleError::io("cannot write", &path))?;
        let mut client = Self {
            home,
            timeout: arguments.integer("connect_timeout").unwrap_or_default(),
            setup: format!("{setup}{SQL_MODE}"),
            is_mariadb: false,
            version: (0, 0),
            has_native_passwords: false,
        };
        let rows = client.query(SERVER_QUERY, system)?;
        if let Some([version, plugins]) = rows.first().map(Vec::as_slice) {
            client.is_mariadb = version.to_lowercase().contains("mariadb");
            let numbers = version.split(['.', '-']).map(|part| part.parse::<u32>().unwrap_or(0));
            let numbers: Vec<u32> = numbers.take(2).collect();
            if let [major, minor] = numbers[..] {
                client.version = (major, minor);
            }
            client.has_native_passwords = plugins != "0";
        }
        Ok(client)
    }

    /// Whether the server version is at least `mysql` or, for MariaDB, `mariadb`.
    pub fn is_at_least(&self, mysql: (u32, u32), mariadb: (u32, u32)) -> bool {
        self.version >= if self.is_mariadb { mariadb } else { mysql }
    }

    /// Whether `ALTER USER` can change passwords and other properties. Older servers need
    /// `GRANT USAGE` instead.
    pub fn has_alter_user(&self) -> bool {
        self.is_at_least((5, 7), (10, 2))
    }

    /// Builds a command for a client program, with the credentials. `mariadb` and `mysql` are the
    /// program's names in MariaDB and in MySQL.
    pub fn program(&self, mariadb: &str, mysql: &str, system: &System) -> Command {
        // Prefer the MariaDB name: new versions of MariaDB warn if called by the MySQL name.
        let path = [mariadb, mysql].into_iter().find_map(|name| system.which(name));
        let program = path.map_or_else(|| mysql.to_owned(), |path| path.display().to_string());
        Command::new(&program).env("HOME", &self.home.path().display().to_string())
    }

    /// Runs statements, also in check mode. Returns the rows of all results.
    pub fn query(&self, statements: &str, system: &System) -> Result<Vec<Vec<String>>> {
        let command = self
            .program("mariadb", "mysql", system)
            .args(["--batch", "--skip-column-names", "--default-character-set=utf8mb4"])
            .args([format!("--connect-timeout={}", self.timeout)])
            .env("LC_ALL", "C")
            .stdin_text(&format!("{}{statements};\n", self.setup));
        let output = system
            .run(&command)
            .map_err(|error| error.with_package("mariadb-client or mysql-client"))?;
        if !output.is_success() {
            return Err(ModuleError::new(command.failure(&cause(&output.error_text()), &output)));
        }
        let text = output.text();
        let rows = text.split_terminator('\n');
        Ok(rows.map(|row| row.split('\t').map(unescaped).collect()).collect())
    }

    /// Runs statements one after the other until one fails. Does nothing in check mode.
    pub fn run_change(&self, statements: &[String], system: &System) -> Result<()> {
        if system.check || statements.is_empty() {
            return Ok(());
        }
        self.query(&statements.join(";\n"), system).map(drop)
    }
}

/// The text of the option file for the client programs. It includes the file that the argument
/// `config_file` names. The task's other arguments override the options in that file.
fn option_file(arguments: &Arguments, user: Option<&str>, password: Option<&str>) -> String {
    let file = arguments.path("config_file").filter(|path| path.exists());
    let mut lines: Vec<String> =
        file.map(|path| format!("!include {}", path.display())).into_iter().collect();
    lines.push("[client]".to_owned());
    let mut add = |name: &str, value: &str| lines.push(format!("{name}={}", quoted_option(value)));
    if let Some(user) = user {
        add("user", user);
    }
    if let Some(password) = password {
        add("password", password);
    }
    let (host, port) = (arguments.value("login_host"), arguments.value("login_port"));
    let has_address = arguments.has("login_host") || arguments.has("login_port");
    let socket = arguments.text("login_unix_socket").filter(|socket| !socket.is_empty());
    let is_remote = host != "localhost" && socket.is_none();
    if let Some(socket) = socket {
        add("host", "localhost");
        add("socket", &socket);
    } else if has_address || !arguments.flag("config_overrides_defaults") {
        add("host", &host);
        // With a port, `localhost` means TCP and not the default socket.
        if is_remote || port != "3306" {
            add("port", &port);
            add("protocol", "tcp");
        }
    }
    for (option, argument) in
        [("ssl-ca", "ca_cert"), ("ssl-cert", "client_cert"), ("ssl-key", "client_key")]
    {
        if let Some(path) = arguments.path(argument) {
            add(option, &path.display().to_string());
        }
    }
    if is_remote && arguments.has("ca_cert") {
        // MySQL and MariaDB have different options to verify the server's certificate. Both ignore
        // an unknown option if it has the prefix `loose`.
        add("loose-ssl-mode", "VERIFY_IDENTITY");
        add("loose-ssl-verify-server-cert", "1");
    }
    lines.push(String::new());
    lines.join("\n")
}

/// Quotes a value for an option file.
fn quoted_option(value: &str) -> String {
    let mut text = String::from("\"");
    for c in value.chars() {
        match c {
            '\\' | '"' => text.extend(['\\', c]),
            '\n' => text.push_str("\\n"),
            '\r' => text.push_str("\\r"),
            '\t' => text.push_str("\\t"),
            c => text.push(c),
        }
    }
    text + "\""
}

/// Extracts the error message from a client's stderr. Omits the echoed statement and the excerpt after `near`, since
/// both may contain a password.
fn cause(stderr: &str) -> String {
    let message = stderr.lines().find(|line| line.starts_with("ERROR ")).unwrap_or(stderr);
    message.split(" near '").next().unwrap_or_default().trim().to_owned()
}

/// Unescapes a value in the output of `--batch`.
fn unescaped(value: &str) -> String {
    let mut text = String::new();
    let mut chars = value.chars();
    while let Some(c) = chars.next() {
        let escaped = if c == '\\' { chars.next() } else { None };
        text.push(match escaped {
            Some('n') => '\n',
            Some('t') => '\t',
            Some('0') => '\0',
            other => other.unwrap_or(c),
        });
    }
    text
}

/// Quotes a string as an SQL literal.
pub fn quoted(text: &str) -> String {
    let mut literal = String::from("'");
    for c in text.chars() {
        match c {
            '\\' | '\'' => literal.extend(['\\', c]),
            '\0' => literal.push_str("\\0"),
            '\n' => literal.push_str("\\n"),
            '\r' => literal.push_str("\\r"),
            '\u{1a}' => literal.push_str("\\Z"),
            c => literal.push(c),
        }
    }
    literal + "'"
}

/// Quotes the name of a database, table or variable as an SQL identifier.
pub fn identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_quoted_and_unescaped() {
        assert_eq!(quoted("it's a\\b\n"), r"'it\'s a\\b\n'");
        assert_eq!(identifier("a`b"), "`a``b`");
        assert_eq!(unescaped(r"a\tb\\n\0"), "a\tb\\n\0");
        assert_eq!(quoted_option("p\"#\\ "), r##""p\"#\\ ""##);
    }

    #[test]
    fn messages_have_no_passwords() {
        let stderr = "--------------\nALTER USER 'a' BY 'secret'\n--------------\n\nERROR 1064 (42000) at line 2: You \
                      have an error; use near 'BY 'secret'' at line 1\n";
        let message = "ERROR 1064 (42000) at line 2: You have an error; use";
        assert_eq!(cause(stderr), message);
        assert_eq!(cause("no connection\n"), "no connection");
    }
}
