//! Searches a model exhaustively, and prints what was searched and what was found.

use std::fmt::{Debug, Write};
use std::hash::Hash;
use std::mem::discriminant;
use std::time::Instant;

use rand::SeedableRng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use stateright::{Checker, Expectation, HasDiscoveries, Model};

/// `small` for CI, or `full` under `scripts/models`.
pub fn bounds<T>(small: T, full: T) -> T {
    match std::env::var("CAPSTAN_MODEL_BOUNDS").as_deref() {
        Ok("full") => full,
        Ok("small") | Err(_) => small,
        Ok(other) => panic!("CAPSTAN_MODEL_BOUNDS is `small` or `full`, not `{other}`"),
    }
}

/// A run of a model.
pub struct Trace<M: Model> {
    /// The state before the first step.
    pub start: M::State,
    /// Each step, with the state after it.
    pub steps: Vec<(M::Action, M::State)>,
}

impl<M: Model> Trace<M> {
    fn of(path: stateright::Path<M::State, M::Action>) -> Self {
        let (states, actions): (Vec<_>, Vec<_>) = path.into_vec().into_iter().unzip();
        let mut states = states.into_iter();
        let start = states.next().unwrap();
        Self { start, steps: actions.into_iter().flatten().zip(states).collect() }
    }

    /// The state in which it ends.
    pub fn end(&self) -> &M::State {
        self.steps.last().map_or(&self.start, |(_, state)| state)
    }
}

/// A model whose `Debug` form states its bounds.
pub trait Searchable:
    Model<State: Clone + Debug + Hash + PartialEq + Send + Sync, Action: Clone + Debug + PartialEq>
    + Clone
    + Debug
    + Send
    + Sync
    + 'static
{
    /// A state, as it is printed at the start and the end of a trace.
    fn describe(&self, state: &Self::State) -> String {
        format!("{state:?}")
    }

    /// A step from `before` to `after`, as it is printed. `None` leaves it out.
    fn narrate(&self, _before: &Self::State, action: &Self::Action, _after: &Self::State) -> Option<String> {
        Some(self.format_action(action))
    }
}

/// The steps of a trace, a line each.
pub fn readable<M: Searchable>(model: &M, trace: &Trace<M>) -> String {
    let mut text = format!("    start: {}\n", model.describe(&trace.start));
    let before = std::iter::once(&trace.start).chain(trace.steps.iter().map(|(_, state)| state));
    let lines =
        before.zip(&trace.steps).filter_map(|(before, (action, after))| model.narrate(before, action, after));
    for (index, line) in lines.enumerate() {
        writeln!(text, "    {:>4}. {line}", index + 1).unwrap();
    }
    text + &format!("      end: {}", model.describe(trace.end()))
}

/// Visits every state. Returns a trace for each `sometimes` property, to be replayed on the code.
///
/// Panics with the counterexample if an `always` property fails, and if a `sometimes` property is never true.
pub fn holds<M: Searchable>(name: &str, model: &M) -> Vec<Trace<M>> {
    let began = Instant::now();
    let checker = model.clone().checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    let mut found = checker.discoveries();
    let (examples, invariants): (Vec<_>, Vec<_>) =
        model.properties().into_iter().partition(|property| property.expectation == Expectation::Sometimes);
    // Without one, the search would end at the last example.
    assert!(!invariants.is_empty(), "{name} has no invariant");
    for invariant in invariants {
        if let Some(path) = found.remove(invariant.name) {
            panic!(
                "{name}: \"{}\" fails in {model:?}\n{}",
                invariant.name,
                readable(model, &Trace::of(path))
            );
        }
    }
    let traces = examples.iter().map(|example| match found.remove(example.name) {
        Some(path) => Trace::of(path),
        None => panic!("{name}: \"{}\" never happens in {model:?}", example.name),
    });
    let traces = traces.collect();
    println!(
        "{name}: holds in all {} states, {} steps deep, in {:.1} s\n    bounds: {model:?}",
        checker.unique_state_count(),
        checker.max_depth() - 1,
        began.elapsed().as_secs_f64(),
    );
    traces
}

/// Searches until `invariant` fails, and prints and returns the counterexample. Panics if there is none.
pub fn breaks<M: Searchable>(name: &str, model: &M, invariant: &'static str) -> Trace<M> {
    let model =
        OneProperty { model: model.clone(), property: model.property(invariant).condition, invariant };
    let checker = model.clone().checker().finish_when(HasDiscoveries::Any).spawn_bfs().join();
    let Some(path) = checker.discovery(invariant) else {
        panic!("{name}: \"{invariant}\" holds all the same in {:?}", model.model);
    };
    let trace = Trace::of(path);
    println!("{name}: counterexample to \"{invariant}\"\n{}", readable(&model.model, &trace));
    trace
}

/// A model with one of its invariants. With more properties the checker goes on, and replaces the shortest counterexample.
#[derive(Clone)]
struct OneProperty<M: Model> {
    model: M,
    invariant: &'static str,
    property: fn(&M, &M::State) -> bool,
}

impl<M: Model> Model for OneProperty<M> {
    type State = M::State;
    type Action = M::Action;

    fn init_states(&self) -> Vec<M::State> {
        self.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<M::Action>) {
        self.model.actions(state, actions);
    }

    fn next_state(&self, state: &M::State, action: M::Action) -> Option<M::State> {
        self.model.next_state(state, action)
    }

    fn within_boundary(&self, state: &M::State) -> bool {
        self.model.within_boundary(state)
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        vec![stateright::Property::always(self.invariant, |one: &Self, state| {
            (one.property)(&one.model, state)
        })]
    }
}

/// `count` runs of at most `length` steps, each step chosen at random. They are the same every time.
pub fn walks<M: Searchable>(model: &M, count: usize, length: usize) -> Vec<Trace<M>> {
    let mut random = StdRng::seed_from_u64(0);
    let starts = model.init_states();
    let walk = |_| {
        let mut trace = Trace::<M> { start: starts.choose(&mut random).unwrap().clone(), steps: Vec::new() };
        while trace.steps.len() < length {
            let mut next = model.next_steps(trace.end());
            next.retain(|(_, state)| model.within_boundary(state));
            // Each kind of step is as likely as another, however many forms it has.
            let mut kinds = Vec::new();
            for kind in next.iter().map(|(action, _)| discriminant(action)) {
                if !kinds.contains(&kind) {
                    kinds.push(kind);
                }
            }
            let Some(kind) = kinds.choose(&mut random) else { break };
            next.retain(|(action, _)| discriminant(action) == *kind);
            trace.steps.extend(next.choose(&mut random).cloned());
        }
        trace
    };
    (0..count).map(walk).collect()
}
