use super::postgresql_client::{Client, LOGIN_ARGUMENTS, identifier, quoted};
use crate::error::Result;
use crate::{Argument, Arguments, Module, ModuleError, Outcome, System};

/// Grants or revokes privileges on PostgreSQL objects, and memberships in roles.
pub struct PostgresqlPrivs;

const OWN_ARGUMENTS: &[Argument] = &[
    Argument::text("login_db").aliases(&["db", "database"]).required(),
    Argument::text("roles").aliases(&["role"]).required(),
    Argument::text("state").default("present").one_of(&["absent", "present"]),
    Argument::text("type").default("table").one_of(&[
        "database",
        "default_privs",
        "foreign_data_wrapper",
        "foreign_server",
        "function",
        "group",
        "language",
        "parameter",
        "procedure",
        "schema",
        "sequence",
        "table",
        "tablespace",
        "type",
    ]),
    Argument::text("objs").aliases(&["obj"]),
    Argument::text("privs").aliases(&["priv"]),
    Argument::text("schema"),
    Argument::text("target_roles"),
    Argument::flag("grant_option").aliases(&["admin_option"]),
    Argument::flag("fail_on_role").default("yes"),
];

/// Role keywords, which always exist and must not be quoted.
const IMPLICIT_ROLES: &[&str] = &["CURRENT_ROLE", "CURRENT_USER", "PUBLIC", "SESSION_USER"];

