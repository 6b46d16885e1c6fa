//! Writes results into an answer, starting at a cursor, until the answer is full.

use std::collections::HashSet;

use aeterna_node_api::pasted::PastedKind;
use aeterna_node_api::reading::phrase_of_words;
use aeterna_node_api::report::total;
use aeterna_node_api::search::{ResultType, SearchResult};
use aeterna_node_api::worth::LineWorths;
use aeterna_query::Query;

use super::answer::{Answer, Group, Row};
use super::api::{Api, Failure};
use super::blame::body;
use super::brevity::{Brevity, FEW_LINES, is_primary};
use super::cursor::{Cursor, Digest, outdated};
use super::definitions::{self, Names};
use super::origins::{self, Described};
use super::query::{excludes_tests, known_prefix};
use super::question::choose;
use super::references::Uses;
use super::results::{Content, Results, Section};
use super::rows::{self, Context, one_line};
use super::shorten::{
    add_neighbours, best_first, best_line, best_passage_first, best_words_first, most_words,
    shorten, with_most_words,
};
use super::source::{Part, Sources, text_of};

/// With more results than this, each file shows at most [`FEW_MATCHES`] lines.
const FEW_FILES: usize = 3;
/// Maximum number of matching lines shown per file if there are many results.
const FEW_MATCHES: usize = 10;
/// Replaces [`FEW_MATCHES`] if there are at most [`FEW_FILES`] results, and when uses are listed.
const MANY_MATCHES: usize = 30;
/// Maximum number of matching lines shown per generated file.
const GENERATED_MATCHES: usize = 2;
/// Number of top results of `search` whose lines are labelled with their enclosing function.
const FILES_WITH_SCOPES: usize = 3;
/// Number of top results for several words whose best line gets the lines around it.
const FILES_WITH_NEIGHBOURS: usize = 3;
/// With more results than this, no functions are labelled, since the agent is probably choosing among files.
const MAX_FILES_FOR_SCOPES: usize = 10;

#[derive(Debug)]
pub(crate) enum View {
    /// Matching lines. `with_owners` also collects the enclosing definitions in [`Listing::owners`].
    Matches {
        context: Context,
        with_owners: bool,
    },
    /// The whole definition around each matching line.
    Enclosing(Context),
    /// Lines that use a name. If they are appended to other results, no cursor can continue them, so no file is
    /// shortened.
    Uses {
        uses: Uses,
        is_appended: bool,
    },
    /// The first line of each selected definition.
    Signatures(Names),
    /// The whole body of each selected definition.
    Definitions(Names),
    Paths,
}

/// The settings for the rows of one result.
#[derive(Clone, Copy)]
struct RowOptions {
    section: Section,
    context: u64,
    has_words: bool,
}

impl View {
    /// Returns the rows of a result; `None` if it has no rows to show.
    async fn group(
        &self,
        api: &impl Api,
        result: &SearchResult,
        options: RowOptions,
        sources: &mut Sources,
        answer: &mut Answer,
    ) -> Option<Group<Vec<Row>>> {
        let RowOptions { section, context, has_words } = options;
        if let (Some(change), Some(_)) = (&result.change, &result.pull_request) {
            return Some(rows::changed_file(result, change, context.into()));
        }
        match self {
            Self::Paths => Some(rows::path(result)),
            // A passage is shown whole, including lines that have no word of the question.
            _ if section == Section::Related => Some(rows::passage(result)),
            Self::Matches { context, .. } | Self::Enclosing(context)
                if !result.dependencies.is_empty() =>
            {
                Some(rows::dependencies(result, *context))
            }
            Self::Matches { context, .. } => Some(rows::matches(result, *context)),
            Self::Enclosing(context) => {
                let matches = rows::matches(result, *context);
                let Some(source) = sources.read(api, result, answer).await else {
                    return Some(matches);
                };
                let mut lines = Vec::from_iter(matches.rows.iter().filter_map(|row| row.line));
                let all = lines.len();
                if has_words {
                    lines = with_most_words(result, lines, |line| source.owner(line));
                }
                let others = all - lines.len();
                let mut rows = definitions::enclosing(&source, &result.path, lines.into_iter());
                rows.extend(
                    (others > 0)
                        .then(|| Row::plain(format!("+{others} lines with fewer of the words"))),
                );
                rows.extend(matches.rows.into_iter().filter(|row| row.line.is_none()));
                Some(Group { title: matches.title, rows })
            }
            Self::Uses { uses, .. } => uses.group(result, context),
            Self::Signatures(names) => names.signatures(result, context),
            Self::Definitions(names) => {
                let signatures = names.signatures(result, context)?;
                if names.is_copy(result) {
                    let line = names.symbols(result).next()?.range.start.line;
                    let title = format!("{}:{line} (copy)", signatures.title);
                    return Some(Group { title, rows: Vec::new() });
                }
                let Some(source) = sources.read(api, result, answer).await else {
                    return Some(signatures);
                };
                let rows =
                    definitions::bodies(&source, &result.path, names.symbols(result), context);
                Some(Group { rows, ..signatures })
            }
        }
    }

