use super::mysql_client::{Client, LOGIN_ARGUMENTS, identifier, quoted};
use super::mysql_password::Authentication;
use super::mysql_privileges::{
    PrivilegeMode, Privileges, collapse_to_all, has_list_for_all, parse_grants, parse_privileges,
    privilege_changes,
};
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System, text_of};
use serde_json::{Map, Value};

/// Manages MySQL and MariaDB accounts, with their passwords and privileges.
pub struct MysqlUser;

const OWN_ARGUMENTS: &[Argument] = &[
    Argument::text("name").aliases(&["user"]).required(),
    Argument::text("state").default("present").one_of(&["absent", "present"]),
    Argument::text("host").default("localhost"),
    Argument::flag("host_all"),
    Argument::text("password"),
    Argument::flag("encrypted"),
    Argument::text("plugin"),
    Argument::text("plugin_hash_string"),
    Argument::text("plugin_auth_string"),
    Argument::text("salt"),
    Argument::text("update_password").default("always").one_of(&[
        "always",
        "on_create",
        "on_new_username",
    ]),
    Argument::any("priv"),
    Argument::flag("append_privs"),
    Argument::flag("subtract_privs"),
    Argument::map("tls_requires"),
    Argument::map("resource_limits"),
    Argument::flag("locked"),
    Argument::map("session_vars"),
    Argument::flag("sql_log_bin").default("yes"),
    Argument::flag("force_context"),
    Argument::flag("check_implicit_admin"),
    // Ignored: the servers ignore the case of column names.
    Argument::flag("column_case_sensitive").ignored(),
];

/// The limits of an account, and their columns in `mysql.user`.
const LIMITS: &[(&str, &str)] = &[
    ("MAX_CONNECTIONS_PER_HOUR", "max_connections"),
    ("MAX_QUERIES_PER_HOUR", "max_questions"),
    ("MAX_STATEMENT_TIME", "max_statement_time"),
    ("MAX_UPDATES_PER_HOUR", "max_updates"),
    ("MAX_USER_CONNECTIONS", "max_user_connections"),
];

