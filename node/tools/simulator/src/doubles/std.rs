//! The standard library with hash tables whose order is the same in every run, without threads, and with the virtual steady clock.

pub use ::std::*;

pub mod collections {
    pub use ::std::collections::*;

    type Fixed = ::std::hash::BuildHasherDefault<crate::mixer::Mixer>;
    pub type HashMap<K, V> = ::std::collections::HashMap<K, V, Fixed>;
    pub type HashSet<T> = ::std::collections::HashSet<T, Fixed>;
}

/// What the standard library has for its randomly keyed hasher only.
pub trait Constructors: Default {
    fn new() -> Self {
        Self::default()
    }

    #[allow(dead_code, reason = "the product may use it")]
    fn with_capacity(_: usize) -> Self {
        Self::default()
    }
}

impl<K, V> Constructors for collections::HashMap<K, V> {}
impl<T> Constructors for collections::HashSet<T> {}

pub mod time {
    pub use ::std::time::*;

    pub use crate::doubles::tokio::time::Instant;
}

pub mod thread {
    pub use ::std::thread::yield_now;

    use ::std::num::NonZeroUsize;

    pub fn available_parallelism() -> ::std::io::Result<NonZeroUsize> {
        Ok(NonZeroUsize::MIN.saturating_add(1))
    }
}
