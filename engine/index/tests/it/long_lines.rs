//! Tests that long lines and random data are searched exactly, and read only near their matches.

use aeterna_index::search::SearchRequest;
use aeterna_index::{
    CommitKey, CommitNode, CommitUpdate, FileDiff, FileStatus, NewCommit, ShardSet,
};
use aeterna_testkit::Random;

use crate::check::check;
use crate::support::{
    all, id_of, indexed, info, open, paths, repository_id, request, search, settle, stored_shard,
};
use crate::world::World;

const UNIT: usize = 16 << 10;
const BASE64: &[u8] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

fn base64(random: &mut Random, length: usize) -> String {
    (0..length).map(|_| char::from(random.pick(BASE64))).collect()
}

/// Returns one line, whose units have all trigrams of `quince_marmalade` but not that name.
fn bundle(units: usize) -> String {
    "qui(uin,inc).nce=ce_;e_m(_ma,mar).arm=rma;mal(ala,lad).ade=ab12;".repeat(units * UNIT / 64)
}

/// Returns the paths of all results, and the number of units that were decompressed.
fn read(set: &ShardSet, query: &str) -> (Vec<String>, usize) {
    let request = SearchRequest { explain: true, ..request(&format!("{query} count:all")) };
    let found = search(set, &request).unwrap();
    assert!(found.complete, "{query}");
    (paths(&found), (found.explain.unwrap().bytes_read as usize).div_ceil(UNIT))
}

