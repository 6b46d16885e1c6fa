//! Random changes of every kind of repository, in rounds with one fault each.

use aeterna_testkit::Random;

use super::model::{Change, Kind};
use super::world::World;

/// Selects a long run with this seed.
const SEED_VARIABLE: &str = "AETERNA_TEST_CHANGES_SEED";
const SEED_OF_SHORT_RUN: u64 = 2;
/// How often a long run has each fault.
const PASSES_OF_LONG_RUN: usize = 3;

pub(super) fn seed_and_passes() -> (u64, usize) {
    match std::env::var(SEED_VARIABLE) {
        Ok(seed) => (seed.parse().expect("a seed is a number"), PASSES_OF_LONG_RUN),
        Err(_) => (SEED_OF_SHORT_RUN, 1),
    }
}

struct Run {
    world: World,
    random: Random,
    made: Vec<Change>,
}

impl Run {
    /// Chooses a change for each repository that allows one. The rarest changes so far are preferred, so that a short run
    /// has most of them.
    fn choose(&mut self, is_wanted: impl Fn(Kind, Change) -> bool) -> Vec<(usize, Change)> {
        let mut models = Vec::from_iter(self.world.models.iter().enumerate());
        self.random.shuffle(&mut models);
        let mut chosen = Vec::new();
        for (place, model) in models {
            let mut changes = [&Change::REQUESTS[..], &Change::ON_FORGE].concat();
            changes.retain(|one| {
                model.allows(*one, self.world.can_fetch) && is_wanted(model.kind, *one)
            });
            self.random.shuffle(&mut changes);
            if self.random.percent(60) {
                changes.sort_by_key(|one| self.made.iter().filter(|made| *made == one).count());
            }
            if let Some(change) = changes.first() {
                self.made.push(*change);
                chosen.push((place, *change));
            }
        }
        chosen
    }

    fn without_remotes(&mut self) {
        self.world.set_remotes_gone(true);
        let changes = self.choose(|_, _| true);
        apply(&mut self.world, &changes);
        self.world.check();
        self.world.set_remotes_gone(false);
    }

    fn with_owner_down(&mut self) {
        let changes = self.choose(|_, _| true);
        let owner = self.random.pick(&self.world.owners(changes[0].0));
        self.world.kill(owner);
        apply(&mut self.world, &changes);
        self.world.check();
        self.world.start_again();
    }

    fn with_kill_after_commit(&mut self) {
        let mut changes = self.choose(|_, _| true);
        // The last change is a request, whose answer shows that it is committed.
        changes.sort_by_key(|(_, change)| Change::REQUESTS.contains(change));
        let owner = self.random.pick(&self.world.owners(changes.last().unwrap().0));
        apply(&mut self.world, &changes);
        self.world.kill(owner);
        self.world.start_again();
    }

    fn with_failover(&mut self) {
        let lost = self.choose(|_, _| true);
        self.world.lose(|world| {
            apply(world, &lost);
            world.check();
        });
        // New changes let the database's counters catch up. Those of a forge's repository would race with its next poll.
        let changes =
            self.choose(|kind, change| !kind.is_on_forge() || change == Change::TogglePolicy);
        apply(&mut self.world, &changes[..changes.len() / 2]);
    }
}

fn apply(world: &mut World, changes: &[(usize, Change)]) {
    changes.iter().for_each(|(place, change)| world.change(*place, *change));
}

#[test]
fn random_changes_take_effect_and_restarting_all_nodes_changes_no_answer() {
    let (seed, passes) = seed_and_passes();
    let mut world = World::start(3, 2 - seed % 2, &Kind::ALL);
    world.note(&format!("{SEED_VARIABLE}={seed}"));
    let mut run = Run { world, random: Random::new(seed), made: Vec::new() };
    let mut rounds: [fn(&mut Run); 4] = [
        Run::without_remotes,
        Run::with_owner_down,
        Run::with_kill_after_commit,
        Run::with_failover,
    ];
    for _ in 0..passes {
        run.random.shuffle(&mut rounds);
        for round in rounds {
            round(&mut run);
            run.world.check();
        }
        run.world.check_restart();
    }
}
