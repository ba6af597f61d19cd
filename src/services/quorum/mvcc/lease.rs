use super::range::get;
use super::tables::Tables;
use super::{Result, Writer, delete, put};
use crate::commands::Refusal;
use bytes::Bytes;
use mesoform_etcd::pb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseRevokeRequest, LeaseRevokeResponse,
};
use redb::{ReadableTable, ReadableTableMetadata};

/// Creates a lease. The proposing voter has chosen its id and TTL. Like etcd, refuses the id 0 as "lease not found".
pub(super) fn grant(
    writer: &mut Writer<'_>,
    request: LeaseGrantRequest,
) -> Result<LeaseGrantResponse> {
    if request.id == 0 {
        return Err(Refusal::LeaseNotFound.into());
    }
    let leases = &mut writer.tables.leases;
    if leases.get(request.id)?.is_some() {
        return Err(Refusal::LeaseExists.into());
    }
    leases.insert(request.id, request.ttl)?;
    Ok(LeaseGrantResponse {
        header: writer.header(),
        id: request.id,
        ttl: request.ttl,
        error: String::new(),
    })
}

/// Removes a lease and its keys, in one revision.
pub(super) fn revoke(
    writer: &mut Writer<'_>,
    request: LeaseRevokeRequest,
) -> Result<LeaseRevokeResponse> {
    if writer.tables.leases.remove(request.id)?.is_none() {
        return Err(Refusal::LeaseNotFound.into());
    }
    for key in keys_of_lease(&writer.tables, request.id)? {
        match get(&writer.tables, &key)? {
            Some(kv) => delete::delete(writer, &kv)?,
            // Not expected, since the deletion of a key also removes it from its lease.
            None => put::detach(&mut writer.tables, request.id, &key)?,
        }
    }
    Ok(LeaseRevokeResponse { header: writer.header() })
}

/// The keys of a lease, in order.
pub fn keys_of_lease(tables: &impl Tables, lease: i64) -> Result<Vec<Bytes>> {
    let mut keys = Vec::new();
    for row in tables.lease_keys().range((lease, &[][..])..)? {
        let (key, _) = row?;
        let (id, key) = key.value();
        if id != lease {
            break;
        }
        keys.push(Bytes::copy_from_slice(key));
    }
    Ok(keys)
}

/// Returns all leases: id and TTL in seconds.
pub fn leases(tables: &impl Tables) -> Result<Vec<(i64, i64)>> {
    let mut leases = Vec::new();
    for row in tables.leases().iter()? {
        let (id, ttl) = row?;
        leases.push((id.value(), ttl.value()));
    }
    Ok(leases)
}

/// The number of leases.
pub fn count_leases(tables: &impl Tables) -> Result<u64> {
    Ok(tables.leases().len()?)
}
