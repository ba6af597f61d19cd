//! Privileges of MySQL accounts: the argument `priv`, the output of `SHOW GRANTS`, and the statements that change them.

use super::mysql_client::identifier;
use crate::error::Result;
use crate::{ModuleError, text_of};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Maps each object, written as in SQL (`*.*` or `` `shop`.* ``), to its privileges. `GRANT` stands
/// for `GRANT OPTION`. `USAGE` means no privilege, and is omitted.
pub type Privileges = BTreeMap<String, BTreeSet<String>>;

/// How a task changes the privileges of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PrivilegeMode {
    /// The account has the wanted privileges and no others.
    Replace,
    /// The account has the wanted privileges in addition to its existing ones.
    Append,
    /// The account has none of the wanted privileges.
    Subtract,
}

/// Parses `db.table:PRIVILEGE,PRIVILEGE/db2.*:ALL`, or a mapping from objects to privileges.
pub fn parse_privileges(value: &Value) -> Result<Privileges> {
    let entries: Vec<(String, String)> = match value {
        Value::String(text) => {
            let items = text.trim().split('/').filter(|item| !item.trim().is_empty());
            let pair = |item: &str| -> Result<(String, String)> {
                let (object, list) = item.trim().rsplit_once(':').ok_or_else(|| invalid(item))?;
                Ok((object.to_owned(), list.to_owned()))
            };
            items.map(pair).collect::<Result<_>>()?
        }
        Value::Object(map) => {
            let list = |value: &Value| match value {
                Value::Array(items) => items.iter().map(text_of).collect::<Vec<_>>().join(","),
                other => text_of(other),
            };
            map.iter().map(|(object, value)| (object.clone(), list(value))).collect()
        }
        _ => return Err(ModuleError::new("priv must be a string or a mapping")),
    };
    let mut privileges = Privileges::new();
    for (object, list) in entries {
        let parsed = parse_list(&list);
        // Prevents SQL injection: the names are inserted into statements unquoted.
        let is_name = |c: char| c.is_ascii_alphabetic() || c == ' ' || c == '_';
        let is_valid =
            |name: &String| name.split('(').next().unwrap_or_default().chars().all(is_name);
        if !parsed.iter().all(is_valid) {
            return Err(invalid(&list));
        }
        privileges.insert(parse_object(&object), parsed);
    }
    Ok(privileges)
}

fn invalid(text: &str) -> ModuleError {
    ModuleError::new(format!(
        "invalid priv string: {text}; write it as 'database.table:PRIVILEGE,PRIVILEGE'"
    ))
}

/// Quotes an object name: `db.*` becomes `` `db`.* ``, and `FUNCTION db.f` becomes `` FUNCTION `db`.`f` ``.
fn parse_object(text: &str) -> String {
    let (kind, name) = match text.split_once(' ') {
        Some(("FUNCTION", name)) => ("FUNCTION ", name),
        Some(("PROCEDURE", name)) => ("PROCEDURE ", name),
        _ => ("", text),
    };
    let quoted = |part: &str| match part.trim_matches('`') {
        "*" => "*".to_owned(),
        part => identifier(part),
    };
    match name.rsplit_once('.') {
        Some((database, table)) => format!("{kind}{}.{}", quoted(database), quoted(table)),
        None => format!("{kind}{}", quoted(name)),
    }
}

/// Parses `SELECT (b, a), INSERT`, and sorts the columns.
fn parse_list(text: &str) -> BTreeSet<String> {
    let mut depth = 0;
    let parts = text.split(|c: char| {
        match c {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        c == ',' && depth == 0
    });
    let normal = |part: &str| {
        let (name, columns) = match part.split_once('(') {
            Some((name, columns)) => (name, Some(columns)),
            None => (part, None),
        };
        let name = match name.trim().to_uppercase() {
            name if name == "ALL PRIVILEGES" => "ALL".to_owned(),
            name if name == "GRANT OPTION" => "GRANT".to_owned(),
            // MariaDB shows `REPLICATION CLIENT` as `BINLOG MONITOR`, and accepts both names.
            name if name == "BINLOG MONITOR" => "REPLICATION CLIENT".to_owned(),
            name => name,
        };
        let Some(columns) = columns else { return name };
        // The servers ignore the case of column names.
        let column = |column: &str| identifier(column.trim().trim_matches('`')).to_lowercase();
        let columns: BTreeSet<String> =
            columns.trim().trim_end_matches(')').split(',').map(column).collect();
        format!("{name} ({})", columns.into_iter().collect::<Vec<_>>().join(", "))
    };
    parts.map(normal).filter(|name| !name.is_empty() && name != "USAGE").collect()
}

/// Parses the output of `SHOW GRANTS`. Roles are left out.
pub fn parse_grants<'a>(lines: impl IntoIterator<Item = &'a str>) -> Privileges {
    let mut privileges = Privileges::new();
    for line in lines {
        let parts = line.strip_prefix("GRANT ").and_then(|rest| split_unquoted(rest, " ON "));
        let Some((list, rest)) = parts else { continue };
        let Some((object, rest)) = split_unquoted(rest, " TO ") else { continue };
        if list == "PROXY" {
            continue;
        }
        let mut parsed = parse_list(list);
        if rest.contains(" WITH GRANT OPTION") {
            parsed.insert("GRANT".to_owned());
        }
        if !parsed.is_empty() {
            privileges.entry(object.to_owned()).or_default().extend(parsed);
        }
    }
    privileges
}

