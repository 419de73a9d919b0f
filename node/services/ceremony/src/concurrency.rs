//! Limits how many requests are open at once, for each address and in total.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use common::connections::network_of;
use parking_lot::Mutex;

/// Issues permits for one resource.
#[derive(Debug)]
pub struct ConcurrencyLimit {
    per_address: usize,
    total: usize,
    taken: Mutex<HashMap<IpAddr, usize>>,
}

/// Released on drop.
#[derive(Debug)]
pub struct Permit {
    limit: Arc<ConcurrencyLimit>,
    address: IpAddr,
}

impl ConcurrencyLimit {
    /// Creates a limit with no permits taken.
    #[must_use]
    pub fn new(per_address: usize, total: usize) -> Arc<Self> {
        Arc::new(Self { per_address, total, taken: Mutex::default() })
    }

    /// Takes a permit; `None` at the per-address or total limit.
    #[must_use]
    pub fn take(self: &Arc<Self>, from: IpAddr) -> Option<Permit> {
        let (address, mut taken) = (network_of(from), self.taken.lock());
        let own = taken.get(&address).copied().unwrap_or(0);
        if own >= self.per_address || taken.values().sum::<usize>() >= self.total {
            return None;
        }
        taken.insert(address, own.saturating_add(1));
        Some(Permit { limit: Arc::clone(self), address })
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut taken = self.limit.taken.lock();
        if let Some(own) = taken.get_mut(&self.address) {
            *own = own.saturating_sub(1);
            if *own == 0 {
                taken.remove(&self.address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_leaves_places_to_others_and_gives_them_back() {
        let limit = ConcurrencyLimit::new(2, 3);
        let [one, other]: [IpAddr; 2] = [[203, 0, 113, 1].into(), [203, 0, 113, 2].into()];
        let held: Vec<_> = (0..5).filter_map(|_| limit.take(one)).collect();
        assert_eq!(held.len(), 2);
        let last = limit.take(other);
        assert!(last.is_some() && limit.take(other).is_none(), "all are taken");
        drop((held, last));
        assert!(limit.taken.lock().is_empty() && limit.take(one).is_some());
    }
}
