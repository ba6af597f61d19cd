//! What follows the deployment of a project.

use crate::commands::session::Session;
use mesoform_api::Route as _;
use mesoform_api::routes::{ListSecrets, RemoveSecret};
use mesoform_compose::Translation;

/// The earlier contents of a config that stay for rollbacks.
const KEPT_CONTENTS: usize = 20;

pub async fn remove_old_configs(
    session: &Session,
    translation: &Translation,
) -> anyhow::Result<()> {
    let configs =
        translation.secrets.keys().filter(|name| name.split('/').nth(1) == Some("configs"));
    let configs = Vec::from_iter(configs.filter_map(|name| Some(name.rsplit_once('/')?.0)));
    if configs.is_empty() {
        return Ok(());
    }
    let mut unused = session.client.ask(ListSecrets.call()).await?.secrets;
    unused.retain(|it| it.apps.is_empty() && it.jobs.is_empty());
    unused.sort_by_key(|it| std::cmp::Reverse(it.changed_at));
    for config in configs {
        let own = unused
            .iter()
            .filter(|it| it.name.rsplit_once('/').is_some_and(|(name, _)| name == config));
        for old in Vec::from_iter(own.skip(KEPT_CONTENTS)) {
            session.client.ask(RemoveSecret.at(&[&old.name])).await?;
        }
    }
    Ok(())
}
