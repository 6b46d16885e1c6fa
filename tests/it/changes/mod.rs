//! Tests that a change reaches all of a repository: its parts, issues, wiki and pull requests.

pub(crate) mod github;
mod model;
mod seeded;
mod seeded_readers;
mod source;
mod world;

use self::model::{Change, Kind};
use self::world::World;

#[test]
fn a_node_hides_and_removes_all_of_a_repository_that_it_cannot_fetch() {
    let mut world = World::start(1, 1, &[Kind::ForgeAll]);
    world.set_remotes_gone(true);
    for change in [
        Change::TogglePrivateOnForge,
        Change::RenameOnForge,
        Change::ToggleExclusion,
        Change::DeleteOnForge,
    ] {
        world.change(0, change);
        world.check();
    }
}

#[test]
fn a_cluster_removes_all_of_a_repository_while_the_owner_of_a_part_is_down() {
    let mut world = World::start(3, 1, &[Kind::ForgeAll]);
    let owners = world.owners(0);
    world.kill(*owners.iter().find(|owner| **owner != owners[0]).expect("the parts are apart"));
    world.cli(&["repo", "rm", &world.models[0].name()]).unwrap();
    world.models[0].apply(Change::Remove);
    world.check();
    world.poll_forge(0);
    world.check();
}

#[test]
fn a_node_removes_the_issues_and_the_wiki_that_an_earlier_release_left_behind() {
    let mut world = World::start(1, 1, &[Kind::ForgeIssues]);
    world.kill(0);
    // `repo rm` of 0.4.0 deleted only the row of the code.
    let delete = "DELETE FROM codesearch_repositories WHERE url LIKE 'http:%' RETURNING 1::BIGINT";
    assert_eq!(world.database.session().run(delete), [1]);
    world.models[0].apply(Change::Remove);
    world.start_again();
    world.check();
}
