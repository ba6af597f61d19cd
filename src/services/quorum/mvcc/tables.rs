use super::{Result, meta};
use redb::{
    Database, Key, ReadOnlyTable, ReadTransaction, ReadableDatabase, ReadableTable, Table,
    TableDefinition, Value, WriteTransaction,
};
use std::marker::PhantomData;
use std::sync::Arc;

pub(super) type ByteSlice = &'static [u8];
/// A revision, and the index of an event in it.
pub(super) type RevisionKey = (u64, u32);
/// A key, and a revision that changed it.
pub(super) type HistoryKey = (&'static [u8], u64);
/// The id of a lease, and a key that belongs to it.
pub(super) type LeaseKey = (i64, &'static [u8]);

pub(super) const CURRENT: TableDefinition<ByteSlice, ByteSlice> = TableDefinition::new("current");
pub(super) const REVISIONS: TableDefinition<RevisionKey, ByteSlice> =
    TableDefinition::new("revisions");
pub(super) const HISTORY: TableDefinition<HistoryKey, u32> = TableDefinition::new("history");
pub(super) const LEASES: TableDefinition<i64, i64> = TableDefinition::new("leases");
pub(super) const LEASE_KEYS: TableDefinition<LeaseKey, ()> = TableDefinition::new("lease_keys");
pub(super) const META: TableDefinition<&str, ByteSlice> = TableDefinition::new("meta");

/// The tables in a read or write transaction.
pub trait Tables {
    fn current(&self) -> &impl ReadableTable<ByteSlice, ByteSlice>;
    fn revisions(&self) -> &impl ReadableTable<RevisionKey, ByteSlice>;
    fn history(&self) -> &impl ReadableTable<HistoryKey, u32>;
    fn leases(&self) -> &impl ReadableTable<i64, i64>;
    fn lease_keys(&self) -> &impl ReadableTable<LeaseKey, ()>;
    fn meta(&self) -> &impl ReadableTable<&'static str, ByteSlice>;
    /// The newest revision.
    fn revision(&self) -> i64;
    /// The revision of the last compaction. Earlier revisions cannot be read.
    fn compacted(&self) -> i64;
}

/// Opens tables for reading or for writing.
pub trait Access {
    type Table<K: Key + 'static, V: Value + 'static>: ReadableTable<K, V>;
    type Transaction;

    fn table<K: Key + 'static, V: Value + 'static>(
        transaction: &Self::Transaction,
        definition: TableDefinition<'_, K, V>,
    ) -> Result<Self::Table<K, V>>;
}

/// Read access to a consistent view, which does not see later changes.
pub struct Reading;

impl Access for Reading {
    type Table<K: Key + 'static, V: Value + 'static> = ReadOnlyTable<K, V>;
    type Transaction = ReadTransaction;

    fn table<K: Key + 'static, V: Value + 'static>(
        transaction: &ReadTransaction,
        definition: TableDefinition<'_, K, V>,
    ) -> Result<ReadOnlyTable<K, V>> {
        Ok(transaction.open_table(definition)?)
    }
}

/// Access in a write transaction.
pub struct Writing<'t>(PhantomData<&'t WriteTransaction>);

impl<'t> Access for Writing<'t> {
    type Table<K: Key + 'static, V: Value + 'static> = Table<'t, K, V>;
    type Transaction = &'t WriteTransaction;

    fn table<K: Key + 'static, V: Value + 'static>(
        transaction: &&'t WriteTransaction,
        definition: TableDefinition<'_, K, V>,
    ) -> Result<Table<'t, K, V>> {
        Ok(transaction.open_table(definition)?)
    }
}

/// All tables, opened in one transaction.
pub struct OpenTables<A: Access> {
    pub(super) current: A::Table<ByteSlice, ByteSlice>,
    pub(super) revisions: A::Table<RevisionKey, ByteSlice>,
    pub(super) history: A::Table<HistoryKey, u32>,
    pub(super) leases: A::Table<i64, i64>,
    pub(super) lease_keys: A::Table<LeaseKey, ()>,
    pub(crate) meta: A::Table<&'static str, ByteSlice>,
    /// Includes the changes of the command that is being applied.
    pub(super) revision: i64,
    pub(super) compacted: i64,
    /// Keeps the database open during the read, even if a defragmentation replaces it.
    _database: Option<Arc<Database>>,
}

pub type ReadTables = OpenTables<Reading>;
pub type WriteTables<'t> = OpenTables<Writing<'t>>;

impl<A: Access> OpenTables<A> {
    fn open_in(transaction: &A::Transaction) -> Result<Self> {
        let meta = A::table(transaction, META)?;
        Ok(Self {
            current: A::table(transaction, CURRENT)?,
            revisions: A::table(transaction, REVISIONS)?,
            history: A::table(transaction, HISTORY)?,
            leases: A::table(transaction, LEASES)?,
            lease_keys: A::table(transaction, LEASE_KEYS)?,
            revision: meta::revision(&meta)?,
            compacted: meta::compacted(&meta)?,
            meta,
            _database: None,
        })
    }
}

impl ReadTables {
    /// Opens the tables, which must exist.
    pub fn open(transaction: &ReadTransaction) -> Result<Self> {
        Self::open_in(transaction)
    }

    /// Opens a view of the current state.
    pub fn from_database(database: Arc<Database>) -> Result<Self> {
        let tables = Self::open(&database.begin_read()?)?;
        Ok(Self { _database: Some(database), ..tables })
    }
}

impl<'t> WriteTables<'t> {
    /// Opens the tables, and creates missing ones.
    pub fn open(transaction: &'t WriteTransaction) -> Result<Self> {
        Self::open_in(&transaction)
    }
}

impl<A: Access> Tables for OpenTables<A> {
    fn current(&self) -> &impl ReadableTable<ByteSlice, ByteSlice> {
        &self.current
    }
    fn revisions(&self) -> &impl ReadableTable<RevisionKey, ByteSlice> {
        &self.revisions
    }
    fn history(&self) -> &impl ReadableTable<HistoryKey, u32> {
        &self.history
    }
    fn leases(&self) -> &impl ReadableTable<i64, i64> {
        &self.leases
    }
    fn lease_keys(&self) -> &impl ReadableTable<LeaseKey, ()> {
        &self.lease_keys
    }
    fn meta(&self) -> &impl ReadableTable<&'static str, ByteSlice> {
        &self.meta
    }
    fn revision(&self) -> i64 {
        self.revision
    }
    fn compacted(&self) -> i64 {
        self.compacted
    }
}

/// Deletes all tables, so that a snapshot can be restored in the same transaction.
pub fn clear(transaction: &WriteTransaction) -> Result<()> {
    transaction.delete_table(CURRENT)?;
    transaction.delete_table(REVISIONS)?;
    transaction.delete_table(HISTORY)?;
    transaction.delete_table(LEASES)?;
    transaction.delete_table(LEASE_KEYS)?;
    transaction.delete_table(META)?;
    Ok(())
}