impl Module for MysqlUser {
    fn names(&self) -> &'static [&'static str] {
        &["mysql_user"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[OWN_ARGUMENTS, LOGIN_ARGUMENTS]
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Exclusive(&["append_privs", "subtract_privs"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let user = arguments.value("name");
        let wanted = WantedAccount::new(arguments)?;
        let client = Client::new(arguments, &setup_statements(arguments), system)?;
        let all_hosts = arguments.flag("host_all");
        let host = arguments.value("host").to_lowercase();
        let condition =
            if all_hosts { String::new() } else { format!(" AND Host = {}", quoted(&host)) };
        let query = format!("SELECT Host FROM mysql.user WHERE User = {}", quoted(&user));
        let hosts = client.query(&(query + &condition), system)?.concat();
        let outcome = Outcome::new(false).with("user", user.clone());
        if arguments.value("state") == "absent" {
            let drop = |host: &String| format!("DROP USER {}@{}", quoted(&user), quoted(host));
            client.run_change(&hosts.iter().map(drop).collect::<Vec<_>>(), system)?;
            let message = if hosts.is_empty() { "User doesn't exist" } else { "User deleted" };
            return Ok(Outcome { changed: !hosts.is_empty(), ..outcome }.with("msg", message));
        }
        let authentication = Authentication::new(arguments, &client)?;
        if hosts.is_empty() {
            if all_hosts {
                let message = "host_all parameter cannot be used when adding a user";
                return Err(ModuleError::new(message));
            }
            let reused = match arguments.value("update_password").as_str() {
                "on_new_username" => existing_authentication(&user, &client, system)?,
                _ => None,
            };
            let is_reused = reused.is_some();
            let account = Account { user: &user, host: &host, client: &client };
            account.create(reused.or(authentication), &wanted, system)?;
            let outcome = outcome.with("msg", "User added").with("password_changed", !is_reused);
            return Ok(Outcome { changed: true, ..outcome });
        }
        let is_updated = arguments.value("update_password") == "always";
        let authentication = authentication.filter(|_| is_updated);
        let (mut statements, mut change_messages) = (Vec::new(), Vec::new());
        for host in &hosts {
            let account = Account { user: &user, host, client: &client };
            change_messages.extend(account.update_privileges(&wanted, system)?);
            let changes = account.changes(authentication.as_ref(), &wanted, system)?;
            let (new, messages): (Vec<String>, Vec<&str>) = changes.into_iter().unzip();
            statements.extend(new);
            change_messages.extend(messages);
        }
        // These statements run last and in one connection: they may change the account with which the task logs in.
        client.run_change(&statements, system)?;
        let changed = !change_messages.is_empty();
        let has_new_password = change_messages.contains(&PASSWORD_UPDATED);
        let message = change_messages.pop().unwrap_or("User unchanged");
        let outcome = outcome.with("msg", message).with("password_changed", has_new_password);
        Ok(Outcome { changed, ..outcome })
    }
}

const PASSWORD_UPDATED: &str = "Password updated";

/// The SQL statements to run at the start of each connection.
fn setup_statements(arguments: &Arguments) -> String {
    let mut statements = String::new();
    if !arguments.flag("sql_log_bin") {
        statements += "SET SESSION sql_log_bin = 0;\n";
    }
    for (name, value) in arguments.map("session_vars").unwrap_or_default() {
        let value = quoted(&text_of(&value));
        statements += &format!("SET SESSION {} = {value};\n", identifier(&name));
    }
    if arguments.flag("force_context") {
        statements += "USE mysql;\n";
    }
    statements
}

/// The authentication that all existing accounts with this user name share. `None` if there are no
/// such accounts, or if they differ.
fn existing_authentication(
    user: &str,
    client: &Client,
    system: &System,
) -> Result<Option<Authentication>> {
    let query = format!(
        "SELECT DISTINCT plugin, {} FROM mysql.user WHERE User = {}",
        hash_column(client),
        quoted(user)
    );
    let rows = client.query(&query, system)?;
    let [row] = &rows[..] else { return Ok(None) };
    let [plugin, hash] = &row[..] else { return Ok(None) };
    Ok(Some(Authentication::of_account(plugin, hash)))
}

/// The SQL expression for the password hash in `mysql.user`. MariaDB and old versions of MySQL have
/// two columns for the hash.
fn hash_column(client: &Client) -> &'static str {
    match client.is_mariadb || !client.has_alter_user() {
        true => "COALESCE(NULLIF(Password, ''), authentication_string, '')",
        false => "COALESCE(authentication_string, '')",
    }
}

/// The properties that a task sets for an account, besides its password.
struct WantedAccount {
    privileges: Option<Privileges>,
    mode: PrivilegeMode,
    /// The TLS requirements. As in Ansible, a task without `tls_requires` removes existing ones.
    tls: Property,
    limits: Option<Property>,
    is_locked: Option<bool>,
}

/// An account property, such as its TLS requirements, as SQL fragments that set and test it.
struct Property {
    /// The clause of `ALTER USER` that sets the property.
    clause: String,
    /// An SQL condition that is true for a row of `mysql.user` if the account has the property.
    condition: String,
}

impl WantedAccount {
    fn new(arguments: &Arguments) -> Result<Self> {
        let mode = match (arguments.flag("append_privs"), arguments.flag("subtract_privs")) {
            (true, _) => PrivilegeMode::Append,
            (_, true) => PrivilegeMode::Subtract,
            _ => PrivilegeMode::Replace,
        };
        let privileges = arguments.any("priv").map(parse_privileges).transpose()?;
        let limits = arguments.map("resource_limits").filter(|limits| !limits.is_empty());
        Ok(Self {
            privileges: privileges.filter(|privileges| !privileges.is_empty()),
            mode,
            tls: Property::tls(&arguments.map("tls_requires").unwrap_or_default()),
            limits: limits.map(|limits| Property::limits(&limits)).transpose()?,
            is_locked: arguments.optional_flag("locked"),
        })
    }
}

impl Property {
    fn tls(required: &Map<String, Value>) -> Self {
        let value = |wanted: &str| {
            let found = required.iter().find(|(name, _)| name.eq_ignore_ascii_case(wanted));
            found.map(|(_, value)| text_of(value))
        };
        let mut details = Vec::new();
        let mut conditions = String::new();
        for (name, column) in
            [("CIPHER", "ssl_cipher"), ("ISSUER", "x509_issuer"), ("SUBJECT", "x509_subject")]
        {
            let value = value(name);
            details.extend(value.as_ref().map(|value| format!("{name} {}", quoted(value))));
            conditions += &format!(" AND {column} = {}", quoted(&value.unwrap_or_default()));
        }
        let (clause, kind) = match details.is_empty() {
            false => (details.join(" AND "), "SPECIFIED"),
            true if value("X509").is_some() => ("X509".to_owned(), "X509"),
            true if !required.is_empty() => ("SSL".to_owned(), "ANY"),
            true => ("NONE".to_owned(), ""),
        };
        let condition = format!("ssl_type = '{kind}'{conditions}");
        Self { clause: format!("REQUIRE {clause}"), condition }
    }

    fn limits(limits: &Map<String, Value>) -> Result<Self> {
        let (mut clause, mut conditions) = ("WITH".to_owned(), Vec::new());
        for (name, value) in limits {
            let Some((_, column)) = LIMITS.iter().find(|(known, _)| known == name) else {
                let message = format!("resource_limits: key '{name}' is unsupported.");
                return Err(ModuleError::new(message));
            };
            let value = text_of(value);
            let Ok(number) = value.trim().parse::<u32>() else {
                let message = format!("Can't convert value '{value}' to integer.");
                return Err(ModuleError::new(message));
            };
            clause += &format!(" {name} {number}");
            conditions.push(format!("{column} = {number}"));
        }
        Ok(Self { clause, condition: conditions.join(" AND ") })
    }
}

/// A MySQL account: a user name, and the host from which the user may connect.
struct Account<'a> {
    user: &'a str,
    host: &'a str,
    client: &'a Client,
}

