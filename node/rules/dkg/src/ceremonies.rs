//! The bounded table of an operator's running ceremonies.

use std::collections::HashMap;
use std::time::Duration;

use crate::ceremony::Ceremony;
use crate::message::CeremonyId;
use crate::refusal::Refusal;

/// Beyond this, a new ceremony is refused, unless old ones can be evicted.
const MAX_CEREMONIES: usize = 1024;
/// From this age on a ceremony is evicted when the table is full.
const EVICTABLE_AGE: Duration = Duration::from_secs(60);
/// At this age a ceremony is always dropped, so that no secrets linger. An initiator that handles 100
/// validators in turn, at 20 seconds each, reaches the last after half an hour.
const MAX_AGE: Duration = Duration::from_secs(3600);

/// Ceremonies by their id. The caller passes the time of a monotonic clock.
#[derive(Default)]
pub(crate) struct Ceremonies(HashMap<CeremonyId, Entry>);

struct Entry {
    since: Duration,
    /// `None` while it is in use.
    ceremony: Option<Box<Ceremony>>,
}

impl Ceremonies {
    /// Forgets expired ceremonies.
    pub fn forget_old(&mut self, now: Duration) {
        self.0.retain(|_, place| now.saturating_sub(place.since) < MAX_AGE);
    }

    /// Reserves a new ceremony's entry.
    ///
    /// # Errors
    /// [`Refusal::Known`] for a duplicate id, [`Refusal::Full`] if the table is full of recent ceremonies.
    pub fn begin(&mut self, id: CeremonyId, now: Duration) -> Result<(), Refusal> {
        self.forget_old(now);
        let age = |place: &Entry| now.saturating_sub(place.since);
        // At any age: every participant has the initiator's request, and could abort a slow ceremony by
        // replaying it.
        if self.0.contains_key(&id) {
            return Err(Refusal::Known);
        }
        if self.0.len() >= MAX_CEREMONIES {
            self.0.retain(|_, place| age(place) < EVICTABLE_AGE);
        }
        if self.0.len() >= MAX_CEREMONIES {
            return Err(Refusal::Full);
        }
        self.0.insert(id, Entry { since: now, ceremony: None });
        Ok(())
    }

    /// Takes a ceremony out to process a message. Concurrent requests for it fail.
    ///
    /// # Errors
    /// [`Refusal::Unknown`], [`Refusal::Order`].
    pub fn take(&mut self, id: CeremonyId) -> Result<Box<Ceremony>, Refusal> {
        self.0.get_mut(&id).ok_or(Refusal::Unknown)?.ceremony.take().ok_or(Refusal::Order)
    }

    /// Stores a ceremony in its entry, or drops it if the entry has expired meanwhile.
    pub fn put(&mut self, id: CeremonyId, ceremony: Box<Ceremony>) {
        if let Some(place) = self.0.get_mut(&id) {
            place.ceremony = Some(ceremony);
        }
    }

    /// Removes a failed ceremony's reserved entry.
    pub fn end(&mut self, id: CeremonyId) {
        self.0.remove(&id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: usize) -> CeremonyId {
        let mut id = [0; 24];
        id[..8].copy_from_slice(&number.to_le_bytes());
        CeremonyId(id)
    }

    #[test]
    fn places_are_bounded_and_old_ceremonies_make_room() {
        let mut ceremonies = Ceremonies::default();
        let at = Duration::from_secs;
        (0..MAX_CEREMONIES).for_each(|number| assert_eq!(ceremonies.begin(id(number), at(0)), Ok(())));
        assert_eq!(ceremonies.begin(id(5), at(1)), Err(Refusal::Known));
        assert_eq!(ceremonies.begin(id(MAX_CEREMONIES), at(59)), Err(Refusal::Full));
        assert_eq!(ceremonies.0.len(), MAX_CEREMONIES);
        assert_eq!(ceremonies.begin(id(MAX_CEREMONIES), at(60)), Ok(()));
        assert_eq!(ceremonies.0.len(), 1);
        assert_eq!(ceremonies.begin(id(MAX_CEREMONIES), at(120)), Err(Refusal::Known));
        assert_eq!(ceremonies.take(id(MAX_CEREMONIES)).err(), Some(Refusal::Order));
        assert_eq!(ceremonies.take(id(1)).err(), Some(Refusal::Unknown));
        ceremonies.forget_old(at(60 + 3599));
        assert_eq!(ceremonies.0.len(), 1);
        ceremonies.forget_old(at(60 + 3600));
        assert_eq!(ceremonies.take(id(MAX_CEREMONIES)).err(), Some(Refusal::Unknown));
    }
}
