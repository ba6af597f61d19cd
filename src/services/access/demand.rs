//! Tokens that only push the demand of apps to the autoscaler.

use http::Method;
use mesoform_api::routes::{self, Permission};

/// `prefix` is the id of an app or a group, without its first slash.
pub(crate) fn is_allowed(method: &Method, path: &str, prefix: Option<&str>) -> bool {
    let segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
    let Some((route, app)) = routes::find(method, &segments) else { return false };
    // Escapes and dots could lead to another app or route.
    let is_plain = |segment: &&str| {
        !segment.starts_with('.')
            && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte))
    };
    let required = prefix.unwrap_or_default().split('/').filter(|segment| !segment.is_empty());
    route.permission == Permission::Demand
        && app.iter().all(is_plain)
        && app.starts_with(&required.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pushes_for_the_own_apps_are_allowed() {
        let push = |app: &str, prefix| {
            is_allowed(&Method::PUT, &format!("/mesoform/demand/{app}"), prefix)
        };
        assert!(push("db", None) && push("shop", Some("shop")) && push("/shop/web", Some("shop/")));
        for app in ["db", "shopping", "shop/../db", "shop/%2e%2e/db", "shop/..\\..\\v2", ""] {
            assert!(!push(app, Some("shop")), "{app}");
        }
        assert!(!push("../../v2/apps/db", None));
        assert!(!is_allowed(&Method::PUT, "/v2/apps/db", None));
        assert!(!is_allowed(&Method::DELETE, "/mesoform/demand/db", None));
    }
}
