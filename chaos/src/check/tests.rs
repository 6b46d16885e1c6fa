//! Tests the checks with correct and incorrect histories.

use aeterna_xtask::workload::{Found, Kind, Message, Read};

use super::credentials::REVOCATION_DELAY;
use super::disks::MAX_LAG;
use super::{COPY_DELAY, JUDGE, Rules, Verdict, judge};
use crate::history::{
    Admission, Answer, Call, CredentialUse, Disk, Disks, Ending, Entry, Failover, FaultRecord,
    Format, Indexed, Issued, LongAnswer, Operation, Outage, Pending, Push, Revocation, SignIn,
    Span, View,
};
use crate::remotes::steady_lines;

const NAME: &str = "chaos/a";

fn span(begun: u64, ended: u64) -> Span {
    Span { begun, ended }
}

fn push(number: u32, at: u64) -> Entry {
    let id = format!("id{number}");
    Entry::Push(Push { repository: NAME.to_owned(), number, id, span: span(at, at + 1) })
}

fn operation(client: &str, span: Span, call: Call, answer: Answer) -> Entry {
    let client = client.to_owned();
    let node = "node-1".to_owned();
    Entry::Operation(Operation { client, node, span, call, answer })
}

fn call(call: fn(String) -> Call, begun: u64, answer: Answer) -> Entry {
    operation("writer", span(begun, begun + 5), call(NAME.to_owned()), answer)
}

fn shown(number: u32) -> Answer {
    Answer::Shown { state: "ready".to_owned(), commit: Some(format!("id{number}")) }
}

fn commit(number: u32) -> Option<Found> {
    Some(Found::Commit { number, id: format!("id{number}") })
}

fn found(complete: bool, seen: Option<Found>) -> Answer {
    let repositories = seen.into_iter().map(|seen| (NAME.to_owned(), seen)).collect();
    Answer::Found { complete, skipped: Vec::new(), repositories }
}

fn search(client: &str, begun: u64, answer: Answer) -> Entry {
    let call = Call::Search { require_complete: false };
    operation(client, span(begun, begun + 5), call, answer)
}

/// Returns an alert's message about the second commit.
fn alert(line: &str) -> Entry {
    Entry::Alert(Message {
        repository: NAME.to_owned(),
        commit: "id2".to_owned(),
        previous_commit: "id1".to_owned(),
        lines: vec![line.to_owned()],
        ..Message::default()
    })
}

/// Returns a history in which a repository is added at time 10 and gets its second commit at 20, which is reported as
/// indexed at 45.
fn work() -> Vec<Entry> {
    vec![
        push(1, 5),
        call(Call::Add, 10, Answer::Accepted),
        push(2, 20),
        call(Call::Sync, 30, Answer::Accepted),
        call(Call::Show, 40, shown(2)),
    ]
}

/// Returns final requests that find the second commit.
fn end() -> Vec<Entry> {
    let show = operation(JUDGE, span(900, 905), Call::Show(NAME.to_owned()), shown(2));
    vec![show, search(JUDGE, 910, found(true, commit(2)))]
}

fn verdict(parts: &[Vec<Entry>]) -> Verdict {
    judge(&parts.concat(), Rules::default())
}

/// Checks that there is exactly one violation, which contains `what`.
#[track_caller]
fn assert_violation(parts: &[Vec<Entry>], what: &str) {
    let violations = verdict(parts).violations;
    assert!(violations.len() == 1 && violations[0].contains(what), "{violations:#?}");
}

#[test]
fn allowed_histories_have_no_violations() {
    for (begun, seen) in [
        // From the request until the commit is reported as indexed, any state is allowed.
        (12, None),
        (12, commit(1)),
        (39, commit(1)),
        (18, commit(2)),
        // Once the commit is reported as indexed, answers must have it.
        (50, commit(2)),
    ] {
        let searched = vec![search("searcher", begun, found(true, seen.clone()))];
        let verdict = verdict(&[work(), searched, end()]);
        assert_eq!(verdict.violations, [""; 0], "{seen:?} at {begun}");
        assert_eq!(verdict.answers, 2);
    }
    // An incomplete answer may lack anything.
    let searched = vec![search("searcher", 50, found(false, None))];
    assert_eq!(verdict(&[work(), searched, end()]).violations, [""; 0]);
}

