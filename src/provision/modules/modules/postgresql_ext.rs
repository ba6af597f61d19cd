use super::postgresql_client::{Client, LOGIN_ARGUMENTS, identifier, quoted};
use crate::error::Result;
use crate::{Argument, Arguments, Module, Outcome, System};

/// Manages an extension in a PostgreSQL database.
pub struct PostgresqlExt;

const OWN_ARGUMENTS: &[Argument] = &[
    Argument::text("name").aliases(&["ext"]).required(),
    Argument::text("login_db").aliases(&["db"]).required(),
    Argument::text("state").default("present").one_of(&["absent", "present"]),
    Argument::text("schema"),
    Argument::text("version"),
    Argument::flag("cascade"),
    Argument::text("comment"),
];

impl Module for PostgresqlExt {
    fn names(&self) -> &'static [&'static str] {
        &["postgresql_ext"]
    }

    fn arguments(&self) -> &'static [&'static [Argument]] {
        &[OWN_ARGUMENTS, LOGIN_ARGUMENTS]
    }

    fn run(&self, arguments: &Arguments, system: &mut System) -> Result<Outcome> {
        let (name, database) = (arguments.value("name"), arguments.value("login_db"));
        let client = Client::new(arguments, Some(&database), system)?;
        // Selects the installed version, the default version, and the comment.
        let query = format!(
            "SELECT extversion, (SELECT default_version FROM pg_available_extensions WHERE name = extname), \
             obj_description(oid, 'pg_extension') FROM pg_extension WHERE extname = {}",
            quoted(&name)
        );
        let installed = || -> Result<Option<Vec<String>>> {
            Ok(client.query(&query, system)?.into_iter().next())
        };
        let current = installed()?;
        let column = |row: &Option<Vec<String>>, index: usize| {
            row.as_ref().and_then(|row| row.get(index)).cloned().unwrap_or_default()
        };
        let before = column(&current, 0);
        let extension = identifier(&name);
        let cascade = if arguments.flag("cascade") { " CASCADE" } else { "" };
        let mut statements = Vec::new();
        if arguments.value("state") == "absent" {
            statements.extend(current.map(|_| format!("DROP EXTENSION {extension}{cascade}")));
        } else {
            let wanted = arguments.text("version").filter(|version| !version.is_empty());
            let exact = wanted.as_ref().filter(|version| *version != "latest");
            match &current {
                None => {
                    let schema = arguments.text("schema").filter(|schema| !schema.is_empty());
                    let schema = schema.map(|schema| format!(" SCHEMA {}", identifier(&schema)));
                    let version = exact.map(|version| format!(" VERSION {}", quoted(version)));
                    statements.push(format!(
                        "CREATE EXTENSION {extension}{}{}{cascade}",
                        schema.unwrap_or_default(),
                        version.unwrap_or_default()
                    ));
                }
                Some(row) => {
                    let target = exact.or_else(|| row.get(1));
                    if wanted.is_some() && target != row.first() {
                        let version = exact.map(|version| format!(" TO {}", quoted(version)));
                        let version = version.unwrap_or_default();
                        statements.push(format!("ALTER EXTENSION {extension} UPDATE{version}"));
                    }
                }
            }
            let comment = column(&current, 2);
            if let Some(new) = arguments.text("comment").filter(|new| *new != comment) {
                statements.push(format!("COMMENT ON EXTENSION {extension} IS {}", quoted(&new)));
            }
        }
        client.run_change(&statements, system)?;
        let after = if statements.is_empty() { before.clone() } else { column(&installed()?, 0) };
        Ok(Outcome::new(!statements.is_empty())
            .with("db", database)
            .with("ext", name)
            .with("prev_version", before)
            .with("version", after)
            .with("queries", statements))
    }
}
