//! Wraps redb: verification at open, writes, reads, and error conversion.

use migrations::{DatabaseFile, Lineage, Row, Table};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition, TableHandle};

use super::Transaction;
use super::disk::Disk;
use crate::head::{HEAD_KEY, HEAD_TABLE, Head, Tally};
use crate::lock::Witness;
use crate::migrate::{refuse_newer, step_failed};
use crate::{StoreError, frame};

/// Bytes of redb's cache: enough for the watermarks and upper tree pages. Verification fills it; attestation
/// pages, needed once an epoch, come from the OS cache.
const CACHE_BYTES: usize = 4 * 1024 * 1024;

pub(super) type Bytes = &'static [u8];

pub(super) const fn definition(name: &str) -> TableDefinition<'_, Bytes, Bytes> {
    TableDefinition::new(name)
}

/// An open redb database.
pub(super) struct Engine {
    pub(super) database: Database,
    pub(super) file: DatabaseFile,
}

/// The outcome of a write: the current head record, any engine failure, and the result of the caller's
/// closure.
pub(super) struct WriteOutcome<R, E> {
    pub(super) head: Head,
    pub(super) failure: Option<String>,
    pub(super) answer: Result<R, E>,
}

impl Engine {
    /// Opens redb, which recovers from any crash, and runs its integrity check.
    pub(super) fn open(disk: Disk, file: DatabaseFile) -> Result<Self, StoreError> {
        let mut database = builder().create_with_backend(disk).map_err(|error| open_failed(file, error))?;
        if !database.check_integrity().map_err(|error| open_failed(file, error))? {
            return Err(StoreError::damaged(
                file,
                "the storage engine's integrity check failed and it had to repair the file",
            ));
        }
        Ok(Self { database, file })
    }

    /// Checks all rows against the head record and returns it (a new one if empty).
    pub(super) fn verify(&self, lineage: &Lineage) -> Result<Head, StoreError> {
        let (head, tally) = self.tally()?;
        let head = match head {
            Some(head) => head,
            None if tally == Tally::default() => Head::new(self.file),
            None => return Err(StoreError::damaged(self.file, "the head record is missing")),
        };
        refuse_newer(lineage, head.schema)?;
        tally.compare(&head).map_err(|detail| StoreError::damaged(self.file, detail))?;
        Ok(head)
    }

