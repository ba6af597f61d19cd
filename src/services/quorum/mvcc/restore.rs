use super::tables::WriteTables;
use super::{Result, meta};
use bytes::Bytes;
use mesoform_etcd::pb::{Event, EventType};
use prost::Message;

/// Rebuilds the tables from a snapshot. Events must be restored in the order of their revisions.
impl WriteTables<'_> {
    pub(crate) fn restore_revision(&mut self, revision: i64, compacted: i64) -> Result<()> {
        meta::set_revision(&mut self.meta, revision)?;
        meta::set_compacted(&mut self.meta, compacted)?;
        self.revision = revision;
        self.compacted = compacted;
        Ok(())
    }

    pub(crate) fn restore_lease(&mut self, id: i64, ttl: i64) -> Result<()> {
        self.leases.insert(id, ttl)?;
        Ok(())
    }

    pub(crate) fn restore_event(
        &mut self,
        revision: u64,
        event_index: u32,
        event: Bytes,
    ) -> Result<()> {
        self.revisions.insert((revision, event_index), event.as_ref())?;
        let event = Event::decode(event)?;
        let kind = event.r#type();
        let Some(kv) = event.kv else { return Ok(()) };
        self.history.insert((kv.key.as_ref(), revision), event_index)?;
        let replaced = match kind {
            EventType::Put => {
                self.current.insert(kv.key.as_ref(), kv.encode_to_vec().as_slice())?
            }
            EventType::Delete => self.current.remove(kv.key.as_ref())?,
        };
        let previous = replaced.map(|kv| mesoform_etcd::pb::KeyValue::decode(kv.value()));
        let previous_lease = previous.transpose()?.map_or(0, |kv| kv.lease);
        self.move_to_lease(previous_lease, kv.lease, &kv.key)
    }

    fn move_to_lease(&mut self, from: i64, to: i64, key: &Bytes) -> Result<()> {
        if from != 0 {
            self.lease_keys.remove((from, key.as_ref()))?;
        }
        if to != 0 {
            self.lease_keys.insert((to, key.as_ref()), ())?;
        }
        Ok(())
    }
}
