use crate::ClientError;
use reqwest::{NoProxy, Proxy};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The proxies for downloads. Their URLs may contain passwords, so errors and logs do not show
/// them. Agents store this type in the files of their tasks.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proxies {
    http: Option<String>,
    https: Option<String>,
    /// Hosts, domains and networks to connect to directly, separated by commas.
    except: Option<String>,
}

impl Proxies {
    pub fn of_this_process() -> Self {
        Self::from_env(|name| std::env::var(name).ok())
    }

    /// Reads the variables `http_proxy`, `https_proxy`, `all_proxy` and `no_proxy`, in lower or
    /// upper case. `lookup` returns the value of an environment variable.
    pub fn from_env(lookup: impl Fn(&str) -> Option<String>) -> Self {
        let find = |name: &str| {
            let value = lookup(name).or_else(|| lookup(&name.to_uppercase()));
            value.filter(|value| !value.trim().is_empty())
        };
        let all = find("all_proxy");
        Self {
            http: find("http_proxy").or_else(|| all.clone()),
            https: find("https_proxy").or(all),
            except: find("no_proxy"),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.http.is_none() && self.https.is_none()
    }

    pub(crate) fn list(&self) -> Result<Vec<Proxy>, ClientError> {
        let except = self.except.as_deref().and_then(NoProxy::from_string);
        let proxy = |variable, result: reqwest::Result<Proxy>| match result {
            Ok(proxy) => Ok(proxy.no_proxy(except.clone())),
            Err(_) => Err(ClientError::Proxy { variable }),
        };
        let http = self.http.iter().map(|url| proxy("http_proxy", Proxy::http(url)));
        http.chain(self.https.iter().map(|url| proxy("https_proxy", Proxy::https(url)))).collect()
    }
}

impl fmt::Debug for Proxies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proxies").finish_non_exhaustive()
    }
}
