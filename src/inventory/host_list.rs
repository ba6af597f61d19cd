use crate::diagnostics::Diagnostics;
use crate::draft::{Draft, UNGROUPED};
use crate::{Origin, address};

/// Reads `host,host2:22,`. New hosts are ungrouped, and existing hosts are unchanged. Ranges are errors.
pub(crate) fn parse(list: &str, draft: &mut Draft, diagnostics: &mut Diagnostics) {
    let origin = Origin::option("-i");
    for entry in list.split(',').map(str::trim).filter(|entry| !entry.is_empty()) {
        match address::host_and_port(entry, address::Ranges::Refused) {
            Ok((name, port)) => {
                if !draft.hosts.contains_key(name) {
                    draft.add_host(name.to_owned(), port, UNGROUPED, &origin, diagnostics);
                }
            }
            Err(error_kind) => diagnostics.error(origin.clone(), error_kind),
        }
    }
}