    /// Returns the number of matching lines that are shown of a file. `files` is the number of results, if known.
    fn cap(&self, section: Section, files: Option<usize>) -> Option<usize> {
        match (self, section, files) {
            (Self::Definitions(_) | Self::Enclosing(_) | Self::Paths, ..)
            | (Self::Uses { is_appended: true, .. }, ..)
            | (_, Section::Related | Section::Pasted(_), _)
            | (_, _, Some(1)) => None,
            (_, Section::Generated, _) => Some(GENERATED_MATCHES),
            (Self::Uses { .. }, ..) | (_, _, Some(..=FEW_FILES)) => Some(MANY_MATCHES),
            _ => Some(FEW_MATCHES),
        }
    }

    fn brevity(&self, results: &Results) -> Brevity {
        match self {
            Self::Matches { with_owners: false, .. } | Self::Enclosing(_) => Brevity::of(results),
            _ => Brevity::Full,
        }
    }

    fn names_scopes(&self, section: Section, position: usize, files: Option<usize>) -> bool {
        match self {
            _ if section == Section::Generated => false,
            Self::Matches { .. } if matches!(section, Section::Pasted(_)) => true,
            Self::Matches { with_owners: false, .. } => {
                position < FILES_WITH_SCOPES
                    && files.is_some_and(|files| files <= MAX_FILES_FOR_SCOPES)
            }
            Self::Uses { .. } | Self::Matches { with_owners: true, .. } => true,
            Self::Signatures(_) | Self::Definitions(_) | Self::Enclosing(_) | Self::Paths => false,
        }
    }
}

/// An answer with the results that fit into it.
#[derive(Debug)]
pub(crate) struct Listing {
    pub answer: Answer,
    /// The query that was run, which may be a corrected one.
    pub query: Query,
    /// How much was shown, and the cursor for the rest, if the answer is full.
    pub rest: Option<(String, Cursor)>,
    /// The definitions that the matching lines belong to, if [`View::Matches`] asks for them.
    pub owners: Vec<String>,
}

impl Listing {
    pub(crate) fn text(self) -> String {
        match self.rest {
            Some((shown, cursor)) => self.answer.cut(&shown, cursor),
            None => self.answer.whole(),
        }
    }
}

/// The place of a result among the others.
#[derive(Clone, Copy)]
struct Rank {
    section: Section,
    position: usize,
    /// Whether it is a passage for a question, other than the best.
    is_further_passage: bool,
    /// Whether this passage sets a new maximum of question words in one line.
    has_best_line: bool,
    is_secondary: bool,
}

/// Chooses the rows of each result of one search.
struct Layout<'a> {
    view: &'a View,
    query: Query,
    context: u64,
    brevity: Brevity,
    /// Number of results, if all fit on the first page.
    files: Option<usize>,
    has_few_lines: bool,
    has_words: bool,
    has_passage: bool,
    /// The most words of a question that one line of the passages so far has.
    most_words: usize,
    has_primary: bool,
    excludes_tests: bool,
    /// The rows that replace the passages of the first results.
    chosen: Vec<Vec<Row>>,
    sources: Sources,
    owners: Vec<String>,
}

impl<'a> Layout<'a> {
    fn new(view: &'a View, results: &Results, is_brief: bool) -> Self {
        Self {
            view,
            query: results.query.clone(),
            context: match results.content {
                Content::Lines(context) | Content::Folded(context) => context,
                Content::None => 0,
            },
            brevity: if is_brief { view.brevity(results) } else { Brevity::Full },
            files: results.few,
            has_few_lines: results.lines.is_some_and(|lines| lines <= FEW_LINES),
            has_words: phrase_of_words(&results.query).is_some(),
            has_passage: false,
            most_words: 0,
            has_primary: false,
            excludes_tests: excludes_tests(&results.query),
            chosen: Vec::new(),
            sources: Sources::default(),
            owners: Vec::new(),
        }
    }

