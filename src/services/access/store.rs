use crate::join_token::JoinTokenStore;
use crate::list::{TokenError, TokenList, generate};
use futures::future::BoxFuture;
use jiff::Timestamp;
use mesoform_api::tokens::{CreatedToken, JOIN_TOKEN, NewToken, TokenInfo};
use mesoform_coordination::{CasResult, Coordination, CoordinationError, Entry};
use mesoform_http::{Purpose, TokenDigest, TokenHolder, TokenVerifier};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};

const KEY: &str = "/mesoform/tokens";
/// How long a request that only reads waits for the key-value store, before it uses the copy.
const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// Without requests, the copy is renewed at this interval, so that it is recent when an outage begins.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
/// Attempts of a change that conflicts with those of other clients.
const MAX_ATTEMPTS: usize = 20;

/// The tokens in the quorum (the key-value store). Each verification is a linearizable read, so a
/// new or revoked token counts on all hosts at once.
#[derive(Debug)]
pub struct TokenStore {
    coordination: Coordination,
    /// Held during a read, so that a flood of requests causes one read at a time.
    reading: tokio::sync::Mutex<()>,
    copy: Mutex<Option<LocalCopy>>,
}

#[derive(Debug, Clone)]
struct LocalCopy {
    tokens: Arc<TokenList>,
    read_began: Instant,
}

impl TokenStore {
    /// Must be called within a tokio runtime.
    pub fn new(coordination: Coordination) -> Arc<Self> {
        let store = Arc::new(Self { coordination, reading: Default::default(), copy: None.into() });
        tokio::spawn(refresh_until_dropped(Arc::downgrade(&store)));
        store
    }

    pub(crate) async fn list(&self) -> Result<Vec<TokenInfo>, TokenError> {
        let for_joining = self.join_token().info().await?;
        Ok(for_joining.into_iter().chain(self.read().await?.infos()).collect())
    }

    pub(crate) fn join_token(&self) -> JoinTokenStore {
        JoinTokenStore(self.coordination.clone())
    }

    pub(crate) async fn create(&self, new: NewToken) -> Result<CreatedToken, TokenError> {
        let created = generate(new, Timestamp::now())?;
        self.change(|tokens| tokens.add(&created)).await?;
        Ok(created)
    }

    pub(crate) async fn revoke(&self, name: &str) -> Result<TokenInfo, TokenError> {
        if name.eq_ignore_ascii_case(JOIN_TOKEN) {
            return self.join_token().revoke().await;
        }
        let mut revoked = None;
        self.change(|tokens| {
            // If the response to an attempt was lost, the next attempt finds the token removed.
            revoked = tokens.remove(name).or(revoked.take());
            Ok(())
        })
        .await?;
        revoked.ok_or_else(|| TokenError::Unknown(name.to_owned()))
    }

    async fn change(
        &self,
        mut edit: impl FnMut(&mut TokenList) -> Result<(), TokenError>,
    ) -> Result<(), TokenError> {
        let mut entry = self.coordination.get(KEY).await?;
        for _ in 0..MAX_ATTEMPTS {
            let stored = parse(entry.as_ref())?;
            let mut edited = stored.clone();
            edit(&mut edited)?;
            if edited == stored {
                return Ok(());
            }
            let json = edited.to_json();
            match self.coordination.compare_and_swap(KEY, json, entry.as_ref(), vec![]).await? {
                CasResult::Done => return Ok(()),
                CasResult::Conflict(current) => entry = current,
            }
        }
        Err(TokenError::Unavailable("other clients keep changing the tokens; try again".into()))
    }

    /// The current tokens. Callers share a read if it began after their calls.
    async fn read(&self) -> Result<Arc<TokenList>, TokenError> {
        let called = Instant::now();
        let _reading = self.reading.lock().await;
        let shared = self.copy().clone().filter(|copy| copy.read_began > called);
        if let Some(copy) = shared {
            return Ok(copy.tokens);
        }
        let read_began = Instant::now();
        let tokens = parse(self.coordination.get(KEY).await?.as_ref()).map(Arc::new);
        *self.copy() = tokens.as_ref().ok().cloned().map(|tokens| LocalCopy { tokens, read_began });
        tokens
    }

    fn copy(&self) -> MutexGuard<'_, Option<LocalCopy>> {
        self.copy.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn holder(
        &self,
        digest: TokenDigest,
        purpose: Purpose,
    ) -> Result<Option<TokenHolder>, String> {
        let in_copy = || self.copy().as_ref()?.tokens.holder(&digest, Timestamp::now());
        let may_use_copy = purpose == Purpose::Read && in_copy().is_some();
        let limit = if may_use_copy { READ_TIMEOUT } else { READ_TIMEOUT * 6 };
        let cause = match timeout(limit, self.read()).await {
            Ok(Ok(tokens)) => return Ok(tokens.holder(&digest, Timestamp::now())),
            Ok(Err(error)) => error.to_string(),
            Err(_) => "the quorum does not answer; see `mesoform status`".to_owned(),
        };
        // Monitoring must go on during an outage.
        in_copy().filter(|_| may_use_copy).map(Some).ok_or(cause)
    }
}

impl TokenVerifier for TokenStore {
    fn verify(
        &self,
        digest: TokenDigest,
        purpose: Purpose,
    ) -> BoxFuture<'_, Result<Option<TokenHolder>, String>> {
        Box::pin(self.holder(digest, purpose))
    }
}

impl From<CoordinationError> for TokenError {
    fn from(error: CoordinationError) -> Self {
        Self::Unavailable(error.to_string())
    }
}

fn parse(entry: Option<&Entry>) -> Result<TokenList, TokenError> {
    entry.map_or_else(|| Ok(TokenList::default()), |entry| TokenList::parse(&entry.value))
}

async fn refresh_until_dropped(store: Weak<TokenStore>) {
    loop {
        sleep(REFRESH_INTERVAL).await;
        let Some(store) = store.upgrade() else { return };
        if let Ok(Err(error)) = timeout(READ_TIMEOUT, store.read()).await {
            tracing::debug!(%error, "the copy of the tokens cannot be renewed");
        }
    }
}
