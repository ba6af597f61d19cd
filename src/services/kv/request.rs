//! Reads the key and the parameters of a request.

use crate::error::KvError;
use crate::limits::{MAX_KEY_BYTES, MAX_VALUE_BYTES};
use crate::table::{Change, Index, Selection};
use bytes::Bytes;
use jiff::SignedDuration;
use std::collections::HashMap;
use std::time::Duration;

// As in Consul.
const DEFAULT_WAIT: Duration = Duration::from_secs(300);
const MAX_WAIT: Duration = Duration::from_secs(600);

/// Parameters of Consul that cannot be ignored.
const SESSION_PARAMETERS: [&str; 2] = ["acquire", "release"];
/// Parameters that choose a part of Consul, with the name of its default part.
const SCOPES: [(&str, &str); 3] = [("dc", "dc1"), ("ns", "default"), ("partition", "default")];

#[derive(Debug)]
pub struct Request {
    key: String,
    parameters: HashMap<String, String>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Read {
    pub selection: Selection,
    pub form: Form,
    /// Whether the response may lack the latest changes. Then it needs no quorum.
    pub may_be_stale: bool,
    /// Wait for at most this time for an index above this one.
    pub blocking: Option<(Duration, Index)>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Form {
    Items,
    RawValue,
    Keys { separator: String },
}

impl Request {
    pub fn new(key: String, parameters: HashMap<String, String>) -> Result<Self, KvError> {
        if key.len() > MAX_KEY_BYTES {
            return Err(KvError::KeyTooLong(key.len()));
        }
        let request = Self { key, parameters };
        if let Some(name) = SESSION_PARAMETERS.iter().find(|name| request.text(name).is_some()) {
            let cause = "needs sessions, which this store does not have; lock with `cas`";
            return Err(invalid(name, cause));
        }
        for (name, default) in SCOPES {
            if request.text(name).is_some_and(|value| value != default) {
                return Err(invalid(
                    name,
                    "names another store, but there is only one; leave it out",
                ));
            }
        }
        Ok(request)
    }

    pub fn key(&self) -> &str {
        &self.key
    }

    pub fn into_read(self) -> Result<Read, KvError> {
        let form = if self.has("keys") {
            // Consul also takes this old spelling.
            let separator = self.text("separator").or(self.text("seperator"));
            Form::Keys { separator: separator.unwrap_or_default().to_owned() }
        } else if self.has("raw") && !self.has("recurse") {
            Form::RawValue
        } else {
            Form::Items
        };
        let wait = self.wait()?;
        let blocking = self.number("index")?.filter(|index| *index > 0).map(|index| (wait, index));
        let (may_be_stale, is_prefix) =
            (self.has("stale"), self.has("keys") || self.has("recurse"));
        Ok(Read { selection: self.select(is_prefix)?, form, may_be_stale, blocking })
    }

    pub fn into_put(self, value: Bytes) -> Result<Change, KvError> {
        if value.len() > MAX_VALUE_BYTES {
            return Err(KvError::ValueTooLarge(value.len()));
        }
        let (flags, cas) = (self.number("flags")?.unwrap_or(0), self.number("cas")?);
        Ok(Change::Put { key: self.select(false)?.key, value, flags, cas })
    }

    pub fn into_delete(self) -> Result<Change, KvError> {
        let (cas, is_prefix) = (self.number("cas")?, self.has("recurse"));
        if cas.is_some() && is_prefix {
            return Err(invalid("cas", "applies to one key; leave it out, or `recurse`"));
        }
        Ok(Change::Delete { selection: self.select(is_prefix)?, cas })
    }

    fn select(self, is_prefix: bool) -> Result<Selection, KvError> {
        match self.key.is_empty() && !is_prefix {
            true => Err(KvError::MissingKey),
            false => Ok(Selection { key: self.key, is_prefix }),
        }
    }

    /// Like Consul, this ignores the value: `recurse=false` is `recurse`.
    fn has(&self, name: &str) -> bool {
        self.parameters.contains_key(name)
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str).filter(|text| !text.is_empty())
    }

    fn number(&self, name: &str) -> Result<Option<u64>, KvError> {
        // An empty `cas`, as from an unset variable, must not become a write without a condition.
        let text = if name == "index" {
            self.text(name)
        } else {
            self.parameters.get(name).map(String::as_str)
        };
        text.map(|text| {
            text.parse().map_err(|_| invalid(name, "must be a whole number, 0 or more"))
        })
        .transpose()
    }

    fn wait(&self) -> Result<Duration, KvError> {
        let Some(text) = self.text("wait").filter(|text| *text != "0") else {
            return Ok(DEFAULT_WAIT);
        };
        let wait = text.parse::<SignedDuration>().ok().and_then(|wait| wait.try_into().ok());
        match wait
            .ok_or_else(|| invalid("wait", "must be a time with its unit, such as 30s or 5m"))?
        {
            Duration::ZERO => Ok(DEFAULT_WAIT),
            wait => Ok(MAX_WAIT.min(wait)),
        }
    }
}

fn invalid(name: &str, cause: &'static str) -> KvError {
    KvError::Parameter { name: name.to_owned(), cause }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(key: &str, query: &str) -> Result<Request, KvError> {
        let pairs = query.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
        Request::new(key.into(), pairs.map(|(name, value)| (name.into(), value.into())).collect())
    }

    #[test]
    fn the_wait_is_written_as_in_go() {
        for (text, millis) in
            [("5000ms", 5000), ("1m30s", 90_000), ("1.5s", 1500), ("2h", 600_000), ("0s", 300_000)]
        {
            let read = request("a", &format!("index=7&wait={text}")).unwrap().into_read().unwrap();
            assert_eq!(read.blocking, Some((Duration::from_millis(millis), 7)), "{text}");
        }
        for query in ["wait=5", "wait=-1s", "index=x", "dc=other"] {
            assert!(request("a", query).and_then(Request::into_read).is_err(), "{query}");
        }
    }

    #[test]
    fn no_condition_of_a_change_is_ignored() {
        for query in ["cas=", "cas=-1", "flags=x", "acquire=session"] {
            assert!(request("a", query).and_then(|r| r.into_put(Bytes::new())).is_err(), "{query}");
        }
        assert!(request("a", "cas=1&recurse").unwrap().into_delete().is_err());
        assert_eq!(request("", "").unwrap().into_delete(), Err(KvError::MissingKey));
    }
}