    /// With `patterntype:question`, every passage is shown as the server sent it.
    fn shortens_passages(&self) -> bool {
        !self.query.is_question() && !matches!(self.view, View::Paths)
    }

    async fn answer_question(
        &mut self,
        api: &impl Api,
        results: &mut Results,
        answer: &mut Answer,
    ) -> Result<(), Failure> {
        if self.shortens_passages()
            && let Some(files) = results.leading_passages()
        {
            let is_whole = matches!(self.view, View::Enclosing(_));
            self.chosen = choose(api, &self.query, files, is_whole, answer).await?;
            let count = files.len() as u64;
            results.total.value = count;
        }
        Ok(())
    }

    /// Returns a Rust file without the matches in its tests, if it has some. The server knows tests only by their paths.
    async fn without_tests(
        &mut self,
        api: &impl Api,
        result: &SearchResult,
        answer: &mut Answer,
    ) -> Option<SearchResult> {
        let applies = self.excludes_tests
            && result.path.ends_with(".rs")
            && result.change.is_none()
            && result.copies.is_none()
            && !result.chunks.is_empty()
            && self.files.is_some_and(|files| files <= MAX_FILES_FOR_SCOPES);
        if !applies {
            return None;
        }
        let source = self.sources.read(api, result, answer).await?;
        let mut ranges = result.chunks.iter().flat_map(|chunk| &chunk.ranges);
        ranges.find(|range| source.is_test(range.start.line))?;
        answer.note("`-is:test` hides matches in inline tests".to_owned());
        let mut kept = result.clone();
        kept.chunks.retain_mut(|chunk| {
            chunk.ranges.retain(|range| !source.is_test(range.start.line));
            chunk.symbols.retain(|symbol| !source.is_test(symbol.range.start.line));
            !chunk.ranges.is_empty()
        });
        Some(kept)
    }

    /// Call this for every result, also for those that a cursor skips.
    fn rank(&mut self, result: &SearchResult, section: Section, position: usize) -> Rank {
        let is_passage = section == Section::Related && self.shortens_passages();
        let is_further_passage = is_passage && std::mem::replace(&mut self.has_passage, true);
        let is_secondary = self.has_primary && !is_primary(&result.path);
        self.has_primary |= is_primary(&result.path);
        let words = if is_passage { most_words(result) } else { 0 };
        let has_best_line = words > self.most_words;
        self.most_words = self.most_words.max(words);
        Rank { section, position, has_best_line, is_further_passage, is_secondary }
    }

    async fn group(
        &mut self,
        api: &impl Api,
        result: &SearchResult,
        rank: Rank,
        answer: &mut Answer,
    ) -> Option<Group<Vec<Row>>> {
        if let Some(rows) = self.chosen.get_mut(rank.position) {
            return Some(Group { title: rows::title(result), rows: std::mem::take(rows) });
        }
        let kept = match rank.section {
            Section::Main => self.without_tests(api, result, answer).await,
            _ => None,
        };
        if kept.as_ref().is_some_and(|kept| kept.chunks.is_empty() && !kept.ranges_cut) {
            return None;
        }
        let shown = kept.as_ref().unwrap_or(result);
        let options =
            RowOptions { section: rank.section, context: self.context, has_words: self.has_words };
        let mut group = self.view.group(api, shown, options, &mut self.sources, answer).await?;
        let has_neighbours = (self.context, self.brevity) == (0, Brevity::Keywords)
            && self.shows_matches(rank)
            && rank.position < FILES_WITH_NEIGHBOURS
            && result.chunks.iter().any(|chunk| !chunk.cut);
        if has_neighbours && let Some(text) = text_of(api, result, answer).await {
            add_neighbours(&self.worths(shown), &mut group.rows, &text);
        }
        if rank.is_further_passage {
            let Group { title, rows } = best_line(result, group);
            let is_shown = self.chosen.is_empty() && rank.has_best_line && !rank.is_secondary;
            return Some(Group { title, rows: if is_shown { rows } else { Vec::new() } });
        }
        Some(if self.files == Some(1) { with_message(result, group) } else { group })
    }

    fn shows_matches(&self, rank: Rank) -> bool {
        rank.section == Section::Main && matches!(self.view, View::Matches { .. })
    }