#[test]
fn a_complete_answer_has_every_commit_reported_as_indexed() {
    let searched = |seen| vec![search("searcher", 50, found(true, seen))];
    assert_violation(&[work(), searched(None), end()], "nothing of chaos/a, of which commit 2");
    assert_violation(
        &[work(), searched(commit(1)), end()],
        "at commit 1, when 2 was said to be indexed",
    );
    let mixture = Some(Found::Mixture(Vec::new()));
    assert_violation(&[work(), searched(mixture), end()], "as no commit has it");
    let strange = Some(Found::Commit { number: 2, id: "id1".to_owned() });
    assert_violation(&[work(), searched(strange), end()], "with the id id1");
}

#[test]
fn a_copy_may_be_behind_for_as_long_as_it_is_allowed() {
    let history = [work(), vec![search("searcher", 50, found(true, commit(1)))], end()].concat();
    assert_eq!(judge(&history, Rules { staleness: 10, copies: 2 }).violations, [""; 0]);
    assert_eq!(judge(&history, Rules { staleness: 3, copies: 2 }).violations.len(), 1);
}

#[test]
fn results_before_a_push_or_after_a_removal_are_violations() {
    let early = vec![search("searcher", 10, found(true, commit(2)))];
    assert_violation(&[work(), early, end()], "at commit 2, before there was one");
    let unasked = vec![push(1, 5), search("searcher", 10, found(true, commit(1)))];
    assert_violation(&[unasked], "which nobody had asked for");
    let removed = vec![call(Call::Remove, 60, Answer::Accepted)];
    let gone = operation(JUDGE, span(900, 905), Call::Show(NAME.to_owned()), Answer::Unknown);
    let end = || vec![gone.clone(), search(JUDGE, 910, found(true, None))];
    assert_eq!(verdict(&[work(), removed.clone(), end()]).violations, [""; 0]);
    let late = vec![search("searcher", 70, found(true, commit(2)))];
    assert_violation(&[work(), removed, late, end()], "which had been removed");
    let wrong =
        vec![call(Call::Show, 70, Answer::Unknown), gone, search(JUDGE, 910, found(true, None))];
    let violations = verdict(&[work(), wrong]).violations;
    let has = |what: &str| violations.iter().any(|violation| violation.contains(what));
    assert!(has("says that it does not know chaos/a"), "{violations:#?}");
    assert!(has("at the end chaos/a is lost"), "{violations:#?}");
}

#[test]
fn an_unacknowledged_removal_may_or_may_not_apply() {
    let asked = vec![call(Call::Remove, 60, Answer::Failed("cut off".to_owned()))];
    for seen in [None, commit(2)] {
        let searched = vec![search("searcher", 70, found(true, seen))];
        assert_eq!(verdict(&[work(), asked.clone(), searched, end()]).violations, [""; 0]);
    }
}

#[test]
fn promised_commits_are_indexed_at_the_end() {
    let ask = |begun, call: Call, answer| operation(JUDGE, span(begun, begun + 1), call, answer);
    let name = || NAME.to_owned();
    // The commit is indexed only after the final sync request.
    let late = |synced| {
        vec![
            push(1, 5),
            call(Call::Add, 10, Answer::Accepted),
            push(2, 20),
            call(Call::Sync, 30, synced),
            ask(900, Call::Show(name()), shown(1)),
            ask(902, Call::Sync(name()), Answer::Accepted),
            ask(904, Call::Show(name()), shown(2)),
            search(JUDGE, 910, found(true, commit(2))),
            alert("chaosmark chaos/a 2"),
        ]
    };
    assert_violation(&[late(Answer::Accepted)], "at commit 1, 2 was promised");
    let unanswered = late(Answer::Failed("cut off".to_owned()));
    assert_eq!(verdict(&[unanswered]).violations, [""; 0]);
    let older =
        vec![ask(900, Call::Show(name()), shown(2)), search(JUDGE, 910, found(false, commit(1)))];
    assert_violation(&[work(), older], "at the end node-1 answers");
}

fn read(client: &str, kind: Kind, begun: u64, answer: Answer) -> Vec<Entry> {
    let call = Call::Read(Read::new(kind, NAME, 1, "id1"));
    vec![operation(client, span(begun, begun + 5), call, answer)]
}

