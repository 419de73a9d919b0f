//! The ceremonies that an operator is in, and the bound on them.

use std::collections::HashMap;
use std::time::Duration;

use crate::ceremony::Ceremony;
use crate::message::CeremonyId;
use crate::refusal::Refusal;

/// Beyond this number a new one is refused, unless old ones can be evicted.
const MAX_CEREMONIES: usize = 1024;
/// From this age on a ceremony is evicted when the table is full.
const EVICTABLE_AGE: Duration = Duration::from_secs(60);
/// At this age it is forgotten in any case, so that an abandoned one leaves no secrets. Initiators that take many validators one by
/// one come back to the last of a hundred after half an hour, each taking twenty seconds.
const MAX_AGE: Duration = Duration::from_secs(3600);

/// Ceremonies by their id. The caller passes the time of a monotonic clock.
#[derive(Default)]
pub(crate) struct Ceremonies(HashMap<CeremonyId, Entry>);

struct Entry {
    since: Duration,
    /// Absent while it is worked on.
    ceremony: Option<Box<Ceremony>>,
}

impl Ceremonies {
    /// Forgets expired ceremonies.
    pub fn forget_old(&mut self, now: Duration) {
        self.0.retain(|_, place| now.saturating_sub(place.since) < MAX_AGE);
    }

    /// Takes a place for a new ceremony.
    ///
    /// # Errors
    /// [`Refusal::Known`] for one that is going on, [`Refusal::Full`] when all places are taken by young ones.
    pub fn begin(&mut self, id: CeremonyId, now: Duration) -> Result<(), Refusal> {
        self.forget_old(now);
        let age = |place: &Entry| now.saturating_sub(place.since);
        // However old: whoever takes part has the initiator's request, and would end a slow ceremony by repeating it.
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

    /// Takes a ceremony out, to go on with it. Whoever asks for it meanwhile is refused.
    ///
    /// # Errors
    /// [`Refusal::Unknown`], [`Refusal::Order`].
    pub fn take(&mut self, id: CeremonyId) -> Result<Box<Ceremony>, Refusal> {
        self.0.get_mut(&id).ok_or(Refusal::Unknown)?.ceremony.take().ok_or(Refusal::Order)
    }

    /// Puts a ceremony into its place. Without a place it is dropped: it was forgotten meanwhile.
    pub fn put(&mut self, id: CeremonyId, ceremony: Box<Ceremony>) {
        if let Some(place) = self.0.get_mut(&id) {
            place.ceremony = Some(ceremony);
        }
    }

    /// Gives up a place whose ceremony did not begin.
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