    /// Returns the number of matching lines that are shown of a result with `length` rows.
    fn cap(&self, rank: Rank, length: Option<usize>) -> Option<usize> {
        if self.shows_matches(rank)
            && let Some(brief) = self.brevity.cap(rank.position == 0, rank.is_secondary)
        {
            return Some(brief);
        }
        let hides_nothing = rank.section == Section::Main
            && self.has_few_lines
            && length.is_some_and(|length| length <= MANY_MATCHES);
        if hides_nothing { None } else { self.view.cap(rank.section, self.files) }
    }

    fn worths(&self, result: &SearchResult) -> LineWorths {
        LineWorths::in_file(&result.chunks, &self.query, &result.path)
    }

    /// Moves the best rows to the front. Returns the cap that shows them.
    fn order(&self, result: &SearchResult, rows: &mut Vec<Row>, cap: usize) -> usize {
        let worths = self.worths(result);
        match (self.context, self.brevity) {
            (0, Brevity::Keywords) => return best_words_first(&worths, rows, cap),
            (0, _) => *rows = best_first(&worths, std::mem::take(rows), cap),
            (context, _) => best_passage_first(&worths, rows, cap, context),
        }
        cap
    }

    async fn name_scopes(
        &mut self,
        api: &impl Api,
        result: &SearchResult,
        rank: Rank,
        rows: &mut [Row],
        answer: &mut Answer,
    ) {
        let is_wanted = match rank.position {
            _ if rank.is_further_passage => false,
            0 if self.brevity == Brevity::Keywords && self.shows_matches(rank) => true,
            position => self.view.names_scopes(rank.section, position, self.files),
        };
        let shown: HashSet<u32> = rows.iter().filter_map(|row| row.line).collect();
        if !is_wanted || shown.is_empty() || !result.dependencies.is_empty() {
            return;
        }
        // Owners are also collected for the matches that are not shown.
        let wants_owners = matches!(self.view, View::Matches { with_owners: true, .. });
        let part = if wants_owners { Part::Whole } else { Part::Around(shown.clone()) };
        let Some(source) = self.sources.read_part(api, result, part, answer).await else { return };
        for row in rows {
            row.scope = row.line.and_then(|line| source.scope(&result.path, line, &shown));
        }
        if wants_owners && rank.section != Section::Related {
            let matches = result.chunks.iter().flat_map(|chunk| &chunk.ranges);
            let lines = matches.map(|range| range.start.line);
            let lines = lines.filter(|line| !(self.excludes_tests && source.is_test(*line)));
            let found = lines.filter_map(|line| source.owner(line));
            self.owners.extend(found.map(|index| source.definitions[index].name.clone()));
        }
    }
}

pub(crate) async fn write(
    api: &impl Api,
    mut results: Results,
    view: &View,
    mut answer: Answer,
) -> Result<Listing, Failure> {
    // The cursor does not apply to results that are appended later.
    let from = answer.from.take();
    let is_brief = from.map_or(answer.may_be_brief, |from| from.is_brief);
    let mut layout = Layout::new(view, &results, is_brief);
    layout.answer_question(api, &mut results, &mut answer).await?;
    let context = layout.context;
    let brevity = layout.brevity;
    let is_first_answer = from.is_none();
    let from = from.unwrap_or_default();
    let mut digest = Digest::default().with(&[results.query.text(), &context.to_string()]);
    let mut is_checked = from == Cursor::default();
    let mut described = Described::default();
    let mut count = 0;
    let mut files = 0;
    let mut rest = None;
    let prefix = if matches!(view, View::Paths) { None } else { known_prefix(&results.query) };
    while let Some((result, section)) = results.next(api, &mut answer).await? {
        let position = count;
        let files_before = files;
        let before = digest;
        files += 1 + result.copies.as_ref().map_or(0, |copies| copies.count.value);
        count += 1;
        let origin = origins::revision(&result);
        digest = digest_with(digest, &result, origin.as_deref());
        let rank = layout.rank(&result, section, position);
        if position < from.results {
            continue;
        }
        let so_far = format!("{files_before} of {} results so far", total(results.total));
        if is_first_answer && !is_related(section) && brevity.ends_at(answer.size()) {
            rest = Some((so_far, Cursor { results: position, digest: before.short(), ..from }));
            break;
        }
        let group = layout.group(api, &result, rank, &mut answer).await;
        let length = group.as_ref().map(|group| group.rows.len());
        let cap = layout.cap(rank, length);
        // A cursor can point to a row within a result, so the digest also covers the number of rows and their limit.
        let within = digest.with(&[&format!("{length:?} {cap:?}")]);
        let cursor = |rows, is_for_one_file| Cursor {
            results: position,
            rows,
            digest: if rows > 0 { within } else { before }.short(),
            is_for_one_file,
            is_brief: brevity != Brevity::Full && rows > 0,
        };
        let skipped = if position == from.results { from.rows } else { 0 };
        if !is_checked && cursor(skipped, from.is_for_one_file) != from {
            return Err(outdated());
        }
        is_checked = true;
        let Some(Group { title, mut rows }) = group else { continue };
        if let Some(cap) = cap {
            let cap = layout.order(&result, &mut rows, cap);
            if !from.is_for_one_file {
                shorten(&mut rows, cap, context, |rows| cursor(rows, true));
            }
        }
        layout.name_scopes(api, &result, rank, &mut rows, &mut answer).await;
        let mut title = located_title(title, prefix.as_deref(), origin.as_deref());
        title.push_str(if rank.is_further_passage { " (related)" } else { remark(section) });
        described.add(&result, &mut title);
        rows.extend(versions_of(&result, &mut answer));
        rows.extend(copies_of(&result, &mut answer));
        if let Some(rows) = answer.add(Group { title, rows }, skipped) {
            let shown =
                if from.is_for_one_file { "The file has more matches".to_owned() } else { so_far };
            rest = Some((shown, cursor(rows, from.is_for_one_file)));
            break;
        }
        if from.is_for_one_file {
            break;
        }
    }
    if is_checked {
        Ok(Listing { answer, query: results.query, rest, owners: layout.owners })
    } else {
        Err(outdated())
    }
}

