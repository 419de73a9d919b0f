//! Runs all tasks of all operators in one thread, on a virtual clock.
//!
//! An event is one poll of a task or one timed action. The seed chooses among the tasks that are ready; time moves only when none is.

use std::cell::{Cell, RefCell};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use crate::dice::Dice;

/// A simulated machine, by its place in the world. Twins, and the machines of a standby group, are two hosts of one operator.
pub type Host = usize;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TaskId(usize);

impl Wake for TaskId {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        STATE.with_borrow_mut(|state| state.woken.push(**self));
    }
}

struct Task {
    host: Host,
    /// `None` while it is polled, and when it has ended.
    work: Option<Work>,
    is_ready: bool,
    is_aborted: bool,
}

struct Work {
    future: Pin<Box<dyn Future<Output = ()>>>,
    waker: Waker,
}

enum Timer {
    Wake(Waker),
    Act(Host, Box<dyn FnOnce()>),
}

#[derive(Default)]
struct State {
    tasks: Vec<Task>,
    woken: Vec<TaskId>,
    ready: Vec<TaskId>,
    /// By moment, then in the order in which they were set; each with its place in `pending`.
    timers: BinaryHeap<Reverse<(u64, u64, usize)>>,
    pending: Vec<Option<Timer>>,
    /// The places of `pending` that hold nothing.
    vacant: Vec<usize>,
    timers_set: u64,
    /// Until when hosts get no time.
    frozen: BTreeMap<Host, u64>,
}

thread_local! {
    static STATE: RefCell<State> = RefCell::default();
    static DICE: RefCell<Dice> = RefCell::new(Dice::new(0));
    static NOW: Cell<u64> = const { Cell::new(0) };
    static HOST: Cell<Host> = const { Cell::new(0) };
}

/// Begins a history. The tasks of the last one must have been killed.
pub fn reset(seed: u64) {
    drop(STATE.take());
    DICE.set(Dice::new(seed));
    NOW.set(0);
}

/// True time, in microseconds since the history began.
pub fn now() -> u64 {
    NOW.get()
}

/// The host whose event is running.
pub fn host() -> Host {
    HOST.get()
}

/// The history's next random number below `bound`.
pub fn draw(bound: u64) -> u64 {
    DICE.with_borrow_mut(|dice| dice.below(bound))
}

/// A random place in a list that is not empty.
pub fn draw_index(len: usize) -> usize {
    DICE.with_borrow_mut(|dice| dice.index(len))
}

/// Starts a task on the current host.
pub fn spawn(future: impl Future<Output = ()> + 'static) -> TaskId {
    spawn_boxed(Box::pin(future))
}

fn spawn_boxed(future: Pin<Box<dyn Future<Output = ()>>>) -> TaskId {
    STATE.with_borrow_mut(|state| {
        let id = TaskId(state.tasks.len());
        let work = Some(Work { future, waker: Arc::new(id).into() });
        state.tasks.push(Task { host: host(), work, is_ready: false, is_aborted: false });
        state.woken.push(id);
        id
    })
}

/// Drops a task in place of its next poll.
pub fn abort(id: TaskId) {
    STATE.with_borrow_mut(|state| {
        state.tasks[id.0].is_aborted = true;
        state.woken.push(id);
    });
}

/// Drops a host's `process` and all its tasks, including those that destructors start. Not to be called from a task.
pub fn kill<T>(host: Host, process: T) {
    HOST.set(host);
    drop(process);
    loop {
        let dead: Vec<Work> = STATE.with_borrow_mut(|state| {
            let own = state.tasks.iter_mut().filter(|task| task.host == host);
            own.filter_map(|task| task.work.take()).collect()
        });
        if dead.is_empty() {
            return;
        }
    }
}

/// No task of the current host runs before this moment.
pub fn freeze_until(moment: u64) {
    STATE.with_borrow_mut(|state| {
        let until = state.frozen.entry(host()).or_default();
        *until = moment.max(*until);
    });
}

/// Looks at a host at a moment before which no event is left. That is no event itself.
pub fn look_at<T>(host: Host, moment: u64, look: impl FnOnce() -> T) -> T {
    NOW.set(moment.max(now()));
    HOST.set(host);
    look()
}

/// Does something to a host at a moment of true time, whether it runs then or not.
pub fn at(moment: u64, host: Host, action: impl FnOnce() + 'static) {
    set(moment, Timer::Act(host, Box::new(action)));
}

fn set(moment: u64, timer: Timer) {
    STATE.with_borrow_mut(|state| state.set(moment, timer));
}

/// Waits for a moment of true time.
pub fn sleep_until(moment: u64) -> impl Future<Output = ()> + Unpin {
    let mut is_set = false;
    std::future::poll_fn(move |context| {
        if now() >= moment {
            return Poll::Ready(());
        }
        if !std::mem::replace(&mut is_set, true) {
            set(moment, Timer::Wake(context.waker().clone()));
        }
        Poll::Pending
    })
}

/// Runs the next event; false if there is none before `end`.
pub fn step(end: u64) -> bool {
    loop {
        if let Some((id, mut work, is_aborted)) = STATE.with_borrow_mut(State::next_task) {
            if !is_aborted && work.future.as_mut().poll(&mut Context::from_waker(&work.waker)).is_pending() {
                STATE.with_borrow_mut(|state| state.tasks[id.0].work = Some(work));
            }
            return true;
        }
        let Some((moment, timer)) = STATE.with_borrow_mut(|state| state.next_timer(end)) else {
            return false;
        };
        NOW.set(moment);
        match timer {
            Timer::Wake(waker) => waker.wake(),
            Timer::Act(host, action) => {
                HOST.set(host);
                action();
                return true;
            }
        }
    }
}

impl State {
    fn set(&mut self, moment: u64, timer: Timer) {
        self.timers_set += 1;
        let place = self.vacant.pop().unwrap_or_else(|| {
            self.pending.push(None);
            self.pending.len() - 1
        });
        self.pending[place] = Some(timer);
        self.timers.push(Reverse((moment.max(now()), self.timers_set, place)));
    }

    fn next_timer(&mut self, end: u64) -> Option<(u64, Timer)> {
        let Reverse((moment, _, place)) =
            *self.timers.peek().filter(|Reverse((moment, ..))| *moment < end)?;
        self.timers.pop();
        self.vacant.push(place);
        Some((moment, self.pending[place].take()?))
    }

    fn next_task(&mut self) -> Option<(TaskId, Work, bool)> {
        // tokio's `watch` wakes its receivers in an order that no seed controls.
        self.woken.sort_unstable();
        for id in self.woken.drain(..) {
            if !std::mem::replace(&mut self.tasks[id.0].is_ready, true) {
                self.ready.push(id);
            }
        }
        while !self.ready.is_empty() {
            let id = self.ready.swap_remove(draw_index(self.ready.len()));
            let task = &mut self.tasks[id.0];
            task.is_ready = false;
            if let Some(&until) = self.frozen.get(&task.host).filter(|until| now() < **until) {
                self.set(until, Timer::Wake(Arc::new(id).into()));
            } else if let Some(work) = task.work.take() {
                HOST.set(task.host);
                return Some((id, work, task.is_aborted));
            }
        }
        None
    }
}
