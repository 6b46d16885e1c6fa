use std::{iter, thread};

use tokio::sync::oneshot::error::TryRecvError;

use super::*;

const HOUR: Duration = Duration::from_secs(3600);
const LIGHT: u64 = u64::MAX;

fn take_all(slots: &Admission, caller: u64) -> Vec<Permit> {
    iter::from_fn(|| slots.try_admit(caller)).collect()
}

fn queued(slots: &Admission, caller: u64) -> Ticket {
    match slots.enter(caller) {
        Entry::Queued(ticket) => ticket,
        other => panic!("{other:?}"),
    }
}

/// Removes the ticket that has received a slot.
fn next_admitted(tickets: &mut Vec<Ticket>) -> Option<Permit> {
    let mut all = tickets.iter_mut().enumerate();
    let (place, permit) = all.find_map(|(at, one)| Some((at, one.permit.try_recv().ok()?)))?;
    drop(tickets.remove(place));
    Some(permit)
}

#[test]
fn one_caller_or_many_equal_ones_get_exactly_the_limit() {
    for limit in [1, 2, 5, 64] {
        let slots = Admission::new(limit, HOUR);
        assert_eq!(take_all(&slots, 0).len() as u64, limit);
        let permits: Vec<_> = (0..200).filter_map(|caller| slots.try_admit(caller)).collect();
        assert_eq!(permits.len() as u64, limit);
    }
}

#[test]
fn a_light_caller_runs_at_once_beside_heavy_ones_that_fill_the_queue() {
    const EACH: u64 = 5_000;
    for (heavy, expected) in [(1, 3), (2, 3), (3, 3), (8, 3), (20, 3), (63, 1)] {
        for is_interleaved in [false, true] {
            let slots = Admission::new(64, HOUR);
            let caller = |at| if is_interleaved { at % heavy } else { at / EACH };
            let entries: Vec<_> = (0..heavy * EACH).map(|at| slots.enter(caller(at))).collect();
            assert!(matches!(entries.last(), Some(Entry::Refused)));
            assert_eq!(take_all(&slots, LIGHT).len(), expected, "{heavy} heavy callers");
        }
    }
}

#[test]
fn the_total_is_bounded_however_many_callers_take_all_they_can() {
    for (patience, factor) in [(HOUR, 3), (Duration::ZERO, MAX_FACTOR)] {
        for limit in [1, 8, 64, 500] {
            let slots = Admission::new(limit as u64, patience);
            let permits: Vec<_> = (0..1_000).flat_map(|caller| take_all(&slots, caller)).collect();
            assert!(permits.len() < factor * limit, "{} of {limit}", permits.len());
        }
    }
}

#[test]
fn heavy_callers_converge_to_equal_shares_of_the_limit() {
    let slots = Admission::new(30, HOUR);
    let mut running: Vec<_> = (0..3).flat_map(|caller| take_all(&slots, caller)).collect();
    let mut tickets: Vec<_> = (0..300).map(|at| queued(&slots, at / 100)).collect();
    assert_eq!(slots.running(), 36);
    for _ in 0..60 {
        drop(running.remove(0));
        running.extend(next_admitted(&mut tickets));
    }
    let held = [0, 1, 2].map(|caller| running.iter().filter(|one| one.caller == caller).count());
    assert_eq!((held, slots.running()), ([10; 3], 30));
}

#[test]
fn more_callers_than_slots_take_turns() {
    let slots = Admission::new(1, HOUR);
    let running = take_all(&slots, 1);
    let mut tickets = Vec::from([1, 1, 1, 2, 2, 2, 3].map(|caller| queued(&slots, caller)));
    drop(running);
    let order: Vec<_> = iter::from_fn(|| Some(next_admitted(&mut tickets)?.caller)).collect();
    assert_eq!(order, [2, 3, 1, 2, 1, 2, 1]);
}

#[test]
fn a_full_queue_refuses_the_newest_request_of_the_heaviest_caller() {
    let slots = Admission::new(1, HOUR);
    let running = take_all(&slots, 1);
    let mut heavy: Vec<_> = (0..MAX_WAITING).map(|_| queued(&slots, 1)).collect();
    assert!(matches!(slots.enter(1), Entry::Refused));
    let mut light = queued(&slots, LIGHT);
    assert_eq!(heavy[MAX_WAITING - 1].permit.try_recv().err(), Some(TryRecvError::Closed));
    assert!(matches!(slots.enter(1), Entry::Refused));
    drop(running);
    assert!(light.permit.try_recv().is_ok());
    assert!(heavy[0].permit.try_recv().is_ok(), "its oldest request is next");
}

#[test]
fn a_dropped_ticket_passes_on_its_place_or_its_slot() {
    let slots = Admission::new(1, HOUR);
    let running = take_all(&slots, 0);
    let [waiting, admitted, mut last] = [1, 2, 3].map(|caller| queued(&slots, caller));
    drop(waiting);
    drop(running);
    assert!(last.permit.try_recv().is_err());
    drop(admitted);
    assert!(last.permit.try_recv().is_ok());
    assert!(slots.state.lock().is_empty());
}

#[tokio::test]
async fn a_request_that_is_refused_leaves_nothing_behind() {
    for patience in [Duration::ZERO, Duration::from_millis(1)] {
        let slots = Admission::new(1, patience);
        let running = slots.admit(1).await.unwrap();
        assert!(slots.admit(2).await.is_none());
        drop(running);
        assert!(slots.state.lock().is_empty());
    }
}

#[test]
fn no_slot_is_lost_when_cancellations_race_with_releases() {
    let slots = &Admission::new(2, HOUR);
    thread::scope(|scope| {
        for first in 0..4 {
            scope.spawn(move || {
                for round in first..5_000 {
                    let _entries = [round % 3, round % 5, 0].map(|caller| slots.enter(caller));
                    assert!(slots.running() <= 3);
                }
            });
        }
    });
    assert!(slots.state.lock().is_empty());
}
