//! Explores every path of the model with `stateright`.

use std::{
    hash::{Hash, Hasher},
    sync::{Arc, Mutex},
};

use osier_sim::model::{Failure, Fixture, Properties, Setup, Step, System, render_path};
use stateright::{Checker, Model, Property};

/// A state: the path to it, with the key that says when two paths lead to the same.
#[derive(Debug)]
pub(crate) struct State {
    path: Vec<Step>,
    key: [u8; 32],
    properties: Properties,
    steps: Vec<Step>,
    /// Cached for the first successor. The others replay the path.
    live: Mutex<Option<Box<System>>>,
}

impl Clone for State {
    fn clone(&self) -> Self {
        Self {
            path: self.path.clone(),
            key: self.key,
            properties: self.properties.clone(),
            steps: self.steps.clone(),
            live: Mutex::new(None),
        }
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.key.hash(state);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.key == other.key
    }
}

pub(crate) struct World {
    setup: Setup,
    fixture: Arc<Fixture>,
}

impl World {
    fn replay(&self, state: &State) -> Box<System> {
        let live = state.live.lock().expect("nobody panics with it").take();
        live.unwrap_or_else(|| {
            let mut system = Box::new(System::new(&self.setup, &self.fixture));
            state.path.iter().for_each(|step| system.take(*step));
            assert_eq!(system.key(), state.key, "the same path leads to the same");
            system
        })
    }
}

fn state(system: Box<System>, path: Vec<Step>) -> State {
    State {
        path,
        key: system.key(),
        properties: system.properties().clone(),
        steps: system.steps(),
        live: Mutex::new(Some(system)),
    }
}

impl Model for World {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let system = System::new(&self.setup, &self.fixture);
        vec![state(Box::new(system), Vec::new())]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Step>) {
        actions.extend(&state.steps);
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut system = self.replay(last);
        system.take(step);
        let mut path = last.path.clone();
        path.push(step);
        Some(state(system, path))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("complete is true", |_, state: &State| {
                !matches!(state.properties.failure, Some(Failure::FalseComplete(_)))
            }),
            Property::always("nobody waits without a word", |_, state: &State| {
                !matches!(state.properties.failure, Some(Failure::Overdue(_)))
            }),
            Property::always("each start has one end", |_, state: &State| {
                !matches!(state.properties.failure, Some(Failure::Ends(_)))
            }),
            Property::sometimes("complete is reached", |_, state: &State| {
                state.properties.synced
            }),
        ]
    }
}

pub(crate) struct Found {
    pub(crate) states: usize,
    pub(crate) steps: usize,
    pub(crate) synced: bool,
    /// The first violation and its path.
    pub(crate) failure: Option<(Failure, Vec<Step>)>,
    setup: Setup,
    fixture: Arc<Fixture>,
}

impl Found {
    /// The path to what is broken, one line a step.
    pub(crate) fn trace(&self) -> String {
        let path = self.failure.as_ref().map_or(&[][..], |(_, path)| path);
        render_path(&self.setup, &self.fixture, path)
    }
}

/// Tries every path.
pub(crate) fn explore(setup: Setup) -> Found {
    let fixture = Arc::new(Fixture::default());
    let world = World {
        setup: setup.clone(),
        fixture: Arc::clone(&fixture),
    };
    // Canaries use one thread, so that the counterexample is deterministic.
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let threads = if setup.canary.is_some() { 1 } else { cores };
    let done = world.checker().threads(threads).spawn_bfs().join();
    let mut found = done.discoveries();
    let synced = found.remove("complete is reached").is_some();
    let failure = found.into_values().map(|path| path.last_state().clone());
    let failure = failure.min_by_key(|state| state.path.len());
    let failure = failure.map(|state| {
        let failure = state.properties.failure.expect("what is found is broken");
        (failure, state.path)
    });
    Found {
        states: done.unique_state_count(),
        steps: done.state_count(),
        synced,
        failure,
        setup,
        fixture,
    }
}