#[test]
fn every_kind_of_request_is_checked() {
    for kind in Kind::ALL {
        let is_past = matches!(kind, Kind::OldCommit | Kind::Tag);
        let (right, wrong) = if is_past { (1, 2) } else { (2, 1) };
        let history = |answer| [work(), read("reader", kind, 50, answer), end()];
        for allowed in [found(true, commit(right)), found(false, None)] {
            assert_eq!(verdict(&history(allowed)).violations, [""; 0], "{kind:?}");
        }
        assert_violation(&history(found(true, commit(wrong))), &format!("at commit {wrong}"));
        assert_violation(&history(found(true, None)), "nothing of chaos/a");
        let last = read(JUDGE, kind, 920, found(false, None));
        assert_violation(&[work(), end(), last], "at the end node-1 answers");
    }
}

#[test]
fn a_push_after_the_first_indexing_must_be_reported() {
    let first = vec![call(Call::Show, 12, shown(1))];
    assert_violation(&[work(), first.clone(), end()], "no alert has commits [2] of chaos/a");
    let right = [work(), first.clone(), vec![alert("chaosmark chaos/a 2")], end()];
    assert_eq!(verdict(&right).violations, [""; 0]);
    let wrong = vec![alert("chaosmark chaos/a 1")];
    assert_violation(&[work(), first, wrong, end()], "has other lines");
}

fn view(node: &str, at: u64, version: u64, shards: &[(u64, &str)]) -> Entry {
    let owner = |(epoch, owner): &(u64, &str)| (*epoch, Some((*owner).to_owned()));
    Entry::View(View {
        node: node.to_owned(),
        start: 1,
        span: span(at, at + 1),
        version,
        term: version,
        leader: Some("node-1".to_owned()),
        shards: shards.iter().map(owner).collect(),
    })
}

#[test]
fn the_map_has_one_history() {
    let good = vec![
        view("node-1", 1, 1, &[(1, "node-1"), (1, "node-2")]),
        view("node-2", 2, 2, &[(2, "node-3"), (1, "node-2")]),
        view("node-1", 3, 2, &[(2, "node-3"), (1, "node-2")]),
    ];
    assert_eq!(verdict(std::slice::from_ref(&good)).violations, [""; 0]);
    assert_eq!(verdict(std::slice::from_ref(&good)).epochs, 1);
    let two_owners = vec![view("node-3", 4, 3, &[(2, "node-1"), (1, "node-2")])];
    assert_violation(&[good.clone(), two_owners], "shard 0 has (2, Some(\"node-3\")) in map 2");
    let back = vec![view("node-3", 4, 3, &[(1, "node-1"), (1, "node-2")])];
    assert_violation(&[good.clone(), back], "shard 0 has (2");
    let other = vec![view("node-3", 4, 2, &[(2, "node-2"), (1, "node-2")])];
    assert_violation(&[good.clone(), other], "map 2 says of shard 0");
    let older = vec![view("node-1", 4, 1, &[(1, "node-1"), (1, "node-2")])];
    assert_violation(&[good.clone(), older], "node-1 follows map 1, after it followed 2");
    let led_by = |at, leader: &str| {
        let mut view = view("node-3", at, 2, &[(2, "node-3"), (1, "node-2")]);
        if let Entry::View(view) = &mut view {
            view.leader = Some(leader.to_owned());
        }
        view
    };
    let next = vec![led_by(4, "node-1"), led_by(6, "node-2")];
    assert_eq!(verdict(&[good.clone(), next.clone()]).violations, [""; 0]);
    let again = vec![led_by(8, "node-1")];
    assert_violation(&[good, next, again], "node-3 sees node-1 lead again in term 2");
}

/// Checks a history after [`work`]. It must have one violation, which contains `what`, or none if that is empty.
#[track_caller]
fn assert_with_copies(copies: usize, entries: &[Entry], what: &str) {
    let violations = judge(&[&work(), entries].concat(), Rules { staleness: 0, copies }).violations;
    assert_eq!(violations.len(), usize::from(!what.is_empty()), "{violations:#?}");
    assert!(violations.iter().all(|violation| violation.contains(what)), "{violations:#?}");
}

/// Returns an answer from time 100 to 200, with the lines of the repository after `change`.
fn long(format: Format, ending: Ending, change: fn(&mut Vec<String>)) -> Entry {
    let mut lines = steady_lines(NAME);
    change(&mut lines);
    let lines = lines.into_iter().map(|line| (NAME.to_owned(), line)).collect();
    Entry::LongAnswer(LongAnswer { format, span: span(100, 200), nodes: Vec::new(), lines, ending })
}

