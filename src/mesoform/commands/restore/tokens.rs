//! A backup brings back the tokens that were revoked after it.

use crate::cli::RestoreArgs;
use crate::commands::api::ApiClient;
use crate::commands::find_cluster::note;
use crate::commands::rotate::{list, split_tokens};
use crate::commands::session::print_warning;
use mesoform_api::Route as _;
use mesoform_api::routes::RevokeToken;

/// With `--keep-token`, revokes all others. Otherwise names the tokens.
pub async fn review(args: &RestoreArgs) -> anyhow::Result<()> {
    let read = async {
        let client = ApiClient::new(&args.hosts.api(args.output)).await?;
        anyhow::Ok((split_tokens(&client, &args.keep_token).await?.1, client))
    };
    match read.await {
        Ok((others, client)) if !args.keep_token.is_empty() => {
            for token in &others {
                client.ask(RevokeToken.at(&[&token.name])).await?;
            }
            note(&format!("revoked the tokens that --keep-token does not name: {}", list(&others)));
        }
        Err(error) if !args.keep_token.is_empty() => {
            return Err(error.context(
                "the backup is restored, but no token was revoked; use `mesoform token revoke`",
            ));
        }
        Ok((tokens, _)) if tokens.is_empty() => {}
        Ok((tokens, _)) => print_warning(
            args.output,
            &format!(
                "these tokens of the backup are valid, even if `mesoform rotate` or `mesoform token revoke` has ended them since: {}. Revoke them again; a restore with --keep-token NAME revokes all others",
                list(&tokens)
            ),
        ),
        Err(_) => note(
            "tokens that were revoked after this backup are valid again; check `mesoform token list`",
        ),
    }
    Ok(())
}
