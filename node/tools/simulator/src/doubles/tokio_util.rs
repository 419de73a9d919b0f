//! What `tokio_util` adds to tasks, for those of [`super::tokio`].

pub use ::tokio_util::sync;

pub mod task {
    use std::pin::Pin;
    use std::task::{Context, Poll};

    use crate::doubles::tokio::task::{JoinError, JoinHandle};

    pub struct AbortOnDropHandle<T>(JoinHandle<T>);

    impl<T> AbortOnDropHandle<T> {
        pub const fn new(task: JoinHandle<T>) -> Self {
            Self(task)
        }
    }

    impl<T> Drop for AbortOnDropHandle<T> {
        fn drop(&mut self) {
            self.0.abort_handle().abort();
        }
    }

    impl<T> Future for AbortOnDropHandle<T> {
        type Output = Result<T, JoinError>;

        fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
            Pin::new(&mut self.0).poll(context)
        }
    }
}
