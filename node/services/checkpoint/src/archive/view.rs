//! Base and tail as they were at one moment, and the checkpoints that follow from them.

use std::fs::File;
use std::io::{self, Seek, Write};
use std::path::Path;

use super::tail::{self, Block, Extent, FactLocation};
use super::{BASE, Fact, TAIL};
use crate::error::CheckpointError;
use crate::file::{Head, Reader, RowHasher};
use crate::rows::{self, ClusterRow, Row};

/// Open handles to base and tail, unaffected by later renames.
pub(super) struct View {
    base: Option<File>,
    pub tail: File,
    /// The blocks covered, and the facts in chain order.
    pub scanned: (Extent, Vec<FactLocation>),
}

fn open_if_present(path: &Path) -> io::Result<Option<File>> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

impl View {
    /// Opens the files. The base must have the chain and contract of `name`.
    pub(super) fn open(dir: &Path, name: Head, deploy_block: u64) -> Result<Self, CheckpointError> {
        // Open the tail first: an older tail fits a newer base, but not the reverse.
        let tail = open_if_present(&dir.join(TAIL))?.ok_or(CheckpointError::NotKept)?;
        let base = open_if_present(&dir.join(BASE))?;
        let head = base.as_ref().map(Head::read).transpose()?;
        if let Some(Head { chain_id, contract, .. }) = head
            && (chain_id, contract) != (name.chain_id, name.contract)
        {
            return Err(CheckpointError::OtherNetwork { chain_id, contract });
        }
        let extent = Extent::new(head.map(|head| (head.block, head.block_hash)), deploy_block);
        let scanned = tail::scan(&tail, extent)?;
        Ok(Self { base, tail, scanned })
    }

    /// Returns the base's clusters, then every later change. Skips registrations, which are nearly all of the
    /// files.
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
        for place in self.scanned.1.iter().filter(|place| rows::is_cluster_subject(&place.subject)) {
            if let Fact::Row(Row::Cluster(row)) = place.fact(&self.tail)? {
                clusters.push(row);
            }
        }
        Ok(clusters)
    }

    /// Writes the rows as of a block, and returns their checkpoint head.
    pub(super) fn rows(&self, name: Head, at: Block, to: &mut impl Write) -> Result<Head, CheckpointError> {
        let (block, block_hash) = at;
        let mut sum = RowHasher::new(Head { block, block_hash, ..name });
        self.each_row(block, |row| sum.put(row, to))?;
        to.flush()?;
        Ok(sum.head())
    }

    /// Visits the rows as of a block, in file order.
    pub(super) fn each_row(
        &self,
        block: u64,
        mut put: impl FnMut(&Row) -> io::Result<()>,
    ) -> Result<(), CheckpointError> {
        let (extent, places) = &self.scanned;
        if block.saturating_add(1) < extent.first || block >= extent.next() {
            return Err(CheckpointError::Block(block));
        }
        let mut places: Vec<&FactLocation> = places.iter().filter(|place| place.block <= block).collect();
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