    /// Verifies the rows, checks against the witness that no commit is missing, and migrates the file; an
    /// empty file gets its first head record. Returns the head after and before migrating.
    pub(super) fn verify_and_migrate<T: Table>(
        &self,
        lineage: &'static Lineage,
        witness: Option<Witness>,
    ) -> Result<(Head, Head), StoreError> {
        let mut head = self.verify(lineage)?;
        if let Some(last) = witness.filter(|last| last.id == head.id) {
            head.require_commit(last.generation)?;
        }
        let found = head;
        for step in lineage.after(head.schema) {
            let written = self.write(head, |transaction: &mut Transaction<'_, T>| {
                (step.apply)(transaction).map_err(|source| step_failed(self.file, step, source))?;
                transaction.head.schema = step.number;
                transaction.changed = true;
                Ok::<(), StoreError>(())
            })?;
            written.answer?;
            head = written.head;
            tracing::info!(file = %self.file, schema = step.number, step = step.name, "schema migration applied");
        }
        Ok((head, found))
    }

    /// Reads the head and every row once.
    fn tally(&self) -> Result<(Option<Head>, Tally), StoreError> {
        let reader = self.database.begin_read().map_err(|error| engine_error(self.file, "reading", error))?;
        let (mut head, mut tally) = (None, Tally::default());
        for handle in reader.list_tables().map_err(|error| engine_error(self.file, "reading", error))? {
            let name = handle.name().to_owned();
            let table = reader
                .open_table(definition(&name))
                .map_err(|error| engine_error(self.file, "reading", error))?;
            for row in table.iter().map_err(|error| engine_error(self.file, "reading", error))? {
                let (key, bytes) = row.map_err(|error| engine_error(self.file, "reading", error))?;
                if name == HEAD_TABLE && key.value() == HEAD_KEY {
                    head = Some(
                        Head::unseal(self.file, bytes.value()).map_err(|error| error.in_file(self.file))?,
                    );
                } else {
                    tally.add(unseal(self.file, &name, key.value(), bytes.value())?.1);
                }
            }
        }
        Ok((head, tally))
    }

    pub(super) fn write<T: Table, R, E>(
        &self,
        head: Head,
        work: impl FnOnce(&mut Transaction<'_, T>) -> Result<R, E>,
    ) -> Result<WriteOutcome<R, E>, StoreError> {
        let engine =
            self.database.begin_write().map_err(|error| engine_error(self.file, "writing", error))?;
        let mut transaction = Transaction::new(&engine, head);
        let answer = work(&mut transaction);
        if transaction.failure.is_some() && answer.is_ok() {
            // The caller swallowed an error: it must not be told that its changes are durable.
            return Err(StoreError::Stopped { file: self.file });
        }
        if answer.is_err() || !transaction.changed {
            let failure = transaction.failure.take();
            drop(transaction);
            // The outcome is the same when the abort fails: nothing was committed.
            let aborted =
                engine.abort().map_err(|error| engine_error(self.file, "writing", error).to_string());
            return Ok(WriteOutcome { head, failure: failure.or(aborted.err()), answer });
        }
        transaction.write_head()?;
        let head = transaction.head;
        drop(transaction);
        engine.commit().map_err(|error| engine_error(self.file, "committing", error))?;
        Ok(WriteOutcome { head, failure: None, answer })
    }

    pub(super) fn read(&self, name: &str, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let reader = self.database.begin_read().map_err(|error| engine_error(self.file, "reading", error))?;
        let Some(table) = self.open_for_reading(&reader, name)? else { return Ok(None) };
        let stored = table.get(key).map_err(|error| engine_error(self.file, "reading", error))?;
        stored.map(|bytes| Ok(unseal(self.file, name, key, bytes.value())?.0)).transpose()
    }

    pub(super) fn visit<E: From<StoreError>>(
        &self,
        name: &str,
        prefix: &[u8],
        mut visitor: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<Result<(), E>, StoreError> {
        let reader = self.database.begin_read().map_err(|error| engine_error(self.file, "reading", error))?;
        let Some(table) = self.open_for_reading(&reader, name)? else { return Ok(Ok(())) };
        for row in table.range(prefix..).map_err(|error| engine_error(self.file, "reading", error))? {
            let (key, bytes) = row.map_err(|error| engine_error(self.file, "reading", error))?;
            if !key.value().starts_with(prefix) {
                break;
            }
            let (value, _) = unseal(self.file, name, key.value(), bytes.value())?;
            if let Err(stop) = visitor(key.value(), &value) {
                return Ok(Err(stop));
            }
        }
        Ok(Ok(()))
    }

    /// Returns `None` for a table that has never been written to.
    fn open_for_reading(
        &self,
        reader: &redb::ReadTransaction,
        name: &str,
    ) -> Result<Option<redb::ReadOnlyTable<Bytes, Bytes>>, StoreError> {
        match reader.open_table(definition(name)) {
            Ok(table) => Ok(Some(table)),
            Err(redb::TableError::TableDoesNotExist(_)) => Ok(None),
            Err(error) => Err(engine_error(self.file, "reading", error)),
        }
    }
}

pub(super) fn builder() -> redb::Builder {
    let mut builder = Database::builder();
    builder.set_cache_size(CACHE_BYTES);
    builder
}

pub(super) fn collect_rows(
    file: DatabaseFile,
    name: &str,
    rows: redb::Range<'_, Bytes, Bytes>,
) -> Result<Vec<Row>, StoreError> {
    rows.map(|row| {
        let (key, bytes) = row.map_err(|error| engine_error(file, "reading", error))?;
        let (value, _) = unseal(file, name, key.value(), bytes.value())?;
        Ok((key.value().to_vec(), value))
    })
    .collect()
}

pub(super) fn unseal(
    file: DatabaseFile,
    name: &str,
    key: &[u8],
    bytes: &[u8],
) -> Result<(Vec<u8>, u32), StoreError> {
    frame::unseal(name, key, bytes)
        .map(|(value, sum)| (value.to_vec(), sum))
        .ok_or_else(|| StoreError::damaged(file, format!("a row of table `{name}` fails its checksum")))
}

pub(super) fn open_failed(file: DatabaseFile, error: redb::DatabaseError) -> StoreError {
    engine_error(file, "opening", error)
}

pub(super) fn engine_error(
    file: DatabaseFile,
    action: &'static str,
    error: impl Into<redb::Error>,
) -> StoreError {
    let error = error.into();
    if let redb::Error::Corrupted(detail) = error {
        return StoreError::damaged(file, detail);
    }
    StoreError::Engine { file, action, source: Box::new(error) }
}