fn fault(kind: &str, span: Span) -> Entry {
    let fault = kind.to_owned();
    let detail = String::new();
    Entry::Fault(FaultRecord {
        number: 1,
        fault,
        detail,
        is_missed: false,
        span,
        outages: Vec::new(),
    })
}

#[test]
fn a_long_answer_has_each_line_once_or_says_that_it_is_short() {
    for format in [Format::Pipe, Format::Pages] {
        let complete = |change| long(format, Ending::Complete, change);
        let incomplete = |change| long(format, Ending::Incomplete("gap".to_owned()), change);
        assert_with_copies(1, &[complete(|_| ())], "");
        assert_with_copies(1, &[complete(|lines| lines.truncate(9))], "only 9 of 10 lines");
        assert_with_copies(1, &[incomplete(|lines| lines.truncate(9))], "");
        assert_with_copies(1, &[incomplete(|lines| lines.push(lines[3].clone()))], "twice");
        assert_with_copies(1, &[incomplete(|lines| lines[3].push('x'))], "never had");
        let removal = |at| call(Call::Remove, at, Answer::Accepted);
        assert_with_copies(1, &[removal(150), complete(|lines| lines.truncate(9))], "");
        assert_with_copies(1, &[removal(60), complete(|_| ())], "had been removed");
    }
}

#[test]
fn with_two_copies_a_long_answer_survives_one_node() {
    for format in [Format::Pipe, Format::Pages] {
        for ending in [Ending::Incomplete("gap".to_owned()), Ending::Failed("503".to_owned())] {
            let short = || long(format, ending.clone(), |lines| lines.truncate(9));
            let one = fault("kill-one", span(90, 120));
            let two = fault("kill-two", span(190, 220));
            assert_with_copies(2, &[short(), one.clone()], "every shard had a copy");
            assert_with_copies(1, &[short(), one.clone()], "");
            assert_with_copies(2, &[short(), one, two], "");
            assert_with_copies(
                2,
                &[short(), fault("split", span(60, 90))],
                "every shard had a copy",
            );
        }
        assert_with_copies(1, &[long(format, Ending::Expired, Vec::clear)], "expired");
    }
}

/// Returns a disk that has a commit of the repository in shard 3, and its mirror.
fn disk(node: &str, held: &[u32], number: u32) -> Disk {
    let indexed = Indexed { shard: 3, id: "uuid".to_owned(), commit: Some(format!("id{number}")) };
    let entries = [("index/0003", 9000), ("index/shards", 19), ("repositories/uuid", 9000)];
    let entries = entries.map(|(path, bytes)| (path.to_owned(), bytes)).into();
    Disk { node: node.to_owned(), held: held.to_vec(), indexed: vec![indexed], entries }
}

#[test]
fn green_needs_every_copy_on_a_holders_disk() {
    let green = |at, disks: &[Disk]| [Entry::Green(Disks { at, disks: disks.to_vec() })];
    let late = 100 + MAX_LAG;
    let owner = || disk("node-1", &[3], 2);
    assert_with_copies(2, &green(late, &[owner(), disk("node-2", &[3], 2)]), "");
    let empty = Disk { indexed: Vec::new(), ..disk("node-2", &[3], 2) };
    assert_with_copies(
        1,
        &green(late, std::slice::from_ref(&empty)),
        "no holder's disk has chaos/a",
    );
    for other in [empty, disk("node-2", &[3], 1), disk("node-2", &[], 2)] {
        assert_with_copies(2, &green(late, &[owner(), other]), "fewer than 2 disks have commit 2");
    }
    assert_with_copies(2, &green(100, &[owner(), disk("node-2", &[3], 1)]), "");
}

#[test]
fn a_further_part_may_be_behind_until_the_repository_is_ready() {
    let violations = |state: &str, first: u32| {
        let mut part = disk("node-2", &[4], 1);
        part.indexed[0].shard = 4;
        let disks = vec![disk("node-1", &[3], first), part];
        let shown = Answer::Shown { state: state.to_owned(), commit: Some("id2".to_owned()) };
        let mut work = work();
        work.pop();
        work.push(call(Call::Show, 40, shown));
        work.push(Entry::Green(Disks { at: 100 + MAX_LAG, disks }));
        judge(&work, Rules { staleness: 0, copies: 1 }).violations
    };
    assert_eq!(violations("indexing", 2), Vec::<String>::new());
    let [behind] = &violations("ready", 2)[..] else { panic!("the part needs the commit") };
    assert!(behind.contains("commit 2 of chaos/a in shard 4"), "{behind}");
    assert!(violations("indexing", 1)[0].contains("commit 2 of chaos/a in shard 3"));
}

