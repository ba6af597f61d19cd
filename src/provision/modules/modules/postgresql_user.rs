use super::postgresql_client::{Client, LOGIN_ARGUMENTS, identifier, quoted};
use super::postgresql_password::{hashed, is_stored};
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, Rule, System, text_of};
use std::collections::BTreeSet;

/// Manages a PostgreSQL user, which is a role that can log in.
pub struct PostgresqlUser;

const OWN_ARGUMENTS: &[Argument] = &[
    Argument::text("name").aliases(&["user"]).required(),
    Argument::text("state").default("present").one_of(&["absent", "present"]),
    Argument::text("password"),
    Argument::flag("no_password_changes"),
    Argument::text("role_attr_flags").default(""),
    Argument::text("expires"),
    Argument::integer("conn_limit"),
    Argument::text("comment"),
    Argument::map("configuration"),
    Argument::flag("reset_unspecified_configuration"),
    Argument::text("login_db").aliases(&["db"]),
    // Ansible's PostgreSQL collection has `priv` only in versions before 4.0.
    Argument::text("priv"),
    Argument::flag("fail_on_user").default("yes").aliases(&["fail_on_role"]),
    // Ignored: the server always stores a hash.
    Argument::flag("encrypted"),
];

/// Role attributes, and their columns in `pg_roles`. The prefix `NO`, as in `NOLOGIN`, turns an
/// attribute off.
const FLAGS: &[(&str, &str)] = &[
    ("BYPASSRLS", "rolbypassrls"),
    ("CREATEDB", "rolcreatedb"),
    ("CREATEROLE", "rolcreaterole"),
    ("INHERIT", "rolinherit"),
    ("LOGIN", "rolcanlogin"),
    ("REPLICATION", "rolreplication"),
    ("SUPERUSER", "rolsuper"),
];

/// What `ALL` means in `priv`.
const DATABASE_PRIVILEGES: &[&str] = &["CONNECT", "CREATE", "TEMPORARY"];
const TABLE_PRIVILEGES: &[&str] =
    &["DELETE", "INSERT", "REFERENCES", "SELECT", "TRIGGER", "TRUNCATE", "UPDATE"];

impl Module for PostgresqlUser {
    fn names(&self) -> &'static [&'static str] {
        &["postgresql_user"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[OWN_ARGUMENTS, LOGIN_ARGUMENTS]
    }

    fn rules(&self) -> &'static [Rule] {
        &[Rule::Requires("priv", &["login_db"])]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let name = arguments.value("name");
        let database = arguments.text("login_db").filter(|name| !name.is_empty());
        let client = Client::new(arguments, database.as_deref(), system)?;
        let role = Role { name: &name, arguments, client: &client };
        let outcome = Outcome::new(false).with("user", name.clone());
        let is_present = arguments.value("state") == "present";
        if is_present {
            let statements = match name.as_str() {
                "PUBLIC" if arguments.has("password") || arguments.has("role_attr_flags") => {
                    let message = "PUBLIC means all users, and has no password or role_attr_flags";
                    return Err(ModuleError::new(message));
                }
                "PUBLIC" => role.privilege_statements(PrivilegeChange::Grant, system)?,
                _ => role.changes(system)?,
            };
            client.run_change(&statements, system)?;
            let outcome = outcome.with("queries", without_password(&statements));
            return Ok(Outcome { changed: !statements.is_empty(), ..outcome });
        }
        let query = format!("SELECT oid FROM pg_roles WHERE rolname = {}", quoted(&name));
        if client.query(&query, system)?.is_empty() {
            return Ok(outcome.with("queries", Vec::<String>::new()));
        }
        let mut statements = role.privilege_statements(PrivilegeChange::Revoke, system)?;
        client.run_change(&statements, system)?;
        let drop = format!("DROP USER {}", identifier(&name));
        let removed = client.run_change(std::slice::from_ref(&drop), system);
        let is_removed = removed.is_ok();
        if let Err(error) = removed
            && arguments.flag("fail_on_user")
        {
            return Err(ModuleError::new(format!("Unable to remove user: {error}")));
        }
        let changed = is_removed || !statements.is_empty();
        statements.push(drop);
        let outcome = outcome.with("user_removed", is_removed).with("queries", statements);
        Ok(Outcome { changed, ..outcome })
    }
}

/// What happens to the privileges in the argument `priv`.
#[derive(Clone, Copy)]
enum PrivilegeChange {
    Grant,
    Revoke,
}