impl Account<'_> {
    /// The name of the account in statements.
    fn name(&self) -> String {
        format!("{}@{}", quoted(self.user), quoted(self.host))
    }

    fn is_root(&self) -> bool {
        self.user == "root"
    }

    fn create(
        &self,
        authentication: Option<Authentication>,
        wanted: &WantedAccount,
        system: &System,
    ) -> Result<()> {
        let name = self.name();
        let clause = authentication.map(|authentication| authentication.clause(self.client));
        let create = format!("CREATE USER {name} {}", clause.unwrap_or_default());
        let mut statements = vec![create, self.alter(&wanted.tls)];
        statements.extend(wanted.limits.as_ref().map(|limits| self.alter(limits)));
        if wanted.is_locked == Some(true) {
            statements.push(format!("ALTER USER {name} ACCOUNT LOCK"));
        }
        if let Some(privileges) =
            wanted.privileges.as_ref().filter(|_| wanted.mode != PrivilegeMode::Subtract)
        {
            let none = Privileges::new();
            statements.extend(privilege_changes(
                &none,
                privileges,
                wanted.mode,
                &name,
                self.is_root(),
            ));
        }
        self.client.run_change(&statements, system)
    }

    /// The statements that update everything except the privileges, each with its result message.
    fn changes(
        &self,
        authentication: Option<&Authentication>,
        wanted: &WantedAccount,
        system: &System,
    ) -> Result<Vec<(String, &'static str)>> {
        let name = self.name();
        let limits = wanted.limits.as_ref().map_or("TRUE", |limits| limits.condition.as_str());
        let query = format!(
            "SELECT plugin, {}, {}, {limits} FROM mysql.user WHERE User = {} AND Host = {}",
            hash_column(self.client),
            wanted.tls.condition,
            quoted(self.user),
            quoted(self.host)
        );
        let rows = self.client.query(&query, system)?;
        let Some([plugin, hash, has_tls, has_limits]) = rows.first().map(Vec::as_slice) else {
            return Err(ModuleError::new(format!("the account {name} has just been deleted")));
        };
        let mut changes = Vec::new();
        if let Some(new) = authentication.filter(|new| !new.is_stored(plugin, hash)) {
            changes.push((new.change(&name, self.client), PASSWORD_UPDATED));
        }
        if has_tls == "0" {
            changes.push((self.alter(&wanted.tls), "TLS requires updated"));
        }
        if let Some(limits) = wanted.limits.as_ref().filter(|_| has_limits == "0") {
            changes.push((self.alter(limits), "Resource limits updated"));
        }
        if let Some(is_locked) = wanted.is_locked {
            let found = self.client.query(&format!("SHOW CREATE USER {name}"), system)?.concat();
            if found.concat().contains(" ACCOUNT LOCK") != is_locked {
                let (verb, message) =
                    if is_locked { ("LOCK", "User locked") } else { ("UNLOCK", "User unlocked") };
                changes.push((format!("ALTER USER {name} ACCOUNT {verb}"), message));
            }
        }
        Ok(changes)
    }

    /// Grants and revokes privileges. Returns the result message if they have changed.
    fn update_privileges(
        &self,
        wanted: &WantedAccount,
        system: &System,
    ) -> Result<Option<&'static str>> {
        let Some(privileges) = &wanted.privileges else { return Ok(None) };
        let current = self.privileges(privileges, system)?;
        let statements =
            privilege_changes(&current, privileges, wanted.mode, &self.name(), self.is_root());
        self.client.run_change(&statements, system)?;
        // Read the privileges again: the statements change nothing if the account already had the
        // same privileges under synonyms.
        let has_changed = !statements.is_empty()
            && (system.check || self.privileges(privileges, system)? != current);
        Ok(has_changed.then_some("Privileges updated"))
    }

    /// The privileges of the account, with complete lists collapsed to `ALL` if `wanted` uses `ALL`.
    fn privileges(&self, wanted: &Privileges, system: &System) -> Result<Privileges> {
        let rows = self.client.query(&format!("SHOW GRANTS FOR {}", self.name()), system)?;
        let mut privileges = parse_grants(rows.iter().flatten().map(String::as_str));
        if has_list_for_all(&privileges, wanted) {
            collapse_to_all(&mut privileges, &self.client.query("SHOW PRIVILEGES", system)?);
        }
        Ok(privileges)
    }

    /// The statement that gives the account a property.
    fn alter(&self, property: &Property) -> String {
        let (name, clause) = (self.name(), &property.clause);
        match self.client.has_alter_user() {
            true => format!("ALTER USER {name} {clause}"),
            false => format!("GRANT USAGE ON *.* TO {name} {clause}"),
        }
    }
}
