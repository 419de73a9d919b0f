//! Tasks and timers on [`crate::executor`]. Channels and locks are tokio's own: they need no runtime.

pub use ::tokio::{join, sync};
pub use task::spawn;

/// Always biased: tokio would choose the first branch with a generator of its own.
macro_rules! select {
    (biased; $($branches:tt)*) => { ::tokio::select! { biased; $($branches)* } };
    ($($branches:tt)*) => { ::tokio::select! { biased; $($branches)* } };
}
pub(crate) use select;

pub mod task {
    use std::pin::Pin;
    use std::task::{Context, Poll};

    use ::tokio::sync::oneshot;

    use crate::executor::{self, TaskId};
    use crate::world;

    #[derive(Debug, thiserror::Error)]
    #[error("the task was cancelled")]
    pub struct JoinError;

    impl JoinError {
        /// A panic ends the history.
        pub const fn is_panic(&self) -> bool {
            false
        }
    }

    pub struct AbortHandle(TaskId);

    impl AbortHandle {
        pub fn abort(&self) {
            executor::abort(self.0);
        }
    }

    pub struct JoinHandle<T>(TaskId, oneshot::Receiver<T>);

    impl<T> JoinHandle<T> {
        pub const fn abort_handle(&self) -> AbortHandle {
            AbortHandle(self.0)
        }

        pub fn abort(&self) {
            self.abort_handle().abort();
        }
    }

    impl<T> Future for JoinHandle<T> {
        type Output = Result<T, JoinError>;

        fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
            Pin::new(&mut self.1).poll(context).map_err(|_| JoinError)
        }
    }

    pub fn spawn<T: 'static>(work: impl Future<Output = T> + 'static) -> JoinHandle<T> {
        let (done, result) = oneshot::channel();
        // Boxed first: the product's futures have kilobytes, and each wrapper would copy them.
        let work = futures::FutureExt::map(Box::pin(work), |value| drop(done.send(value)));
        JoinHandle(executor::spawn(work), result)
    }

    /// Blocking work waits for the disk.
    pub fn spawn_blocking<T: 'static>(work: impl FnOnce() -> T + 'static) -> JoinHandle<T> {
        spawn(async move {
            executor::sleep_until(executor::now() + world::with(|world| world.disk_delay())).await;
            work()
        })
    }
}

pub mod time {
    use std::time::Duration;

    use crate::executor;

    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Instant(u64);

    impl Instant {
        pub fn now() -> Self {
            Self(executor::now())
        }

        pub fn elapsed(&self) -> Duration {
            Self::now().saturating_duration_since(*self)
        }

        pub const fn saturating_duration_since(self, earlier: Self) -> Duration {
            Duration::from_micros(self.0.saturating_sub(earlier.0))
        }
    }

    impl std::ops::Add<Duration> for Instant {
        type Output = Self;

        fn add(self, time: Duration) -> Self {
            Self(self.0.saturating_add(time.as_micros().try_into().unwrap_or(u64::MAX)))
        }
    }

    #[derive(Debug)]
    pub struct Elapsed;

    pub fn sleep(time: Duration) -> impl Future<Output = ()> {
        sleep_until(Instant::now() + time)
    }

    pub fn sleep_until(end: Instant) -> impl Future<Output = ()> {
        executor::sleep_until(end.0)
    }

    pub fn timeout<F: Future>(time: Duration, work: F) -> impl Future<Output = Result<F::Output, Elapsed>> {
        timeout_at(Instant::now() + time, work)
    }

    pub async fn timeout_at<F: Future>(end: Instant, work: F) -> Result<F::Output, Elapsed> {
        super::select! {
            value = work => Ok(value),
            () = executor::sleep_until(end.0) => Err(Elapsed),
        }
    }
}

pub mod runtime {
    use super::task::{JoinHandle, spawn};

    #[derive(Debug, Clone)]
    pub struct Handle;

    impl Handle {
        pub const fn current() -> Self {
            Self
        }

        pub const fn enter(&self) -> Self {
            Self
        }

        pub fn spawn<T: 'static>(&self, work: impl Future<Output = T> + 'static) -> JoinHandle<T> {
            spawn(work)
        }
    }

    /// The threads of the crypto pool. Computing takes no time.
    #[derive(Debug)]
    pub struct Runtime;

    impl Runtime {
        pub fn spawn_blocking(&self, work: impl FnOnce() + 'static) {
            crate::executor::spawn(async move { work() });
        }

        pub const fn shutdown_background(self) {}
    }

    pub struct Builder;

    impl Builder {
        pub const fn new_current_thread() -> Self {
            Self
        }

        pub const fn max_blocking_threads(self, _: usize) -> Self {
            self
        }

        pub const fn thread_keep_alive(self, _: std::time::Duration) -> Self {
            self
        }

        pub const fn thread_name(self, _: &str) -> Self {
            self
        }

        pub const fn build(self) -> std::io::Result<Runtime> {
            Ok(Runtime)
        }
    }
}
