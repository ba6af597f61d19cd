use crate::{Auth, ClusterSpec, EtcdFiles, OperatorDir, RunError};
use mesoform_identity::{
    APP_SECRET, CREDENTIALS, ETCD_KEY, REGISTRY_CONFIG, Role, Secret, is_secret_allowed,
};
use mesoform_plan::Step;
use std::collections::BTreeMap;

/// The name of the keys that open the secrets in backups from before `mesoform rotate`.
pub(crate) const FORMER_KEYS: &str = "former-secrets-keys";

/// Contents of secret files by their names in plans.
#[derive(Debug, Clone, Default)]
pub struct Secrets(BTreeMap<String, Secret>);

impl Secrets {
    /// The secrets of a cluster.
    pub fn of_cluster(
        spec: &ClusterSpec,
        operator_dir: &OperatorDir,
        etcd: Option<&EtcdFiles>,
    ) -> Self {
        let mut all = BTreeMap::new();
        if spec.options.auth == Auth::Basic {
            all.insert(CREDENTIALS.to_owned(), Secret::new(operator_dir.credential.line()));
        }
        all.extend(
            operator_dir.secrets_key().map(|key| (mesoform_identity::SECRETS_KEY.to_owned(), key)),
        );
        all.extend(operator_dir.former_secrets_keys().map(|keys| (FORMER_KEYS.to_owned(), keys)));
        if let Some((_, key)) = etcd.and_then(|files| files.client.as_ref()) {
            all.insert(ETCD_KEY.to_owned(), key.clone());
        }
        if let Some(config) = &spec.registry_config {
            all.insert(REGISTRY_CONFIG.to_owned(), config.content.clone());
        }
        for (name, secret) in spec.secrets.iter().flat_map(|folder| &folder.files) {
            all.insert(format!("{APP_SECRET}{name}"), secret.clone());
        }
        for (name, secret) in crate::hostplan::balancer::secrets(spec).into_iter().flatten() {
            all.insert(name, secret.clone());
        }
        if let Some((_, content)) = &spec.frameworks.credentials {
            all.insert(crate::hostplan::frameworks::credentials_secret(), content.clone());
        }
        Self(all)
    }

    /// Returns the secret `name` for a host that joins with a token, if a host with `roles` may
    /// have it. Never returns the secrets of apps, which only `up` sends.
    pub fn of(&self, name: &str, roles: &[Role]) -> Option<&Secret> {
        self.0.get(name).filter(|_| is_secret_allowed(name, roles))
    }

    /// The secrets that `steps` refer to.
    ///
    /// # Errors
    /// One of them is missing.
    pub fn of_steps(&self, steps: &[Step]) -> Result<BTreeMap<String, Secret>, RunError> {
        let named = steps.iter().filter_map(|step| match step {
            Step::Credential { name, .. } => Some(name),
            _ => None,
        });
        let found = |name: &String| match self.0.get(name) {
            Some(secret) => Ok((name.clone(), secret.clone())),
            None => Err(RunError::Failed(format!("the secret {name:?} of the plan is missing"))),
        };
        named.map(found).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_go_only_to_services_that_need_them() {
        let dir = tempfile::tempdir().unwrap();
        let operator_dir = OperatorDir::open_or_create(dir.path(), "c").unwrap();
        let inventory = mesoform_inventory::Inventory::load("h1,", &Default::default()).unwrap();
        let spec = crate::resolve(&inventory).unwrap();
        let secrets = Secrets::of_cluster(&spec, &operator_dir, None);
        let line = secrets.of(CREDENTIALS, &[Role::Quorum, Role::Agent]).unwrap();
        assert_eq!(line.expose(), operator_dir.credential.line());
        assert!(secrets.of(CREDENTIALS, &[Role::Quorum]).is_none());
        let master = [Role::Master];
        assert!(secrets.of(ETCD_KEY, &master).is_none() && secrets.of("x", &master).is_none());
    }
}