/// Whether the task wants `ALL` on an object, but `SHOW GRANTS` lists individual privileges for
/// it. MySQL 8 expands `ALL` like this for `*.*`; all servers do so for functions and procedures.
pub fn has_list_for_all(current: &Privileges, wanted: &Privileges) -> bool {
    let has_all = |privileges: &BTreeSet<String>| privileges.contains("ALL");
    let is_list = |object: &String| current.get(object).is_some_and(|has| !has_all(has));
    wanted.iter().any(|(object, wants)| has_all(wants) && is_list(object))
}

/// Replaces complete lists of privileges by `ALL`. `known` is the output of `SHOW PRIVILEGES`: each
/// row has the name of a privilege, and the kinds of objects to which it applies.
pub fn collapse_to_all(privileges: &mut Privileges, known: &[Vec<String>]) {
    for (object, has) in privileges {
        let is_routine = object.starts_with("FUNCTION ") || object.starts_with("PROCEDURE ");
        let names = |row: &Vec<String>| match &row[..] {
            [name, kinds, ..] if !is_routine || kinds.contains("Functions") => parse_list(name),
            _ => BTreeSet::new(),
        };
        let mut all: BTreeSet<String> = known.iter().flat_map(names).collect();
        // `ALL` includes neither `GRANT` nor `PROXY`.
        all.retain(|name| name != "GRANT" && name != "PROXY");
        if !all.is_empty() && all.is_subset(has) {
            has.retain(|name| name == "GRANT");
            has.insert("ALL".to_owned());
        }
    }
}

/// Splits a string at the first separator outside of quotes.
fn split_unquoted<'a>(text: &'a str, separator: &str) -> Option<(&'a str, &'a str)> {
    let mut quote = None;
    let (at, _) = text.char_indices().find(|(at, c)| {
        match quote {
            Some(open) if open == *c => quote = None,
            None if matches!(c, '`' | '\'' | '"') => quote = Some(*c),
            _ => {}
        }
        quote.is_none() && text[*at..].starts_with(separator)
    })?;
    Some((&text[..at], &text[at + separator.len()..]))
}

/// The statements that change the privileges of an account. `GRANT` statements come first, so that
/// an invalid privilege fails the task before anything is revoked.
pub fn privilege_changes(
    current: &Privileges,
    wanted: &Privileges,
    mode: PrivilegeMode,
    account: &str,
    is_root: bool,
) -> Vec<String> {
    let none = BTreeSet::new();
    let (mut statements, mut revocations): (Vec<String>, Vec<String>) = (Vec::new(), Vec::new());
    for object in current.keys().chain(wanted.keys()).collect::<BTreeSet<_>>() {
        let has = current.get(object).unwrap_or(&none);
        let wants = wanted.get(object).unwrap_or(&none);
        let mut grant: BTreeSet<&str> = BTreeSet::new();
        let mut revoke: BTreeSet<&str> = BTreeSet::new();
        match mode {
            PrivilegeMode::Subtract => revoke = subtracted_privileges(has, wants),
            PrivilegeMode::Append => {
                grant = wants.difference(has).map(String::as_str).collect();
                grant.retain(|name| *name == "GRANT" || !has.contains("ALL"));
            }
            PrivilegeMode::Replace => {
                grant = wants.difference(has).map(String::as_str).collect();
                revoke = has.difference(wants).map(String::as_str).collect();
                // `ALL` includes all other privileges except `GRANT`.
                revoke.retain(|name| *name == "GRANT" || !wants.contains("ALL"));
                // As in Ansible, root keeps the privileges that the task does not name.
                if is_root && !wanted.contains_key(object) {
                    revoke.clear();
                }
                // `REVOKE SELECT` also revokes column privileges such as `SELECT (a)`, so grant the
                // wanted column privileges again.
                let is_on_revoked = |name: &&str| {
                    name.split_once(" (").is_some_and(|(name, _)| revoke.contains(name))
                };
                grant.extend(wants.iter().map(String::as_str).filter(is_on_revoked));
            }
        }
        let list = |names: &BTreeSet<&str>| names.iter().copied().collect::<Vec<_>>().join(", ");
        let option = if grant.remove("GRANT") { " WITH GRANT OPTION" } else { "" };
        let grant = (!grant.is_empty() || !option.is_empty()).then(|| {
            let names = if grant.is_empty() { "USAGE".to_owned() } else { list(&grant) };
            format!("GRANT {names} ON {object} TO {account}{option}")
        });
        statements.extend(grant.clone());
        if revoke.remove("GRANT") {
            revocations.push(format!("REVOKE GRANT OPTION ON {object} FROM {account}"));
        }
        if !revoke.is_empty() {
            revocations.push(format!("REVOKE {} ON {object} FROM {account}", list(&revoke)));
            // Repeat the `GRANT`, since the `REVOKE` may have removed the new privileges too,
            // through `ALL` or a synonym.
            revocations.extend(grant);
        }
    }
    statements.extend(revocations);
    statements
}

