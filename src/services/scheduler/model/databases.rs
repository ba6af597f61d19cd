//! The official images of databases read their passwords only when they create their files.

use super::{AppDefinition, EnvValue};

const PASSWORD_VARIABLES: [&str; 6] = [
    "POSTGRES_PASSWORD",
    "MYSQL_ROOT_PASSWORD",
    "MYSQL_PASSWORD",
    "MARIADB_ROOT_PASSWORD",
    "MARIADB_PASSWORD",
    "MONGO_INITDB_ROOT_PASSWORD",
];

impl AppDefinition {
    /// The names of the secrets whose first values this app keeps in its volumes.
    pub fn database_passwords(&self) -> impl Iterator<Item = String> {
        let values = PASSWORD_VARIABLES.iter().filter_map(|name| self.env.get(*name));
        values.filter(|_| self.has_data_volume()).filter_map(|value| match value {
            EnvValue::Secret { secret } => Some(self.secrets.get(secret)?.name()),
            _ => None,
        })
    }
}