#[test]
fn at_the_end_a_disk_has_only_what_its_node_holds() {
    let last = |disk| [Entry::FinalDisks(Disks { at: 900, disks: vec![disk] })];
    assert_with_copies(1, &last(disk("node-1", &[3], 2)), "");
    assert_with_copies(1, &last(disk("node-1", &[4], 2)), "node-1 has 18019 bytes beside");
    for path in ["index/0003.restoring", "repositories/removed", "repositories/tmp-uuid"] {
        let mut disk = disk("node-1", &[3], 2);
        disk.entries.push((path.to_owned(), 5000));
        assert_with_copies(1, &last(disk), path);
    }
}

/// Returns a failover at time 200, from which the cluster has recovered at 300.
fn failover(lost_since: u64, events: &[&str]) -> Vec<Entry> {
    let events = events.iter().map(|id| (*id).to_owned()).collect();
    vec![Entry::Failover(Failover { lost: span(lost_since, 200), recovered: 300, events })]
}

#[test]
fn a_failover_undoes_only_the_changes_that_it_lost() {
    let removed = [work(), vec![call(Call::Remove, 100, Answer::Accepted)]].concat();
    // Whether the repository is found before the failover, during the recovery, and after it; `None` allows both.
    for (history, lost_since, expected) in [
        (work(), 8, [Some(true), None, Some(false)]),
        (work(), 25, [Some(true); 3]),
        (removed.clone(), 90, [Some(false), None, Some(true)]),
        (removed, 110, [Some(false); 3]),
    ] {
        for (at, expected) in [150, 250, 350].into_iter().zip(expected) {
            for seen in [None, commit(2)] {
                let is_right = expected.is_none_or(|is_found| is_found == seen.is_some());
                let searched = vec![search("searcher", at, found(true, seen))];
                let verdict = verdict(&[history.clone(), failover(lost_since, &[]), searched]);
                assert_eq!(verdict.violations.is_empty(), is_right, "{lost_since}, at {at}");
            }
        }
    }
}

#[test]
fn only_a_lost_event_of_an_alert_may_be_replaced() {
    let event = |id: &str| {
        let Entry::Alert(message) = alert("") else { unreachable!() };
        Entry::Alert(Message { id: id.to_owned(), lines: Vec::new(), is_partial: true, ..message })
    };
    let is_right = |lost: &[&str]| {
        verdict(&[work(), vec![event("a"), event("b")], failover(25, lost)]).violations.is_empty()
    };
    assert!(is_right(&["a"]) && !is_right(&[]));
}

const SECOND: u64 = 1_000_000;

fn issued(sign_in: SignIn, at: u64) -> Entry {
    Entry::Issued(Issued { credential: 1, sign_in, at })
}

fn revoked(at: u64, is_acknowledged: bool) -> Entry {
    Entry::Revocation(Revocation { credential: 1, span: span(at - 5, at), is_acknowledged })
}

fn used(begun: u64, admission: Admission) -> Entry {
    let node = "node-1".to_owned();
    let span = span(begun, begun + 5);
    Entry::CredentialUse(CredentialUse { credential: 1, node, span, admission })
}

fn unavailable(begun: u64) -> Entry {
    used(begun, Admission::Failed("503 sign-in-unavailable".to_owned()))
}

/// Returns a fault that is prepared from second 80, and hits these nodes from second 100 to second 800.
fn outage(kind: &str, nodes: &[&str]) -> Entry {
    let ended = 800 * SECOND;
    let nodes = nodes.iter().map(|node| (*node).to_owned()).collect();
    let outage = Outage { nodes, span: span(100 * SECOND, ended), answering: ended, green: ended };
    let Entry::Fault(record) = fault(kind, span(80 * SECOND, ended)) else { unreachable!() };
    Entry::Fault(FaultRecord { outages: vec![outage], ..record })
}

