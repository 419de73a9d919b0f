//! The signing history on a simulated [disk](crate::world::disk).

pub use ::store::*;

use crate::world;
use crate::world::disk::{Owner, Rows};

pub struct HistoryDb(pub Owner);

pub struct Transaction<'t, T> {
    rows: &'t mut Rows<T>,
}

const STOPPED: StoreError = StoreError::Stopped { file: DatabaseFile::History };

impl HistoryDb {
    pub fn transact<R, E: From<StoreError>>(
        &self,
        work: impl FnOnce(&mut Transaction<'_, HistoryTable>) -> Result<R, E>,
    ) -> Result<R, E> {
        let mut rows = world::with(|world| world.disk(self.0).begin()).ok_or(STOPPED)?;
        let answer = work(&mut Transaction { rows: &mut rows })?;
        if world::with(|world| world.commit(self.0, rows)) { Ok(answer) } else { Err(STOPPED.into()) }
    }

    pub fn get(&self, table: HistoryTable, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(world::with(|world| world.disk(self.0).get(table, key).map(<[u8]>::to_vec)))
    }

    pub fn visit<E>(
        &self,
        table: HistoryTable,
        prefix: &[u8],
        mut visitor: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let rows = world::with(|world| world.disk(self.0).table(table));
        rows.iter()
            .filter(|(key, _)| key.starts_with(prefix))
            .try_for_each(|(key, value)| visitor(key, value))
    }

    pub fn failure(&self) -> Option<String> {
        world::with(|world| world.disk(self.0).has_failed()).then(|| STOPPED.to_string())
    }

    pub fn recover(&self) -> Result<(), StoreError> {
        if world::with(|world| world.reopen(self.0)) { Ok(()) } else { Err(STOPPED) }
    }

    pub const fn id(&self) -> FileId {
        FileId([0; 16])
    }

    /// Only the real registry compares generations.
    pub const fn generation(&self) -> Generation {
        Generation(0)
    }
}

impl<T: Ord> Transaction<'_, T> {
    pub fn get(&mut self, table: T, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(self.rows.get(&(table, key.into())).map(|value| value.to_vec()))
    }

    pub fn put(&mut self, table: T, key: &[u8], value: &[u8]) -> Result<(), StoreError> {
        self.rows.insert((table, key.into()), value.into());
        Ok(())
    }

    pub fn remove(&mut self, table: T, key: &[u8]) -> Result<(), StoreError> {
        self.rows.remove(&(table, key.into()));
        Ok(())
    }

    pub fn rows_between(&mut self, table: T, from: &[u8], to: &[u8]) -> Result<Vec<Row>, StoreError>
    where
        T: Copy,
    {
        let rows = self.rows.range((table, from.into())..(table, to.into()));
        Ok(rows.map(|((_, key), value)| (key.to_vec(), value.to_vec())).collect())
    }
}
