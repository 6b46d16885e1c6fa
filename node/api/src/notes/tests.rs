use serde_json::json;

use super::*;

fn gap(reason: &str, message: &str, items: &[&str]) -> Skipped {
    serde_json::from_value(json!({"reason": reason, "message": message, "items": items})).unwrap()
}

fn alert(code: &str, message: &str, rewrite: &str) -> SearchNotice {
    SearchNotice { rewrite: Some(rewrite.to_owned()), ..SearchNotice::new(code, message) }
}

fn subjects(note: &Note) -> Vec<Subject> {
    note.phrases.iter().filter_map(|phrase| phrase.subject.clone()).collect()
}

fn file(path: &str) -> engine::GapSubject {
    engine::GapSubject::file("a/b", path)
}

fn large_files(count: u64, paths: &[&str]) -> Skipped {
    let mut gap = GapCause::FilesOmitted.gap();
    gap.items.push(GapItem::Omitted { count, reason: OmitReason::TooLarge });
    gap.files.extend(paths.iter().copied().map(file));
    Skipped::from_gap(gap)
}

#[test]
fn counted_files_are_named_if_the_answer_names_them() {
    let mut of_two_searches = large_files(2, &["c"]);
    of_two_searches.add_items(&large_files(1, &["c"]));
    for (gap, expected) in [
        (large_files(1, &["c (1).txt"]), "a/b:c (1).txt is not searched, because it is too large"),
        (
            large_files(5, &["c", "d", "e"]),
            "a/b:c, a/b:d and 3 more files are not searched, because they are too large",
        ),
        (of_two_searches, "a/b:c and 1 more file are not searched, because they are too large"),
        (
            large_files(2, &[]),
            "2 files are not searched, because they are too large; `repo not-indexed` lists them",
        ),
    ] {
        assert_eq!(gap.sentence(), expected);
    }
}

#[test]
fn repositories_are_the_subject_of_their_sentence() {
    let note = |gap: engine::Gap| Note::of_gap(&Skipped::from_gap(gap), 2);
    let failed = note(GapCause::Failed.gap().with_names(["a/b"]));
    assert_eq!(failed.to_string(), "a/b could not be indexed; `aeterna repo show a/b` says why");
    let remark = Some("searched back to 2020-01-01".to_owned());
    let first = engine::GapSubject { remark, ..engine::GapSubject::repository("a/b") };
    let unread =
        note(GapCause::HistoryUnread.gap().with_subjects([first]).with_names(["a/c", "a/d"]));
    assert_eq!(
        unread.to_string(),
        "the history of a/b (searched back to 2020-01-01), a/c and 1 more is still being read; \
         `aeterna repo status` shows the progress"
    );
    assert_eq!(subjects(&unread), ["a/b", "a/c"].map(|name| Subject::Repository(name.to_owned())));
    let pin = note(GapCause::SubmodulePinMissing.gap().with_subjects([file("lib")])).to_string();
    assert!(pin.contains("a branch or tag") && pin.ends_with("--submodules a/b`"), "{pin}");
}

#[test]
fn a_note_follows_the_cause_whatever_the_message() {
    let mut skipped = Skipped::from_gap(GapCause::Failed.gap().with_names(["a/b"]));
    let sentence = skipped.sentence();
    skipped.message = "other {} words".to_owned();
    skipped.items.clear();
    assert_eq!(skipped.sentence(), sentence);
    skipped.cause = Some("later".to_owned());
    assert_eq!(skipped.sentence(), "other {} words: a/b");
}

#[test]
fn a_gap_of_the_previous_release_is_printed_as_it_comes() {
    let old = gap("fileNotIndexed", "left out", &["2: too large", "a/b:c", "and 4 more"]);
    assert_eq!(old.sentence(), "left out: 2: too large, a/b:c, and 4 more");
}

#[test]
fn omitted_changes_share_one_note_with_the_offer() {
    let changes = |kind: OmittedKind, path: &str, unlisted: u64| {
        let change = engine::GapSubject { commit: Some("12".to_owned()), ..file(path) };
        Skipped::from_gap(engine::Gap { unlisted, ..kind.cause().gap().with_subjects([change]) })
    };
    let gaps =
        [changes(OmittedKind::Vendored, "v.go", 4), changes(OmittedKind::Generated, "g.go", 0)];
    let notes = Note::all(&[alert(CHANGES_OMITTED, "6 changes", "x -is:vendored")], &gaps, 10);
    let [note] = notes.as_slice() else { panic!("{notes:?}") };
    assert!(note.to_string().starts_with("a/b@12:v.go and 5 more changes are not searched"));
    assert!(note.is_gap && note.rewrite.as_deref() == Some("x -is:vendored"));
}

#[test]
fn a_gap_and_an_alert_come_first() {
    let gaps = ["a", "b", "c"].map(|message| gap("matchLimit", message, &[]));
    let mut notes = Note::all(&[alert("x", "d", ""), alert("x", "e", "")], &gaps, 10);
    Note::put_first(&mut notes);
    assert_eq!(String::from_iter(notes.iter().map(Note::to_string)), "adbce");
}

#[test]
fn quotes_are_not_offered_for_text() {
    let offers = |code: AlertCode, rewrite: &str| {
        let subject = Some(Box::new(GapSubject::named("Key:")));
        let alert = SearchNotice { subject, ..alert(code.as_str(), "it is text", rewrite) };
        Note::of_alert(&alert).rewrite.is_some()
    };
    assert!(!offers(AlertCode::LiteralQuery, "\"name(\""));
    assert!(offers(AlertCode::LiteralQuery, "\"name(\" lang:go"));
    assert!(!offers(AlertCode::LooksLikeQualifier, "\"Other:\" \"Key:\" value"));
    assert!(offers(AlertCode::LooksLikeQualifier, "type:diff Key:x"));
}
