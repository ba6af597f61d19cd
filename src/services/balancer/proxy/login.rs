//! HTTP's basic authentication (RFC 7617).

use super::Client;
use super::headers::Sender;
use super::refusal::Refusal;
use super::response_body::ResponseBody;
use crate::routing::Backend;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderValue, Response};
use mesoform_endpoints::routes::{Login, RouteOptions};
use mesoform_identity::ClientNetwork;
use sha2::{Digest, Sha256};
use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, LazyLock};
use tokio::sync::{Mutex, Semaphore};

const LANES: usize = 256;

/// A hash takes up to a second, so it has a thread of its own, and only one runs at a time. Each
/// client first waits in its lane: one that guesses passwords delays another by one hash at most.
static HASHING: Semaphore = Semaphore::const_new(1);
static LANE_LOCKS: [Mutex<()>; LANES] = [const { Mutex::const_new(()) }; LANES];
static LANE_HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

pub(super) async fn check(
    client: &Client,
    backend: &Backend,
    sender: Sender,
    headers: &HeaderMap,
) -> Result<(), Refusal> {
    let Some(login) = &backend.options.login else { return Ok(()) };
    let credentials = credentials(headers).ok_or(Refusal::NoLogin)?;
    let digest: [u8; 32] = Sha256::digest(&credentials).into();
    let is_known = || backend.accepted_login.load().as_deref() == Some(&digest);
    if is_known() {
        return Ok(());
    }
    client.allow_pause(client.state.limits.response);
    let lane = LANE_HASHER.hash_one(ClientNetwork::from(sender.address)) % LANES as u64;
    let lane = LANE_LOCKS[lane as usize].lock().await;
    if is_known() {
        return Ok(());
    }
    let (permit, login) = (HASHING.acquire().await, login.clone());
    let verify = move || {
        // The hash goes on if the client leaves, and must keep its place.
        let _guards = (lane, permit);
        matches(&login, &credentials)
    };
    if !tokio::task::spawn_blocking(verify).await.unwrap_or(false) {
        return Err(Refusal::WrongLogin);
    }
    backend.accepted_login.store(Some(Arc::new(digest)));
    Ok(())
}

/// `USER:PASSWORD`.
fn credentials(headers: &HeaderMap) -> Option<Vec<u8>> {
    let (scheme, encoded) = headers.get(AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    BASE64_STANDARD.decode(encoded.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))
}

/// Takes as long for a wrong user.
fn matches(login: &Login, credentials: &[u8]) -> bool {
    let mut parts = credentials.splitn(2, |byte| *byte == b':');
    let (user, password) = (parts.next(), parts.next().unwrap_or_default());
    login.password.matches(password) && user == Some(login.user.as_bytes())
}

/// The response for `refusal`, which asks for the password if that is the cause.
pub(super) fn with_challenge(refusal: Refusal, options: &RouteOptions) -> Response<ResponseBody> {
    let mut response = refusal.into_response();
    if let (Refusal::NoLogin | Refusal::WrongLogin, Some(login)) = (refusal, &options.login)
        && let Ok(challenge) = HeaderValue::try_from(format!("Basic realm=\"{}\"", login.realm))
    {
        response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
    }
    response
}