impl Module for PostgresqlPrivs {
    fn names(&self) -> &'static [&'static str] {
        &["postgresql_privs"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[OWN_ARGUMENTS, LOGIN_ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let grant = ObjectPrivileges::new(arguments)?;
        let client = Client::new(arguments, Some(&arguments.value("login_db")), system)?;
        let (roles, missing) = roles(arguments, &client, system)?;
        let mut outcome = Outcome::new(false);
        for role in missing {
            outcome = outcome.with_warning(format!("Role '{role}' does not exist, and is skipped"));
        }
        if roles.is_empty() {
            return Ok(outcome.with("queries", Vec::<String>::new()));
        }
        let statements = grant.statements(&roles.join(", "), arguments);
        // Only the server knows whether a statement changes something: privileges also follow from
        // ownership, and `ALL` depends on the version. So run the statements in a transaction, and
        // compare a digest of the privileges before and after them.
        let end = if system.check { "ROLLBACK" } else { "COMMIT" };
        let digest = privileges_digest_query(&grant.kind);
        let transaction = format!(
            "BEGIN ISOLATION LEVEL REPEATABLE READ;\n{digest};\n{};\n{digest};\n{end}",
            statements.join(";\n")
        );
        let digests = client.query(&transaction, system)?;
        let changed = digests.first() != digests.last();
        Ok(Outcome { changed, ..outcome }.with("queries", statements))
    }
}

/// Returns the quoted roles, and the names of missing roles. Checks for missing roles only with `fail_on_role: no`.
fn roles(
    arguments: &Arguments,
    client: &Client,
    system: &System,
) -> Result<(Vec<String>, Vec<String>)> {
    let (mut roles, mut missing) = (Vec::new(), Vec::new());
    for name in split_list(&arguments.value("roles")) {
        let upper = name.to_uppercase();
        let query = format!("SELECT 1 FROM pg_roles WHERE rolname = {}", quoted(&name));
        if IMPLICIT_ROLES.contains(&upper.as_str()) {
            roles.push(upper);
        } else if arguments.flag("fail_on_role") || !client.query(&query, system)?.is_empty() {
            roles.push(identifier(&name));
        } else {
            missing.push(name);
        }
    }
    Ok((roles, missing))
}

/// The query for a digest of all privileges on objects of a kind.
fn privileges_digest_query(kind: &str) -> String {
    let (entry, table) = match kind {
        "default_privs" => (
            "concat(defaclrole, ' ', defaclnamespace, ' ', defaclobjtype, ' ', unnest(defaclacl))",
            "pg_default_acl",
        ),
        "database" => ("concat(oid, ' ', unnest(datacl))", "pg_database"),
        "foreign_data_wrapper" => ("concat(oid, ' ', unnest(fdwacl))", "pg_foreign_data_wrapper"),
        "foreign_server" => ("concat(oid, ' ', unnest(srvacl))", "pg_foreign_server"),
        "function" | "procedure" => ("concat(oid, ' ', unnest(proacl))", "pg_proc"),
        "group" => ("concat(roleid, ' ', member, ' ', admin_option)", "pg_auth_members"),
        "language" => ("concat(oid, ' ', unnest(lanacl))", "pg_language"),
        "parameter" => ("concat(parname, ' ', unnest(paracl))", "pg_parameter_acl"),
        "schema" => ("concat(oid, ' ', unnest(nspacl))", "pg_namespace"),
        "tablespace" => ("concat(oid, ' ', unnest(spcacl))", "pg_tablespace"),
        "type" => ("concat(oid, ' ', unnest(typacl))", "pg_type"),
        _ => ("concat(oid, ' ', unnest(relacl))", "pg_class"),
    };
    format!(
        "SELECT md5(string_agg(entry, ' ' ORDER BY entry)) FROM (SELECT {entry} AS entry FROM {table}) entries"
    )
}

/// The privileges that a task grants or revokes, and the objects to which they apply.
struct ObjectPrivileges {
    /// The argument `type`.
    kind: String,
    /// SQL text, such as `SELECT, INSERT`. Empty for memberships.
    privileges: String,
    /// SQL text, such as `TABLE "public"."t"`.
    objects: Vec<String>,
    schema: Option<String>,
}

impl ObjectPrivileges {
    fn new(arguments: &Arguments) -> Result<Self> {
        let kind = arguments.value("type");
        let non_empty = |name: &str| arguments.text(name).filter(|text| !text.is_empty());
        let (objects, privileges) = (non_empty("objs"), non_empty("privs"));
        let has_schema = matches!(
            kind.as_str(),
            "default_privs" | "function" | "procedure" | "sequence" | "table" | "type"
        );
        let names_schemas =
            objects.as_deref().is_some_and(|name| name.eq_ignore_ascii_case("schemas"));
        let schema = match non_empty("schema") {
            Some(_) if !has_schema => {
                let message = format!("Argument \"schema\" is not allowed for type \"{kind}\".");
                return Err(ModuleError::new(message));
            }
            // Ansible's placeholder for no schema.
            Some(schema) if schema == "not-specified" => None,
            // Default privileges for new schemas do not belong to a schema.
            _ if kind == "default_privs" && names_schemas => None,
            other => other.or_else(|| has_schema.then(|| "public".to_owned())),
        };
        let objects = match objects {
            None if kind == "database" => arguments.value("login_db"),
            None => {
                let message = format!("Argument \"objs\" is required for type \"{kind}\".");
                return Err(ModuleError::new(message));
            }
            Some(objects) => objects,
        };
        if privileges.is_none() != (kind == "group") {
            let word = if kind == "group" { "not allowed" } else { "required" };
            let message = format!("Argument \"privs\" is {word} for type \"{kind}\".");
            return Err(ModuleError::new(message));
        }
        let privileges = split_list(&privileges.unwrap_or_default().to_uppercase());
        let is_name = |name: &String| name.chars().all(|c| c.is_ascii_alphabetic() || c == '_');
        if let Some(name) = privileges.iter().find(|name| !is_name(name)) {
            return Err(ModuleError::new(format!("Invalid privileges specified: {name}")));
        }
        Ok(Self {
            objects: parse_objects(&kind, &objects, schema.as_deref())?,
            // Tasks write `ALTER SYSTEM` as `ALTER_SYSTEM`.
            privileges: privileges.join(", ").replace('_', " "),
            kind,
            schema,
        })
    }

    fn statements(&self, roles: &str, arguments: &Arguments) -> Vec<String> {
        let is_present = arguments.value("state") == "present";
        let option = arguments.optional_flag("grant_option").filter(|_| is_present);
        let Self { kind, privileges, objects, schema } = self;
        let objects = objects.join(", ");
        if kind == "default_privs" {
            let target = split_list(&arguments.value("target_roles"));
            let target: Vec<String> = target.iter().map(|role| identifier(role)).collect();
            let mut alter = "ALTER DEFAULT PRIVILEGES".to_owned();
            if !target.is_empty() {
                alter += &format!(" FOR ROLE {}", target.join(", "));
            }
            if let Some(schema) = schema {
                alter += &format!(" IN SCHEMA {}", identifier(schema));
            }
            let suffix = if option == Some(true) { " WITH GRANT OPTION" } else { "" };
            let statements = self.objects.iter().flat_map(|object| match is_present {
                // Revoke first, so that the roles end up with only the task's privileges.
                true => vec![
                    format!("{alter} REVOKE ALL ON {object} FROM {roles}"),
                    format!("{alter} GRANT {privileges} ON {object} TO {roles}{suffix}"),
                ],
                false => vec![format!("{alter} REVOKE {privileges} ON {object} FROM {roles}")],
            });
            return statements.collect();
        }
        let (what, option_name) = match kind.as_str() {
            "group" => (objects, "ADMIN OPTION"),
            _ => (format!("{privileges} ON {objects}"), "GRANT OPTION"),
        };
        match (is_present, option) {
            (false, _) => vec![format!("REVOKE {what} FROM {roles}")],
            (true, None) => vec![format!("GRANT {what} TO {roles}")],
            (true, Some(true)) => vec![format!("GRANT {what} TO {roles} WITH {option_name}")],
            (true, Some(false)) => vec![
                format!("GRANT {what} TO {roles}"),
                format!("REVOKE {option_name} FOR {what} FROM {roles}"),
            ],
        }
    }
}

/// Converts the argument `objs` to the object list of `GRANT`. The first item begins with the kind
/// of the objects: `TABLE "public"."a"`, `"public"."b"`.
fn parse_objects(kind: &str, objects: &str, schema: Option<&str>) -> Result<Vec<String>> {
    const DEFAULT_PRIVILEGE_OBJECTS: &[&str] = &["FUNCTIONS", "SEQUENCES", "TABLES", "TYPES"];
    let word = kind.to_uppercase().replace('_', " ");
    if objects == "ALL_IN_SCHEMA" {
        return match (kind, schema) {
            ("function" | "procedure" | "sequence" | "table", Some(schema)) => {
                Ok(vec![format!("ALL {word}S IN SCHEMA {}", identifier(schema))])
            }
            _ => Err(ModuleError::new(format!(
                "Argument \"objs\": ALL_IN_SCHEMA can be used only for type: table, sequence, function or procedure, \
                 {kind} was passed."
            ))),
        };
    }
    if kind == "default_privs" && objects == "ALL_DEFAULT" {
        return Ok(DEFAULT_PRIVILEGE_OBJECTS.iter().map(|name| (*name).to_owned()).collect());
    }
    let qualified = |name: &str| match schema {
        Some(schema) => format!("{}.{}", identifier(schema), identifier(name)),
        None => identifier(name),
    };
    let mut parsed = Vec::new();
    for name in split_list(objects) {
        parsed.push(match kind {
            "default_privs" => {
                let name = name.to_uppercase();
                if !DEFAULT_PRIVILEGE_OBJECTS.contains(&name.as_str()) && name != "SCHEMAS" {
                    let message = format!("Invalid Object set specified: {name}");
                    return Err(ModuleError::new(message));
                }
                name
            }
            "function" | "procedure" => {
                // The types of the parameters are separated by colons.
                let is_type = |c: char| c.is_alphanumeric() || " _.:[]".contains(c);
                let parts = name.strip_suffix(')').and_then(|name| name.split_once('('));
                let Some((name, types)) = parts.filter(|(_, types)| types.chars().all(is_type))
                else {
                    let message = format!("Illegal function / procedure signature: \"{name}\".");
                    return Err(ModuleError::new(message));
                };
                format!("{}({})", qualified(name), types.replace(':', ", "))
            }
            "sequence" | "table" | "type" => qualified(&name),
            _ => identifier(&name),
        });
    }
    if let Some(first) = parsed.first_mut().filter(|_| !matches!(kind, "default_privs" | "group")) {
        first.insert_str(0, &format!("{word} "));
    }
    Ok(parsed)
}

/// Splits a comma-separated list.
fn split_list(list: &str) -> Vec<String> {
    let parts = list.split(',').map(|part| part.trim().to_owned());
    parts.filter(|part| !part.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn statements(mut raw_arguments: Value) -> Vec<String> {
        raw_arguments["login_db"] = json!("shop");
        raw_arguments["roles"] = json!("amy,public");
        let raw_arguments = raw_arguments.as_object().cloned().unwrap();
        let arguments = Arguments::new(&PostgresqlPrivs, raw_arguments, "/").unwrap();
        let grant = ObjectPrivileges::new(&arguments).unwrap();
        grant.statements("\"amy\", PUBLIC", &arguments)
    }

    #[test]
    fn statements_name_the_objects_of_each_type() {
        for (raw_arguments, expected) in [
            (
                json!({ "objs": "a,b\"c", "privs": "select,INSERT", "grant_option": false }),
                vec![
                    r#"GRANT SELECT, INSERT ON TABLE "public"."a", "public"."b""c" TO "amy", PUBLIC"#,
                    r#"REVOKE GRANT OPTION FOR SELECT, INSERT ON TABLE "public"."a", "public"."b""c" FROM "amy", PUBLIC"#,
                ],
            ),
            (
                json!({ "objs": "schemas", "schema": "docs", "privs": "SELECT" }),
                vec![r#"GRANT SELECT ON TABLE "docs"."schemas" TO "amy", PUBLIC"#],
            ),
            (
                json!({ "type": "database", "privs": "ALL", "state": "absent" }),
                vec![r#"REVOKE ALL ON DATABASE "shop" FROM "amy", PUBLIC"#],
            ),
            (
                json!({ "type": "function", "objs": "add(int:int)", "schema": "math", "privs": "EXECUTE" }),
                vec![r#"GRANT EXECUTE ON FUNCTION "math"."add"(int, int) TO "amy", PUBLIC"#],
            ),
            (
                json!({ "type": "sequence", "objs": "ALL_IN_SCHEMA", "privs": "USAGE" }),
                vec![r#"GRANT USAGE ON ALL SEQUENCES IN SCHEMA "public" TO "amy", PUBLIC"#],
            ),
            (
                json!({ "type": "group", "objs": "readers", "admin_option": true }),
                vec![r#"GRANT "readers" TO "amy", PUBLIC WITH ADMIN OPTION"#],
            ),
            (
                json!({ "type": "parameter", "objs": "work_mem", "privs": "ALTER_SYSTEM" }),
                vec![r#"GRANT ALTER SYSTEM ON PARAMETER "work_mem" TO "amy", PUBLIC"#],
            ),
            (
                json!({ "type": "default_privs", "objs": "TABLES", "privs": "SELECT", "target_roles": "bob" }),
                vec![
                    r#"ALTER DEFAULT PRIVILEGES FOR ROLE "bob" IN SCHEMA "public" REVOKE ALL ON TABLES FROM "amy", PUBLIC"#,
                    r#"ALTER DEFAULT PRIVILEGES FOR ROLE "bob" IN SCHEMA "public" GRANT SELECT ON TABLES TO "amy", PUBLIC"#,
                ],
            ),
        ] {
            assert_eq!(statements(raw_arguments.clone()), expected, "{raw_arguments}");
        }
    }
}