/// Adds the identity of a result to the digest that a cursor is checked against.
fn digest_with(digest: Digest, result: &SearchResult, revision: Option<&str>) -> Digest {
    let commit = result.change.as_ref().map(|_| &*result.commit);
    let object = commit.or(result.object.as_deref()).unwrap_or_default();
    let digest = digest.with(&[&result.repository, &result.path, object]);
    revision.map_or(digest, |revision| digest.with(&[revision]))
}

/// Adds the revision to a title, or else drops the repository that the query names.
fn located_title(title: String, prefix: Option<&str>, revision: Option<&str>) -> String {
    // A path without its repository is looked up in the indexed branches, which may lack this file.
    if let Some(revision) = revision {
        return format!("{title} (revision {})", one_line(revision));
    }
    match prefix.and_then(|prefix| title.strip_prefix(prefix)) {
        Some(path) => path.to_owned(),
        None => title,
    }
}

fn is_related(section: Section) -> bool {
    matches!(section, Section::Pasted(_) | Section::Related)
}

fn remark(section: Section) -> &'static str {
    match section {
        Section::Pasted(PastedKind::Frames) => " (related: stack trace)",
        Section::Pasted(PastedKind::Similar) => " (related: weak fit for this message)",
        Section::Pasted(PastedKind::Report) => " (related: fits this report)",
        Section::Pasted(PastedKind::Code) => " (related: has these lines)",
        Section::Pasted(_) => " (related: prints this message)",
        Section::Definition => " (related: definition)",
        Section::Main => "",
        Section::Generated => " (generated)",
        Section::Related => " (related, not exact)",
    }
}

fn versions_of(result: &SearchResult, answer: &mut Answer) -> Option<Row> {
    let line = aeterna_node_api::copies::describe_versions(&result.other_versions)?;
    answer.note(
        "other versions may match too; `rev:BRANCH` or `copies: \"all\"` searches them".to_owned(),
    );
    Some(Row::plain(one_line(&line)))
}

fn copies_of(result: &SearchResult, answer: &mut Answer) -> Option<Row> {
    let copies = result.copies.as_ref()?;
    answer.note("copies have the same matching lines; `copies: \"all\"` shows each".to_owned());
    Some(Row::plain(copies.described(&|file| one_line(&file.name()))))
}

/// Gives a commit the start of its message, unless lines of it match.
fn with_message(result: &SearchResult, mut group: Group<Vec<Row>>) -> Group<Vec<Row>> {
    let message = result.change.as_ref().and_then(|change| change.message.as_deref());
    if result.kind == ResultType::Commit && group.rows.is_empty() {
        group.rows = body(message.unwrap_or_default());
    }
    group
}