/// A role as a task describes it.
struct Role<'a> {
    name: &'a str,
    arguments: &'a Arguments,
    client: &'a Client,
}

impl Role<'_> {
    /// The statements that create the role or change what differs.
    fn changes(&self, system: &System) -> Result<Vec<String>> {
        let role = identifier(self.name);
        let properties = self.properties()?;
        let conditions: String =
            properties.iter().map(|(_, condition)| format!(", {condition}")).collect();
        let query = format!(
            "SELECT COALESCE(shobj_description(oid, 'pg_authid'), ''){conditions} FROM pg_roles WHERE rolname = {}",
            quoted(self.name)
        );
        let found = self.client.query(&query, system)?.into_iter().next();
        let (exists, mut found) = (found.is_some(), found.unwrap_or_default().into_iter());
        let comment = found.next().unwrap_or_default();
        let mut clauses = Vec::new();
        for (clause, _) in properties {
            if found.next().as_deref() != Some("t") {
                clauses.push(clause);
            }
        }
        clauses.extend(self.password(exists, system)?);
        let verb = if exists { "ALTER" } else { "CREATE" };
        let mut statements = Vec::new();
        if !exists || !clauses.is_empty() {
            // PostgreSQL also accepts `WITH` without clauses.
            statements.push(format!("{verb} USER {role} WITH {}", clauses.join(" ")));
        }
        statements.extend(self.privilege_statements(PrivilegeChange::Grant, system)?);
        if let Some(wanted) = self.arguments.text("comment").filter(|wanted| *wanted != comment) {
            statements.push(format!("COMMENT ON ROLE {role} IS {}", quoted(&wanted)));
        }
        statements.extend(self.configuration(system)?);
        Ok(statements)
    }

    /// Clauses of `ALTER USER`, each with a condition that is true if the role in `pg_roles` already has the property.
    fn properties(&self) -> Result<Vec<(String, String)>> {
        let mut properties = Vec::new();
        let flags = self.arguments.value("role_attr_flags").to_uppercase();
        for flag in flags.split(',').map(str::trim).filter(|flag| !flag.is_empty()) {
            let column = |name: &str| FLAGS.iter().find(|(known, _)| *known == name);
            let condition = match (column(flag), flag.strip_prefix("NO").and_then(column)) {
                (Some((_, column)), _) => (*column).to_owned(),
                (None, Some((_, column))) => format!("NOT {column}"),
                (None, None) => {
                    let message = format!("Invalid role_attr_flags specified: {flag}");
                    return Err(ModuleError::new(message));
                }
            };
            properties.push((flag.to_owned(), condition));
        }
        if let Some(time) = self.arguments.text("expires") {
            let time = quoted(&time);
            let condition = format!("rolvaliduntil IS NOT DISTINCT FROM {time}::timestamptz");
            properties.push((format!("VALID UNTIL {time}"), condition));
        }
        if let Some(limit) = self.arguments.integer("conn_limit") {
            properties
                .push((format!("CONNECTION LIMIT {limit}"), format!("rolconnlimit = {limit}")));
        }
        Ok(properties)
    }

    /// The clause that sets the password. `None` if the password does not need to change.
    fn password(&self, exists: bool, system: &System) -> Result<Option<String>> {
        let keeps_password = exists && self.arguments.flag("no_password_changes");
        let Some(password) = self.arguments.text("password").filter(|_| !keeps_password) else {
            return Ok(None);
        };
        let method = self.client.query("SHOW password_encryption", system)?.concat().concat();
        let query =
            format!("SELECT rolpassword FROM pg_authid WHERE rolname = {}", quoted(self.name));
        // Only superusers can read hashes. If the login user is not a superuser, the password
        // always counts as changed.
        let stored = match exists {
            true => self.client.query(&query, system).ok().map(|rows| rows.concat().concat()),
            false => Some(String::new()),
        };
        if stored.is_some_and(|stored| is_stored(&password, &stored, self.name, &method)) {
            return Ok(None);
        }
        Ok(Some(match password.as_str() {
            "" => "PASSWORD NULL".to_owned(),
            _ => format!("{PASSWORD_CLAUSE}{}", quoted(&hashed(&password, self.name, &method)?)),
        }))
    }

    /// The statements that change the role's settings, such as `search_path`.
    fn configuration(&self, system: &System) -> Result<Vec<String>> {
        let wanted = self.arguments.map("configuration").unwrap_or_default();
        let resets_others = self.arguments.flag("reset_unspecified_configuration");
        if wanted.is_empty() && !resets_others {
            return Ok(Vec::new());
        }
        let role = identifier(self.name);
        let query =
            format!("SELECT unnest(rolconfig) FROM pg_roles WHERE rolname = {}", quoted(self.name));
        let current = self.client.query(&query, system)?.concat();
        let set = wanted.iter().filter_map(|(name, value)| {
            let value = text_of(value);
            let is_set = current.contains(&format!("{name}={value}"));
            let statement =
                format!("ALTER ROLE {role} SET {} TO {}", identifier(name), quoted(&value));
            (!is_set).then_some(statement)
        });
        let names = current.iter().filter_map(|entry| entry.split_once('=')).map(|(name, _)| name);
        let unwanted = names.filter(|name| resets_others && !wanted.contains_key(*name));
        let reset = unwanted.map(|name| format!("ALTER ROLE {role} RESET {}", identifier(name)));
        Ok(set.chain(reset).collect())
    }

    /// The statements that grant or revoke the privileges in `priv`: `CONNECT/table:SELECT,INSERT`.
    fn privilege_statements(
        &self,
        change: PrivilegeChange,
        system: &System,
    ) -> Result<Vec<String>> {
        let (role, grantee) = match self.name {
            "PUBLIC" => ("PUBLIC".to_owned(), "0".to_owned()),
            name => {
                let id = format!("(SELECT oid FROM pg_roles WHERE rolname = {})", quoted(name));
                (identifier(name), id)
            }
        };
        let mut statements = Vec::new();
        let all = self.arguments.text("priv").unwrap_or_default();
        for entry in all.split('/').filter(|entry| !entry.trim().is_empty()) {
            let (object, query, list, known) = match entry.split_once(':') {
                None => {
                    let database = self.arguments.value("login_db");
                    let query = format!(
                        "SELECT privilege_type FROM pg_database, aclexplode(datacl) acl WHERE datname = {} AND \
                         acl.grantee = {grantee}",
                        quoted(&database)
                    );
                    let object = format!("DATABASE {}", identifier(&database));
                    (object, query, entry, DATABASE_PRIVILEGES)
                }
                Some((table, list)) => {
                    let (schema, table) = table.trim().split_once('.').unwrap_or(("public", table));
                    let query = format!(
                        "SELECT privilege_type FROM information_schema.table_privileges WHERE grantee = {} AND \
                         table_schema = {} AND table_name = {}",
                        quoted(self.name),
                        quoted(schema),
                        quoted(table)
                    );
                    let object = format!("TABLE {}.{}", identifier(schema), identifier(table));
                    (object, query, list, TABLE_PRIVILEGES)
                }
            };
            let wanted = parse_privileges(list, known)?;
            let current: BTreeSet<String> =
                self.client.query(&query, system)?.into_iter().flatten().collect();
            let existing = wanted.iter().filter(|name| current.contains(**name)).count();
            let names = wanted.iter().copied().collect::<Vec<_>>().join(", ");
            match change {
                PrivilegeChange::Grant if existing < wanted.len() => {
                    statements.push(format!("GRANT {names} ON {object} TO {role}"));
                }
                PrivilegeChange::Revoke if existing > 0 => {
                    statements.push(format!("REVOKE {names} ON {object} FROM {role}"));
                }
                _ => {}
            }
        }
        Ok(statements)
    }
}

fn parse_privileges(list: &str, known: &[&'static str]) -> Result<BTreeSet<&'static str>> {
    let mut privileges = BTreeSet::new();
    for name in list.split(',').map(|name| name.trim().to_uppercase()) {
        let name = if name == "TEMP" { "TEMPORARY" } else { &name };
        let matching = known.iter().copied().filter(|known| name == "ALL" || name == *known);
        let matching: Vec<&'static str> = matching.collect();
        if matching.is_empty() {
            let known = known.join(", ");
            let message = format!("Invalid privs specified: '{name}'; use ALL, {known}");
            return Err(ModuleError::new(message));
        }
        privileges.extend(matching);
    }
    Ok(privileges)
}

/// The beginning of the clause that sets a password.
const PASSWORD_CLAUSE: &str = "ENCRYPTED PASSWORD ";

/// The statements as results show them, with `********` for the hash of a password.
fn without_password(statements: &[String]) -> Vec<String> {
    let hide = |statement: &String| match statement.split_once(PASSWORD_CLAUSE) {
        Some((begin, _)) => format!("{begin}{PASSWORD_CLAUSE}********"),
        None => statement.clone(),
    };
    statements.iter().map(hide).collect()
}
