//! A DNS with one answer for every name, which the test changes.

use std::io;
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use network::Resolver;

/// It fails until it is given an answer.
#[derive(Clone, Default)]
pub struct Dns(Arc<Mutex<Option<Vec<IpAddr>>>>);

impl Dns {
    pub fn answer(&self, addresses: &[&str]) {
        *self.0.lock().unwrap() = Some(addresses.iter().map(|text| text.parse().unwrap()).collect());
    }

    pub fn fail(&self) {
        *self.0.lock().unwrap() = None;
    }

    /// One that asks at every heartbeat.
    pub fn resolver(&self) -> Resolver {
        let answer = Arc::clone(&self.0);
        Resolver::new(Duration::ZERO, move |_| {
            answer.lock().unwrap().clone().ok_or_else(|| io::Error::other("no server"))
        })
    }
}