#[test]
fn a_valid_credential_is_never_refused() {
    let refused = || used(200 * SECOND, Admission::Refused);
    for sign_in in SignIn::ALL {
        let new = || issued(sign_in, 99 * SECOND);
        assert_with_copies(1, &[new(), used(200 * SECOND, Admission::Accepted)], "");
        assert_with_copies(1, &[new(), refused()], "although it is valid");
        for kind in ["stop-database", "no-database", "pause"] {
            let history = [new(), refused(), outage(kind, &["node-1"])];
            assert_with_copies(1, &history, "although it is valid");
        }
        let later = revoked(300 * SECOND, true);
        assert_with_copies(1, &[new(), refused(), later], "although it is valid");
        for is_acknowledged in [true, false] {
            assert_with_copies(1, &[new(), revoked(150 * SECOND, is_acknowledged), refused()], "");
        }
    }
}

#[test]
fn a_session_may_expire_only_on_the_node_with_the_wrong_clock() {
    for (sign_in, node, what) in [
        (SignIn::Session, "node-1", ""),
        (SignIn::Session, "node-2", "although it is valid"),
        (SignIn::Token, "node-1", "although it is valid"),
    ] {
        let refused = used(200 * SECOND, Admission::Refused);
        assert_with_copies(1, &[issued(sign_in, 1), refused, outage("wrong-clock", &[node])], what);
    }
}

#[test]
fn a_revoked_credential_is_not_accepted_after_a_second() {
    let history = |is_acknowledged, after: u64| {
        let accepted = used(SECOND + after, Admission::Accepted);
        [issued(SignIn::Token, 1), revoked(SECOND, is_acknowledged), accepted]
    };
    assert_with_copies(1, &history(true, REVOCATION_DELAY), "");
    assert_with_copies(1, &history(true, REVOCATION_DELAY + 1), "although it was revoked");
    assert_with_copies(1, &history(false, REVOCATION_DELAY + 1), "");
}

#[test]
fn only_a_race_with_an_outage_or_a_pause_may_hide_a_revocation() {
    let wrong = "although it was revoked";
    for (kind, node, revoked_at, used_at, what) in [
        ("stop-database-long", "", 91, 750, ""),
        ("stop-database-long", "", 90, 750, wrong),
        ("stop-database-long", "", 91, 801, wrong),
        ("failover", "", 75, 85, ""),
        ("pause", "node-1", 150, 200, ""),
        ("pause", "node-2", 150, 200, wrong),
        ("no-database", "node-1", 150, 200, wrong),
        ("no-peers", "node-1", 150, 200, wrong),
    ] {
        let history = [
            issued(SignIn::Session, 1),
            revoked(revoked_at * SECOND, true),
            used(used_at * SECOND, Admission::Accepted),
            outage(kind, &[node]),
        ];
        assert_with_copies(1, &history, what);
    }
}

#[test]
fn an_outage_of_the_database_alone_keeps_nobody_from_searching() {
    let wrong = "503 sign-in-unavailable, although only the database was down";
    let last = 100 * SECOND - COPY_DELAY;
    let history = |kind: &str, at| {
        vec![issued(SignIn::Token, at), unavailable(750 * SECOND), outage(kind, &[])]
    };
    for kind in ["restart-database", "crash-database", "stop-database", "stop-database-long"] {
        assert_with_copies(1, &history(kind, last), wrong);
        assert_with_copies(1, &history(kind, last + 1), "");
    }
    assert_with_copies(1, &history("cut-from-servers", 1), "");
    let after = |earlier: Entry, at| [vec![earlier], history("stop-database", at)].concat();
    assert_with_copies(1, &after(revoked(SECOND, true), 1), "");
    // The nodes have had no time to catch up since another fault.
    let cut = || fault("no-database", span(50 * SECOND, 95 * SECOND));
    assert_with_copies(1, &after(cut(), 60 * SECOND), "");
    assert_with_copies(1, &after(cut(), 40 * SECOND), wrong);
}

#[test]
fn at_the_end_no_work_is_pending() {
    let pending = |work| [Entry::Pending(Pending { node: "node-1".to_owned(), at: 900, work })];
    assert_with_copies(1, &pending(Vec::new()), "");
    let history = vec!["history has 1 pending".to_owned()];
    assert_with_copies(1, &pending(history), "node-1 lists pending work: history has 1 pending");
}