/// The privileges to revoke so that an account has none of the unwanted ones.
fn subtracted_privileges<'a>(
    has: &'a BTreeSet<String>,
    unwanted: &'a BTreeSet<String>,
) -> BTreeSet<&'a str> {
    let mut revoke: BTreeSet<&str> = has.intersection(unwanted).map(String::as_str).collect();
    // `ALL` includes neither `GRANT` nor privileges on columns.
    if unwanted.contains("ALL") {
        revoke.extend(has.iter().map(String::as_str).filter(|name| *name != "GRANT"));
    } else if has.contains("ALL") {
        let is_included = |name: &&str| *name != "GRANT" && !name.contains('(');
        revoke.extend(unwanted.iter().map(String::as_str).filter(is_included));
    }
    revoke
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const ACCOUNT: &str = "'bob'@'%'";
    const IS_ROOT: bool = false;

    /// The output of `SHOW GRANTS` on MariaDB 10.11.
    const GRANTS: &[&str] = &[
        "GRANT USAGE ON *.* TO `bob`@`%` IDENTIFIED BY PASSWORD '*EE0D72C1085C46C5278932678FBE2C6A782821B4'",
        "GRANT `reader` TO `bob`@`%`",
        "GRANT ALL PRIVILEGES ON `a ON b`.* TO `bob`@`%`",
        "GRANT SELECT (`a`, `b`), UPDATE ON `shop`.`t` TO `bob`@`%` WITH GRANT OPTION",
        "GRANT EXECUTE ON FUNCTION `shop`.`f` TO `bob`@`%`",
    ];

    fn statements(value: Value, mode: PrivilegeMode) -> Vec<String> {
        let current = parse_grants(GRANTS.iter().copied());
        privilege_changes(&current, &parse_privileges(&value).unwrap(), mode, ACCOUNT, IS_ROOT)
    }

    #[test]
    fn privileges_are_replaced_as_a_whole() {
        let same =
            "a ON b.*:ALL PRIVILEGES/shop.t:update,SELECT(B, a),GRANT/FUNCTION shop.f:EXECUTE";
        assert_eq!(statements(json!(same), PrivilegeMode::Replace), [""; 0]);
        let other = json!({ "*.*": "USAGE", "shop.*": ["SELECT", "INSERT"], "shop.t": "UPDATE" });
        let expected = [
            "GRANT INSERT, SELECT ON `shop`.* TO 'bob'@'%'",
            "REVOKE EXECUTE ON FUNCTION `shop`.`f` FROM 'bob'@'%'",
            "REVOKE ALL ON `a ON b`.* FROM 'bob'@'%'",
            "REVOKE GRANT OPTION ON `shop`.`t` FROM 'bob'@'%'",
            "REVOKE SELECT (`a`, `b`) ON `shop`.`t` FROM 'bob'@'%'",
        ];
        assert_eq!(statements(other, PrivilegeMode::Replace), expected);
    }

    /// The first `GRANT` fails on an invalid privilege before anything is revoked. The second
    /// `GRANT` restores the wanted privileges that the `REVOKE` has removed.
    #[test]
    fn privileges_are_granted_before_others_are_revoked() {
        let has = ["GRANT ALL PRIVILEGES ON `shop`.* TO `bob`@`%`"];
        let wanted = parse_privileges(&json!("shop.*:SELECT")).unwrap();
        let changes = privilege_changes(
            &parse_grants(has),
            &wanted,
            PrivilegeMode::Replace,
            ACCOUNT,
            IS_ROOT,
        );
        let grant = "GRANT SELECT ON `shop`.* TO 'bob'@'%'";
        assert_eq!(changes, [grant, "REVOKE ALL ON `shop`.* FROM 'bob'@'%'", grant]);
        let has = ["GRANT SELECT, SELECT (`a`) ON `shop`.`t` TO `bob`@`%`"];
        let wanted = parse_privileges(&json!("shop.t:SELECT(a)")).unwrap();
        let changes = privilege_changes(
            &parse_grants(has),
            &wanted,
            PrivilegeMode::Replace,
            ACCOUNT,
            IS_ROOT,
        );
        let grant = "GRANT SELECT (`a`) ON `shop`.`t` TO 'bob'@'%'";
        assert_eq!(changes, [grant, "REVOKE SELECT ON `shop`.`t` FROM 'bob'@'%'", grant]);
    }

    #[test]
    fn binlog_monitor_equals_replication_client() {
        let has = parse_grants(["GRANT PROCESS, BINLOG MONITOR ON *.* TO `bob`@`%`"]);
        let wanted = parse_privileges(&json!("*.*:REPLICATION CLIENT,PROCESS")).unwrap();
        assert_eq!(has, wanted);
    }

    /// `known` has the format of `SHOW PRIVILEGES` in MySQL 8, but fewer rows.
    #[test]
    fn complete_list_of_privileges_counts_as_all() {
        let known = [
            [
                "Alter routine",
                "Functions,Procedures",
                "To alter or drop stored functions/procedures",
            ],
            ["Create role", "Server Admin", "To create new roles"],
            ["Execute", "Functions,Procedures", "To execute stored routines"],
            ["Grant option", "Databases,Tables,Functions,Procedures", "To give to other users"],
            ["Proxy", "Server Admin", "To make proxy user possible"],
            ["Usage", "Server Admin", "No privileges - allow connect only"],
            ["AUDIT_ADMIN", "Server Admin", ""],
            ["XA_RECOVER_ADMIN", "Server Admin", ""],
        ];
        let known = known.map(|row| row.map(str::to_owned).to_vec());
        let changes = |dynamic: &str| {
            let mut current = parse_grants([
                "GRANT EXECUTE, ALTER ROUTINE, CREATE ROLE ON *.* TO `bob`@`%` WITH GRANT OPTION",
                &format!("GRANT {dynamic} ON *.* TO `bob`@`%` WITH GRANT OPTION"),
                "GRANT EXECUTE, ALTER ROUTINE ON FUNCTION `shop`.`f` TO `bob`@`%`",
            ]);
            let wanted = json!({ "*.*": "ALL,GRANT", "FUNCTION shop.f": "ALL" });
            let wanted = parse_privileges(&wanted).unwrap();
            assert!(has_list_for_all(&current, &wanted));
            collapse_to_all(&mut current, &known);
            privilege_changes(&current, &wanted, PrivilegeMode::Replace, ACCOUNT, IS_ROOT)
        };
        assert_eq!(changes("AUDIT_ADMIN,XA_RECOVER_ADMIN"), [""; 0]);
        assert_eq!(changes("AUDIT_ADMIN"), ["GRANT ALL ON *.* TO 'bob'@'%'"]);
    }

    #[test]
    fn privileges_are_added_and_removed() {
        let value = json!(r"a ON b.*:SELECT,GRANT/shop.t:DELETE,UPDATE/my\_db.*:SELECT");
        let expected = [
            "GRANT USAGE ON `a ON b`.* TO 'bob'@'%' WITH GRANT OPTION",
            r"GRANT SELECT ON `my\_db`.* TO 'bob'@'%'",
            "GRANT DELETE ON `shop`.`t` TO 'bob'@'%'",
        ];
        assert_eq!(statements(value.clone(), PrivilegeMode::Append), expected);
        let expected = [
            "REVOKE SELECT ON `a ON b`.* FROM 'bob'@'%'",
            "REVOKE UPDATE ON `shop`.`t` FROM 'bob'@'%'",
        ];
        assert_eq!(statements(value, PrivilegeMode::Subtract), expected);
        let expected = [
            "REVOKE ALL ON `a ON b`.* FROM 'bob'@'%'",
            "REVOKE SELECT (`a`, `b`), UPDATE ON `shop`.`t` FROM 'bob'@'%'",
        ];
        let value = json!("a ON b.*:ALL/shop.t:ALL/my.*:ALL");
        assert_eq!(statements(value, PrivilegeMode::Subtract), expected);
    }

    #[test]
    fn invalid_privilege_strings_are_rejected() {
        for value in ["shop.*", "shop.*:SELECT; DROP DATABASE shop"] {
            assert!(parse_privileges(&json!(value)).is_err(), "{value}");
        }
    }
}
