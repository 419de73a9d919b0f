//! Spreads the cryptography of many registrations or shares over the processor's cores.

/// Least items per thread.
const MIN_PER_THREAD: usize = 16;

/// Calls `work` on consecutive parts of `items`, on at most `threads` threads. The results stay in order.
pub(super) fn on_threads<T: Sync, R: Send>(
    items: &[T],
    threads: usize,
    work: impl Fn(&[T]) -> Vec<R> + Sync,
) -> Vec<R> {
    let mut parts = items.chunks(items.len().div_ceil(threads.max(1)).max(MIN_PER_THREAD));
    let first = parts.next().unwrap_or_default();
    let work = &work;
    std::thread::scope(|scope| {
        let others: Vec<_> = parts.map(|part| (part, scope.spawn(move || work(part)))).collect();
        let mut results = work(first);
        for (part, thread) in others {
            // If a thread panicked, do its part here; do not leave it out.
            results.extend(thread.join().unwrap_or_else(|_| work(part)));
        }
        results
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_the_order_of_the_items() {
        for (count, threads) in [(0, 2), (5, 0), (100, 3), (1_000, 8)] {
            let items: Vec<u32> = (0..count).collect();
            assert_eq!(on_threads(&items, threads, <[u32]>::to_vec), items);
        }
    }
}
