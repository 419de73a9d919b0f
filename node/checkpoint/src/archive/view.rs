//! Base and tail as they were at one moment, and the checkpoints that follow from them.

use std::fs::File;
use std::io::{self, Seek, Write};
use std::path::Path;

use super::tail::{self, Block, Place, Reach};
use super::{BASE, Fact, TAIL};
use crate::error::CheckpointError;
use crate::file::{Head, Reader, Sum};
use crate::rows::{self, ClusterRow, Row};

/// The open files. Whatever happens to their names, what they had stays.
pub(super) struct View {
    base: Option<File>,
    pub tail: File,
    /// How far they reach, and the facts in the order of the chain.
    pub scanned: (Reach, Vec<Place>),
}

fn present(path: &Path) -> io::Result<Option<File>> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

impl View {
    /// Opens the files. `name` has the chain and the contract that a base must be of.
    pub(super) fn open(folder: &Path, name: Head, deploy_block: u64) -> Result<Self, CheckpointError> {
        // The tail first: an older one fits a newer base, but not the other way round.
        let tail = present(&folder.join(TAIL))?.ok_or(CheckpointError::NotKept)?;
        let base = present(&folder.join(BASE))?;
        let head = base.as_ref().map(Head::read).transpose()?;
        if let Some(Head { chain_id, contract, .. }) = head
            && (chain_id, contract) != (name.chain_id, name.contract)
        {
            return Err(CheckpointError::OtherNetwork { chain_id, contract });
        }
        let reach = Reach::new(head.map(|head| (head.block, head.block_hash)), deploy_block);
        let scanned = tail::scan(&tail, reach)?;
        Ok(Self { base, tail, scanned })
    }

    /// The clusters of the base, then each change of one. Registrations, which are nearly all of the files, are not read.
    pub(super) fn clusters(&self) -> Result<Vec<ClusterRow>, CheckpointError> {
        let mut clusters = Vec::new();
        if let Some(mut base) = self.base.as_ref() {
            base.rewind()?;
            for row in Reader::new(base)? {
                match row? {
                    Row::Operator(_) | Row::Owner(_) => {}
                    Row::Cluster(row) => clusters.push(row),
                    Row::Registration(_) => break,
                }
            }
        }
        for place in self.scanned.1.iter().filter(|place| rows::is_of_cluster(&place.subject)) {
            if let Fact::Row(Row::Cluster(row)) = place.fact(&self.tail)? {
                clusters.push(row);
            }
        }
        Ok(clusters)
    }

    /// Writes the rows as of a block, and returns the head that belongs before them.
    pub(super) fn rows(&self, name: Head, at: Block, to: &mut impl Write) -> Result<Head, CheckpointError> {
        let (block, block_hash) = at;
        let mut sum = Sum::new(Head { block, block_hash, ..name });
        self.each_row(block, |row| sum.put(row, to))?;
        to.flush()?;
        Ok(sum.head())
    }

    /// Gives the rows as of a block, in the order of a file.
    pub(super) fn each_row(
        &self,
        block: u64,
        mut put: impl FnMut(&Row) -> io::Result<()>,
    ) -> Result<(), CheckpointError> {
        let (reach, places) = &self.scanned;
        if block.saturating_add(1) < reach.first || block >= reach.next() {
            return Err(CheckpointError::Block(block));
        }
        let mut places: Vec<&Place> = places.iter().filter(|place| place.block <= block).collect();
        places.sort_by(|one, other| one.subject.cmp(&other.subject));
        let base = self.base.as_ref().map(|mut file| {
            file.rewind()?;
            Reader::new(file)
        });
        let mut base = base.transpose()?.into_iter().flatten();
        let mut next = base.next().transpose()?;
        for facts in places.chunk_by(|one, other| one.subject == other.subject) {
            let (subject, mut rows) = (&facts[0].subject, Vec::<Row>::new());
            while let Some(row) = next.take_if(|row| row.subject() <= *subject) {
                if row.subject() == *subject {
                    rows.push(row);
                } else {
                    put(&row)?;
                }
                next = base.next().transpose()?;
            }
            for place in facts {
                place.fact(&self.tail)?.apply(&mut rows);
            }
            rows.iter().try_for_each(&mut put)?;
        }
        for row in next.map(Ok).into_iter().chain(base) {
            put(&row?)?;
        }
        Ok(())
    }
}
