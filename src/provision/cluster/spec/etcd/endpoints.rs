//! Parses `mesoform_quorum_endpoints`: one URL per member, for example `https://10.0.0.1:2379`.

use mesoform_inventory::{Value, Var};
use std::collections::BTreeSet;

/// The members, and whether they use TLS.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Endpoints {
    pub addresses: Vec<String>,
    pub tls: bool,
}

/// Parses the variable.
///
/// # Errors
/// One message per problem. The caller prefixes each with the variable's name.
pub(super) fn read(var: &Var) -> Result<Endpoints, Vec<String>> {
    let Some(texts) = split_endpoints(&var.value).filter(|texts| !texts.is_empty()) else {
        return Err(vec!["contains no endpoint".into()]);
    };
    let (mut problems, mut addresses, mut schemes) = (Vec::new(), Vec::new(), BTreeSet::new());
    for text in &texts {
        match parse_endpoint(text) {
            Err(message) => problems.push(message),
            Ok((_, address)) if addresses.contains(&address) => {
                problems.push(format!("contains {address} twice"));
            }
            Ok((scheme, address)) => {
                schemes.insert(scheme);
                addresses.push(address);
            }
        }
    }
    if schemes.len() > 1 {
        problems.push("mixes https and http".into());
    }
    if problems.is_empty() {
        return Ok(Endpoints { addresses, tls: schemes.contains("https") });
    }
    Err(problems)
}

/// Accepts a list, or a comma-separated string as for `--etcd-servers` of a Kubernetes API server.
fn split_endpoints(value: &Value) -> Option<Vec<String>> {
    match value {
        Value::String(text) => {
            let inner = text.trim().trim_start_matches('[').trim_end_matches(']');
            // Remove the brackets only if they enclose a list, as in an INI file: IPv6 addresses
            // have brackets, too.
            let inner = if text.trim().starts_with('[') { inner } else { text.trim() };
            let word = |word: &str| word.trim().trim_matches(['"', '\'']).to_owned();
            Some(inner.split(',').map(word).filter(|word| !word.is_empty()).collect())
        }
        Value::Array(values) => {
            values.iter().map(|v| Some(v.as_str()?.trim().to_owned())).collect()
        }
        _ => None,
    }
}

/// Returns the scheme and `host:port`.
fn parse_endpoint(text: &str) -> Result<(&'static str, String), String> {
    let (scheme, rest) = match text.split_once("://") {
        Some(("https", rest)) => ("https", rest),
        Some(("http", rest)) => ("http", rest),
        _ => {
            return Err(format!(
                "contains {:?}, which is not a https:// URL",
                without_password(text)
            ));
        }
    };
    if rest.contains('@') {
        let reason = "the cluster identifies itself with a certificate";
        return Err(format!("contains {:?} with a user name: {reason}", without_password(text)));
    }
    let address = rest.strip_suffix('/').unwrap_or(rest);
    if let Some((_, path)) = address.split_once('/') {
        return Err(format!(
            "contains {text:?} with the path /{path}, but endpoints of etcd have no path"
        ));
    }
    let Some((host, port)) = address.rsplit_once(':').filter(|(_, port)| !port.ends_with(']'))
    else {
        return Err(format!("contains {text:?} without a port (etcd's default is 2379)"));
    };
    if port.parse::<u16>().ok().filter(|port| *port > 0).is_none() {
        return Err(format!("contains {text:?}, whose port is not valid"));
    }
    if !is_host(host) {
        return Err(format!("contains {text:?}, whose host is neither a name nor an address"));
    }
    Ok((scheme, address.to_owned()))
}

fn is_host(host: &str) -> bool {
    if let Some(inner) = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        return inner.parse::<std::net::Ipv6Addr>().is_ok();
    }
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    !host.is_empty() && host.chars().all(is_allowed)
}

fn without_password(text: &str) -> String {
    match (text.split_once("://"), text.rsplit_once('@')) {
        (Some((scheme, _)), Some((_, rest))) => format!("{scheme}://…@{rest}"),
        (None, Some((_, rest))) => format!("…@{rest}"),
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mesoform_inventory::Origin;
    use serde_json::json;

    fn parse(value: serde_json::Value) -> Result<Endpoints, Vec<String>> {
        read(&Var::new(value, Origin::option("-e x")))
    }

    #[test]
    fn endpoints_may_be_list_or_text() {
        let both = Endpoints { addresses: vec!["a:2379".into(), "[fd00::1]:1".into()], tls: true };
        for value in [
            json!(["https://a:2379", "https://[fd00::1]:1/"]),
            json!("https://a:2379, https://[fd00::1]:1"),
            json!("['https://a:2379', \"https://[fd00::1]:1\"]"),
        ] {
            assert_eq!(parse(value.clone()).as_ref(), Ok(&both), "{value}");
        }
        let plain = Endpoints { addresses: vec!["127.0.0.1:2379".into()], tls: false };
        assert_eq!(parse(json!("http://127.0.0.1:2379")), Ok(plain));
    }

    #[test]
    fn all_errors_are_reported_without_passwords() {
        let problems = parse(json!(
            "a:2379,ftp://a:1,https://a,https://[::1],https://a:0,https://a b:1,http://c:1,https://c:1,\
             https://me:geheim@d:1,https://:1,https://e:1,https://f:1/v3"
        ))
        .unwrap_err();
        insta::assert_snapshot!(problems.join("\n"), @r#"
            contains "a:2379", which is not a https:// URL
            contains "ftp://a:1", which is not a https:// URL
            contains "https://a" without a port (etcd's default is 2379)
            contains "https://[::1]" without a port (etcd's default is 2379)
            contains "https://a:0", whose port is not valid
            contains "https://a b:1", whose host is neither a name nor an address
            contains c:1 twice
            contains "https://…@d:1" with a user name: the cluster identifies itself with a certificate
            contains "https://:1", whose host is neither a name nor an address
            contains "https://f:1/v3" with the path /v3, but endpoints of etcd have no path
            mixes https and http
            "#);
        for none in [json!(""), json!([]), json!(5), json!([5]), json!(",")] {
            assert_eq!(parse(none), Err(vec!["contains no endpoint".into()]));
        }
    }
}
