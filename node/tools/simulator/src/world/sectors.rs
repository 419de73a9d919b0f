//! A block device for redb. When the power fails, any of the sectors written since the last sync may be missing.

use std::io;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use store::{BackendError, StorageBackend};

use crate::dice::Dice;

const SECTOR: usize = 512;

#[derive(Debug, Clone, Default)]
pub struct Device(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    bytes: Vec<u8>,
    /// What unsynced writes have replaced, oldest first.
    replaced: Vec<(usize, Vec<u8>)>,
    fails_to_sync: bool,
}

impl Device {
    pub fn fail_to_sync(&self, fails: bool) {
        self.state().fails_to_sync = fails;
    }

    /// What is left after a power cut. This device is empty afterwards, so whoever still has it changes nothing.
    pub fn cut_power(&self, dice: &mut Dice) -> Self {
        let State { mut bytes, replaced, .. } =
            std::mem::replace(&mut *self.state(), State { fails_to_sync: true, ..State::default() });
        let lost_percent = dice.pick(&[0, 5, 50, 100]);
        for (at, old) in replaced.into_iter().rev().filter(|_| dice.below(100) < lost_percent) {
            if let Some(sector) = bytes.get_mut(at..at + old.len()) {
                sector.copy_from_slice(&old);
            }
        }
        Self(Arc::new(Mutex::new(State { bytes, ..State::default() })))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

fn index(offset: u64) -> io::Result<usize> {
    offset.try_into().map_err(io::Error::other)
}

impl StorageBackend for Device {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.state().bytes.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let at = index(offset)?;
        out.copy_from_slice(
            self.state()
                .bytes
                .get(at..at + out.len())
                .ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?,
        );
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.state().bytes.resize(index(len)?, 0);
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut state = self.state();
        if state.fails_to_sync {
            return Err(io::Error::other("input/output error").into());
        }
        state.replaced.clear();
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let (state, at) = (&mut *self.state(), index(offset)?);
        let place =
            state.bytes.get_mut(at..at + data.len()).ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?;
        state.replaced.extend((at..).step_by(SECTOR).zip(place.chunks(SECTOR).map(<[u8]>::to_vec)));
        place.copy_from_slice(data);
        Ok(())
    }
}
