//! Recognises the official images of databases. They read their passwords only when they create their files.

use super::{AppDefinition, DumpTool, EnvValue};

const PASSWORD_VARIABLES: [&str; 6] = [
    "POSTGRES_PASSWORD",
    "MYSQL_ROOT_PASSWORD",
    "MYSQL_PASSWORD",
    "MARIADB_ROOT_PASSWORD",
    "MARIADB_PASSWORD",
    "MONGO_INITDB_ROOT_PASSWORD",
];

impl AppDefinition {
    /// The server that its label or its variables suggest. A client may have the same variables.
    pub fn database_server(&self) -> Option<DumpTool> {
        let has = |name: &str| {
            self.env.contains_key(name) || self.env.contains_key(&format!("{name}_FILE"))
        };
        match self.dump_tool() {
            Some(DumpTool::Command(_)) => None,
            Some(server) => Some(server),
            None if has("POSTGRES_PASSWORD") || has("POSTGRES_HOST_AUTH_METHOD") => {
                Some(DumpTool::Postgres)
            }
            None if has("MYSQL_ROOT_PASSWORD") || has("MARIADB_ROOT_PASSWORD") => {
                Some(DumpTool::Mysql)
            }
            None => None,
        }
    }

    /// The value of the first of these variables that it has. `None` also if that is a secret.
    pub fn plain_variable(&self, names: &[&str]) -> Option<&str> {
        match names.iter().find_map(|name| self.env.get(*name))? {
            EnvValue::Text(value) => Some(value),
            _ => None,
        }
    }

    /// `None` unless this is a Redis or a Valkey that may have writes only in memory. Otherwise the port, the password and
    /// the configuration file in its arguments, each of which may be empty.
    pub fn redis_login(&self) -> Option<[&str; 3]> {
        let line = self.cmd.iter().chain(&self.args);
        let words = Vec::from_iter(
            line.flat_map(|text| text.split_whitespace())
                .map(|word| word.trim_matches(['"', '\''])),
        );
        let programs =
            words.iter().filter_map(|word| word.rsplit('/').next()?.strip_suffix("-server"));
        let images = self
            .images()
            .filter_map(|image| image.split('@').next()?.rsplit('/').next()?.split(':').next());
        let is_redis = programs
            .chain(images)
            .any(|name| ["redis", "redis-stack", "redis-stack-server", "valkey"].contains(&name));
        let after = |option: &str| words.iter().skip_while(|word| **word != option).nth(1).copied();
        let file = words.iter().copied().find(|word| word.ends_with(".conf"));
        let login = [after("--port"), after("--requirepass"), file].map(Option::unwrap_or_default);
        // With its log, the files have each write.
        (is_redis && after("--appendonly") != Some("yes")).then_some(login)
    }

    /// The major version of the PostgreSQL that keeps its files in this app's volumes, if the tag of the image has it.
    pub fn postgres_version(&self) -> Option<u32> {
        self.images()
            .next()
            .filter(|_| self.has_data_volume())
            .and_then(|image| major_version(image))
    }

    /// The names of the secrets whose first values this app keeps in its volumes.
    pub fn database_passwords(&self) -> impl Iterator<Item = String> {
        let values = PASSWORD_VARIABLES.iter().filter_map(|name| self.env.get(*name));
        values.filter(|_| self.has_data_volume()).filter_map(|value| match value {
            EnvValue::Secret { secret } => Some(self.secrets.get(secret)?.name()),
            _ => None,
        })
    }
}

/// As in `postgres:15.4`, `postgis/postgis:16-3.4`, `pgvector/pgvector:pg17` and `timescale/timescaledb:2.19.0-pg16`.
fn major_version(image: &str) -> Option<u32> {
    let (name, tag) = image.split('@').next()?.rsplit('/').next()?.split_once(':')?;
    let version = match name {
        "postgres" | "postgis" => tag,
        "pgvector" | "timescaledb" | "timescaledb-ha" => {
            tag.split('-').find_map(|part| part.strip_prefix("pg"))?
        }
        _ => return None,
    };
    version.split(|character: char| !character.is_ascii_digit()).next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::major_version;

    #[test]
    fn only_known_images_have_a_version_of_postgres() {
        for (image, version) in [
            ("postgres:15.4-alpine@sha256:00", Some(15)),
            ("registry.example.com:5000/library/postgres:18beta1", Some(18)),
            ("timescale/timescaledb:2.19.0-pg16", Some(16)),
            ("postgres:latest", None),
            ("pgautoupgrade/pgautoupgrade:17", None),
        ] {
            assert_eq!(major_version(image), version, "{image}");
        }
    }
}
