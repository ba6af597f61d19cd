use crate::address::{self, Ranges};
use crate::diagnostics::Diagnostics;
use crate::notice::NoticeKind;
use crate::{InventoryErrorKind, Origin, range};

/// Expands a name with ranges, such as `web[1:3]:22`, into host names and their port.
pub(crate) fn expand(
    pattern: &str,
    origin: &Origin,
    diagnostics: &mut Diagnostics,
) -> Option<(Vec<String>, Option<u16>)> {
    let expanded = address::host_and_port(pattern, Ranges::Allowed).and_then(|(host, port)| {
        let range = |cause| InventoryErrorKind::Range { pattern: host.to_owned(), cause };
        Ok((range::expand(host).map_err(range)?, port))
    });
    match expanded {
        Ok((hosts, port)) => {
            if hosts.is_empty() {
                let pattern = pattern.to_owned();
                diagnostics.notice(origin.clone(), NoticeKind::EmptyRange { pattern });
            }
            Some((hosts, port))
        }
        Err(error_kind) => {
            diagnostics.error(origin.clone(), error_kind);
            None
        }
    }
}
