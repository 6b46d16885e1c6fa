use serde_json::json;

use super::*;

fn gap(reason: &str, message: &str, items: &[&str]) -> Skipped {
    serde_json::from_value(json!({"reason": reason, "message": message, "items": items})).unwrap()
}

fn alert(code: &str, message: &str, rewrite: &str) -> SearchNotice {
    let (code, message, rewrite) = (code.to_owned(), message.to_owned(), Some(rewrite.to_owned()));
    SearchNotice { code, message, rewrite, position: None }
}

fn subjects(note: &Note) -> Vec<Subject> {
    note.phrases.iter().filter_map(|phrase| phrase.subject.clone()).collect()
}

#[test]
fn counted_files_are_named_if_the_answer_names_them() {
    let large = |count: u32| format!("{count}: {}", OmitReason::TooLarge.explain());
    let (one, two, five) = (large(1), large(2), large(5));
    for (items, expected) in [
        (vec![&*one, "a/b:c (1).txt"], "a/b:c (1).txt is not searched, because it is too large"),
        (
            vec![&*five, "a/b:c", "a/b:d", "a/b:e"],
            "a/b:c, a/b:d and 3 more files are not searched, because they are too large",
        ),
        (
            vec![&*two, "a/b:c", &*one],
            "a/b:c and 1 more file are not searched, because they are too large",
        ),
        (
            vec![&*two],
            "2 files are not searched, because they are too large; `repo not-indexed` lists them",
        ),
    ] {
        assert_eq!(gap("fileNotIndexed", "left out", &items).sentence(), expected);
    }
}

#[test]
fn repositories_are_the_subject_of_their_sentence() {
    let note = |cause: GapCause, names: &[&str]| {
        Note::of_gap(&Skipped::from_gap(cause.gap().with_names(names.iter().copied())), 2)
    };
    let failed = note(GapCause::Failed, &["a/b"]);
    assert_eq!(failed.to_string(), "a/b could not be indexed; `aeterna repo show a/b` says why");
    let unread =
        note(GapCause::HistoryUnread, &["a/b (searched back to 2020-01-01)", "a/c", "a/d"]);
    assert_eq!(
        unread.to_string(),
        "the history of a/b (searched back to 2020-01-01), a/c and 1 more is still being read; \
         `aeterna repo status` shows the progress"
    );
    assert_eq!(subjects(&unread), ["a/b", "a/c"].map(|name| Subject::Repository(name.to_owned())));
    let pin = gap("repositoryNotIndexed", PIN_NOT_FETCHED, &["a/b:lib"]).sentence();
    assert!(pin.contains("a branch or tag") && pin.ends_with("--submodules a/b`"), "{pin}");
    assert_eq!(gap("later", "unknown {}", &["x", "y"]).sentence(), "unknown {}: x and y");
}

#[test]
fn omitted_changes_share_one_note_with_the_offer() {
    let of = |kind: &str, items: &[&str]| {
        gap("fileNotIndexed", &format!("large changes of {kind} files are not indexed"), items)
    };
    let gaps = [of("vendored", &["a/b@12:v.go", "and 4 more"]), of("generated", &["a/b@34:g.go"])];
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
        Note::of_alert(&alert(code.as_str(), "`Key:` is text", rewrite)).rewrite.is_some()
    };
    assert!(!offers(AlertCode::LiteralQuery, "\"name(\""));
    assert!(offers(AlertCode::LiteralQuery, "\"name(\" lang:go"));
    assert!(!offers(AlertCode::LooksLikeQualifier, "\"Other:\" \"Key:\" value"));
    assert!(offers(AlertCode::LooksLikeQualifier, "type:diff Key:x"));
}