/// Returns files of 60 units, each with `mark` across its 50th multiple of a unit.
fn assets(mark: &str) -> [(&'static str, String); 3] {
    let mut random = Random::new(1);
    let wrapped = (0..60 * UNIT / 77).map(|_| base64(&mut random, 76) + "\n").collect();
    let all = [("a.js", bundle(60)), ("b.svg", base64(&mut random, 60 * UNIT)), ("c.pem", wrapped)];
    all.map(|(path, mut text)| {
        text.insert_str(50 * UNIT - mark.len() / 2, mark);
        (path, text)
    })
}

fn indexed_assets(mark: &str) -> (tempfile::TempDir, ShardSet) {
    indexed(&assets(mark).each_ref().map(|(path, text)| (*path, text.as_bytes())))
}

#[test]
fn a_search_reads_no_asset_that_lacks_its_name() {
    let (_folder, set) = indexed_assets("");
    let shard = set.shard_of(repository_id(1)).unwrap();
    for regex in [
        "quince_marmalade",
        "(?i)readConfiguration",
        r"\w+_marmalade",
        "qui.*_marmalade",
        r"ab12\s+quince_",
    ] {
        assert_eq!(read(&set, &format!("/{regex}/")), (vec![], 0), "{regex}");
        let for_grep = shard.possible_files(repository_id(1), "main", &[regex.to_owned()]);
        assert!(for_grep.unwrap().unwrap().paths.is_empty(), "{regex}");
    }
}

#[test]
fn a_match_in_an_asset_reads_only_the_units_around_it() {
    let (_folder, set) = indexed_assets(" quince_marmalade  jar ");
    for query in
        ["quince_marmalade", r"/\b\w+_marmalade\b/", r"/_marmalade\s+jar/", "/quince_.{1,20}jar/"]
    {
        let (paths, units) = read(&set, query);
        assert_eq!(paths, ["a.js", "b.svg", "c.pem"], "{query}");
        assert!(units <= 16, "{query} reads {units} of 180 units");
    }
}

#[test]
fn the_history_reads_no_change_of_an_asset_that_lacks_the_name() {
    let (_folder, set) = indexed(&[("a.txt", b"text")]);
    let added = |(path, text): (&str, String)| {
        let text = &text[47 * UNIT..53 * UNIT];
        let hunks = [(0..0, 0..text.lines().count() as u32)];
        FileDiff::new(b"", path.as_bytes(), FileStatus::Added, "", text, &hunks)
    };
    let commit = NewCommit {
        id: id_of(b"assets"),
        author: String::new(),
        authored: 1,
        committer: String::new(),
        committed: 1,
        message: String::new(),
        files: assets("plum_compote").map(added).into(),
    };
    let update = CommitUpdate {
        repository: info(1, "a/b"),
        tips: [("main".to_owned(), ("c0ffee".to_owned(), Some(0)))].into(),
        graph: vec![CommitNode { key: CommitKey::new(commit.id.as_bytes(), 1), parents: vec![] }],
        keep: false,
        commits: vec![commit],
        limit: 100,
        cut: None,
    };
    set.shard_of(repository_id(1)).unwrap().apply_commits(&update).unwrap();
    assert_eq!(read(&set, "type:diff quince_marmalade"), (vec![], 0));
    assert_eq!(read(&set, "type:diff plum_compote").0, ["a.js", "b.svg", "c.pem"]);
}

/// Indexing moves the first units and lists of such a file to the disk.
#[test]
fn every_part_of_a_large_random_file_is_found() {
    let text = base64(&mut Random::new(2), 48 << 20);
    let (_folder, set) = indexed(&[("a.txt", b"small"), ("data.txt", text.as_bytes())]);
    for start in (UNIT - 20..text.len() - 40).step_by(211 * UNIT) {
        let query = format!("\"{}\"", &text[start..start + 40]);
        let place = all(&set, &query).results[0].chunks[0].ranges[0].start;
        assert_eq!((place.offset, place.column), (start as u64, start as u32 + 1));
        assert!(read(&set, &query).1 <= 6);
    }
}

/// `data/before_overlap` is a shard of 0.4.0. Its two files have `plum_compote_jar_lid` across a cut, after an `é`.
#[test]
fn a_segment_of_an_earlier_version_answers_the_same_and_is_rewritten_once() {
    let (_folder, set) = stored_shard("before_overlap", 0, 1);
    let check = || {
        for query in ["plum_compote_jar_lid", "/plum_.*_lid/", r"/plum_\s*compote_jar_lid/"] {
            let results = all(&set, query).results;
            let starts = results.iter().map(|result| result.chunks[0].ranges[0].start);
            let starts = Vec::from_iter(starts.map(|start| (start.offset, start.column)));
            assert_eq!(starts, [(32_751, 32_751); 2], "{query}");
        }
    };
    check();
    let lacking = ["quince_marmalade path:a.txt", "readConfiguration"];
    assert_eq!(lacking.map(|query| read(&set, query).1), [3, 3]);
    assert_eq!(settle(&set).1, 1);
    check();
    assert_eq!(lacking.map(|query| read(&set, query).1), [0, 0]);
}

/// Returns long lines with distinct words near every cut, and between them filler that sets few grams.
fn lines(random: &mut Random) -> String {
    let mut text = String::new();
    for _ in 0..random.between(1, 2) {
        let start = text.len();
        for cut in 1..=random.pick(&[1, 2, 5, 9]) {
            let filler = random.pick(&["-", "-", "x", " ", "ñ;"]);
            let gap = (start + cut * UNIT - 600).saturating_sub(text.len());
            text += &filler.repeat(gap / filler.len());
            while text.len() < start + cut * UNIT + 600 {
                text += &base64(random, 5);
                text += random.pick(&["", "", "", "_", " ", "(", "ß", "\u{212a}", "😀", "語"]);
            }
            text += random.pick(&["", "", " needle "]);
        }
        text += random.pick(&["\n", "\r\n", "\nneedle\n", "\n\n"]);
    }
    text + random.pick(&["", "needle"])
}

/// Returns a query that is made from the text around a cut, and mostly matches there.
fn query(random: &mut Random, text: &str) -> String {
    let long = Vec::from_iter(text.lines().filter(|line| line.len() > UNIT));
    let line = random.pick(&long);
    let cut = UNIT * (1 + random.index(line.len() / UNIT));
    let mut distance = || random.pick(&[0, 1, 3, 11, 40, 125, 250, 255, 500]) + random.index(3);
    let start = cut - distance();
    let end = cut + distance();
    let part = |from: usize, to: usize| {
        &line[line.floor_char_boundary(from)..line.floor_char_boundary(to)]
    };
    let whole = part(start.min(end - 8), end);
    let far = (end + UNIT * random.index(3)).min(line.len() - 10);
    let [first, second, third] =
        [start - 10, end, far].map(|at| regex::escape(part(at, at + 10)).replace('/', r"\/"));
    let edge = random.pick(&["^", "$", r"\b", r"\B", r"\A", r"\z", r"\w*", r"[^-]*", ".*", r"\s*"]);
    let regex = match random.index(11) {
        0..3 => return format!("\"{whole}\" case:{}", random.pick(&["yes", "no"])),
        3 => format!("{first}.{{0,{}}}{second}", (end - start).min(300)),
        4 => {
            format!(
                "{first}{}{third}",
                random.pick(&[".*", ".*?", "[^-]*", r"[^;\x0a]*", "(?s:.*)"])
            )
        }
        5 => format!("{first}{edge}"),
        6 => format!("{edge}{second}"),
        7 => format!("{first}|{third}|needle"),
        8 => format!("(?:{first}.*?{second}|needle)+"),
        9 => format!("{edge}needle"),
        _ => format!(r"{first}[^\n]*\s+needle"),
    };
    format!("/{regex}/ case:{}", random.pick(&["yes", "no"]))
}

#[test]
fn finds_what_a_scan_finds_across_cuts() {
    for seed in 0..4 {
        let mut random = Random::new(seed);
        let texts = Vec::from_iter((0..4).map(|_| lines(&mut random)));
        let world = World::of_contents(texts.iter().map(String::as_str).chain(["needle"]));
        let folder = tempfile::tempdir().unwrap();
        let set = open(folder.path());
        world.index(&set);
        let docs = world.documents();
        let mut found = 0;
        for text in texts.iter().cycle().take(60) {
            let query = query(&mut random, text);
            found += check(&set, &docs, &query, 20).expect(&query).min(1);
        }
        assert!(found > 30, "only {found} queries match");
    }
}
