//! `aeterna search`: builds the query, and fetches and prints the pages of results.

mod notices;
mod other_kinds;
mod pipe;
mod quotes;
pub(crate) mod reading;
mod related;
mod releases;

use std::io::{self, BufWriter, IsTerminal, Write};
use std::path::Path;

use aeterna_index::search::{Intent, reads_as_sentence};
use aeterna_node_api::copies::FOLD_COPIES;
use aeterna_node_api::json as api_json;
use aeterna_node_api::kinds::OFFER_KINDS;
use aeterna_node_api::lines::{FILE_ORDER, LINES_TYPE};
use aeterna_node_api::names::{Name, take_definitions};
use aeterna_node_api::notes::ABOVE_RESULTS;
use aeterna_node_api::order::Order as TimeOrder;
use aeterna_node_api::pasted::{Certainty, PastedText, may_be_pasted};
use aeterna_node_api::question::{SearchMode, remove_repeated};
use aeterna_node_api::reading::{
    Phrase, SENTENCE_RANGES, TENTATIVE, files_with_words, shown_phrase,
};
use aeterna_node_api::report::{Completeness, total};
use aeterna_node_api::search::{
    Corrected, Count, MAX_LINE_BYTES, MAX_RANGES_PER_FILE, Relation, SearchAnswer,
    SearchParameters, SearchResult,
};
use aeterna_node_api::similar::OTHER_SPELLING;
use aeterna_node_api::worth::several_words;
use aeterna_node_cli_print::listing::{Listing, PAGE};
use aeterna_node_cli_print::paths::LocalPaths;
use aeterna_node_cli_print::printer;
use aeterna_node_cli_print::spool::SpooledAnswer;
use aeterna_query::Query;
use reqwest::Method;
use reqwest::header::ACCEPT;

pub(crate) use self::notices::skipped_line;
use self::notices::{print_first_notices, print_unexplained_gap};
use self::pipe::Pipe;
use super::client::{Client, ClientError};
use super::grep_args::GrepArgs;
use super::listing::listing_for;
use super::outcome::{Gaps, exit_status};
use super::query::{count, index_needs, limited, narrowed, typed_query, wants_all};
use super::saved::find_search;
use super::search_args::SearchArgs;
use super::similar::no_results;
use super::terminal::{printable, use_colors};
use super::{CommandError, Exit, local};

pub(crate) async fn run(args: &SearchArgs) -> Result<Exit, CommandError> {
    let mut query = typed_query(args.query.join(" "));
    if let Some(name) = &args.saved {
        let (client, _) = connect(args, None).await?;
        query = narrowed(typed_query(find_search(&client, name).await?.query), &query);
    }
    if args.question {
        query = query.as_question();
    }
    let query = args.grep.applied_to(&query);
    let (client, paths) = connect(args, Some(&query)).await?;
    quotes::note_removed(&client, &args.query).await;
    if let Some(by) = &args.count_by {
        return super::counts::by_value(&client, args, &query, by).await;
    }
    let (query, limit) = limited(query, args.limit);
    let is_question = Intent::from(&query) == Intent::Question;
    let time_order = args.oldest_first.then_some(TimeOrder::Oldest);
    let mut search =
        Search { args, time_order, client: &client, paths, limit, is_question, words: None };
    search.words = search.shows_best_lines(&query).then(|| query.text().to_owned());
    let outcome = match (args.json, is_question) {
        (true, _) => search.json(&query).await,
        (false, true) => search.question(&query).await,
        (false, false) => search.text(&query).await,
    };
    match outcome {
        Err(CommandError::Client(ClientError::Problem(problem))) => {
            search.related(&query, &problem.related, false)?;
            Err(CommandError::Search { problem, query: query.text().to_owned() })
        }
        other => other,
    }
}

/// The local server first indexes what the query needs.
async fn connect(
    args: &SearchArgs,
    query: Option<&Query>,
) -> Result<(Client, LocalPaths), CommandError> {
    if !args.local {
        return Ok((Client::new(&args.server.server)?, LocalPaths::default()));
    }
    let mut needs = query.map(index_needs).unwrap_or_default();
    needs.history |= args.facets;
    let session = local::session(Path::new("."), needs, local::Audience::Terminal).await?;
    Ok((Client::local(&session, Path::new("."), needs)?, LocalPaths::of(&session)?))
}

/// The start of every serialised answer.
const START: &[u8] = b"{\"results\":[";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    Rank,
    /// By rank, followed by the offers of other kinds.
    RankThenKinds,
    /// The same, for an answer that is discarded if it is empty.
    Tentative,
    /// By repository and path, if the server and the query allow it.
    Files,
}

/// What a search collects from its pages, and prints after the results.
#[derive(Default)]
struct Afterword {
    is_for_people: bool,
    /// The query for the words at any distance, if only their phrase is shown.
    apart: Option<Query>,
    /// Whether the server has found the typed name in another spelling.
    is_mistyped: bool,
    gaps: Gaps,
    notes: Vec<String>,
    related: Vec<SearchResult>,
    offers: Vec<String>,
}

struct Search<'a> {
    args: &'a SearchArgs,
    time_order: Option<TimeOrder>,
    client: &'a Client,
    paths: LocalPaths,
    limit: Option<u64>,
    is_question: bool,
    /// The typed query, if each file begins with its best line.
    words: Option<String>,
}

impl Search<'_> {
    /// Returns whether a person searches for several words, and has left the choice of lines open.
    fn shows_best_lines(&self, query: &Query) -> bool {
        let GrepArgs { after_context, before_context, max_count, .. } = self.args.grep;
        self.is_read_by_person()
            && self.args.context == 0
            && after_context.or(before_context).or(max_count).is_none()
            && !self.wants_every_line(query)
            && !several_words(query).is_empty()
            && PastedText::recognise(query).is_none_or(|text| text.certainty() == Certainty::Plain)
    }

    /// Returns whether related results are printed after the matches.
    fn shows_related(&self) -> bool {
        !self.args.exact && self.is_read_by_person()
    }

    /// Returns whether a terminal gets whole lines.
    fn is_read_by_person(&self) -> bool {
        let args = self.args;
        let has_other_form = args.json
            || args.files_with_matches
            || args.count
            || args.vimgrep
            || args.facets
            || args.explain
            || args.grep.only_matching;
        !has_other_form && io::stdout().is_terminal()
    }

    /// Returns whether all matching lines of each file are printed, as for a pipe or `count:all`.
    fn wants_every_line(&self, query: &Query) -> bool {
        let args = self.args;
        let has_lines = !(args.json || args.files_with_matches || args.count || self.is_question);
        has_lines && (!io::stdout().is_terminal() || wants_all(query, None))
    }

    /// Returns whether the output consists of whole matching lines, so that the positions of matches are not needed.
    fn takes_lines(&self, body: &SearchParameters) -> bool {
        let args = self.args;
        let needs_more = args.json
            || args.vimgrep
            || args.grep.only_matching
            || self.is_question
            || body.context.is_some()
            || body.chunks == Some(false);
        !needs_more && !io::stdout().is_terminal() && !use_colors(args.color)
    }

    async fn ask(
        &self,
        query: &Query,
        page_size: Option<u64>,
        cursor: Option<String>,
    ) -> Result<SpooledAnswer, CommandError> {
        self.ask_in(Order::Rank, query, page_size, cursor).await
    }

    async fn ask_in(
        &self,
        order: Order,
        query: &Query,
        page_size: Option<u64>,
        cursor: Option<String>,
    ) -> Result<SpooledAnswer, CommandError> {
        let mut body = parameters(self.args, query, page_size, cursor);
        if self.wants_every_line(query) {
            body.ranges_per_file = Some(MAX_RANGES_PER_FILE.into());
            body.line_bytes = (!io::stdout().is_terminal()).then_some(MAX_LINE_BYTES.into());
        } else if self.shows_related() && count(query).is_none() && reads_as_sentence(query) {
            body.ranges_per_file = Some(SENTENCE_RANGES);
        }
        // Do not make the server search for related results that would not be printed.
        let wants_related = self.shows_related() || self.args.json && !self.args.exact;
        if !wants_related && (Intent::from(query) == Intent::Either || may_be_pasted(query)) {
            body.mode = Some(SearchMode::Exact);
        } else if Name::in_query(query).is_some() {
            body.mode = Some(if wants_related { SearchMode::Auto } else { SearchMode::Exact });
        }
        let takes_lines = self.takes_lines(&body) && !query.searches_dependencies();
        let mut preferences = match order {
            Order::Rank => Vec::new(),
            Order::RankThenKinds => vec![OFFER_KINDS],
            Order::Tentative => vec![OFFER_KINDS, TENTATIVE],
            Order::Files => vec![FILE_ORDER],
        };
        if order != Order::Files && self.is_read_by_person() {
            preferences.push(FOLD_COPIES);
        }
        body.order = self.time_order;
        let send = |body| post(self.client, body, takes_lines, &preferences);
        if self.words.is_some() && !query.is_question() {
            match send(SearchParameters { context: Some(1), ..body.clone() }).await {
                // A server may allow no context.
                Err(CommandError::Client(ClientError::Problem(problem)))
                    if problem.detail.starts_with("`context`") => {}
                found => return found,
            }
        }
        send(body).await
    }

    /// Prints the server's JSON. With `count:all`, the results of all pages are joined into one
    /// answer.
    async fn json(&self, query: &Query) -> Result<Exit, CommandError> {
        let mut found = self.ask(query, self.limit, self.args.cursor.clone()).await?;
        let mut pipe = Pipe::new(self);
        let wants_all = wants_all(query, self.limit);
        if wants_all && self.args.cursor.is_none() && !self.is_question {
            found = pipe.begin(query, found).await?;
        }
        let has_results = found.results > 0 || self.is_question && !found.rest.related.is_empty();
        let mut gaps = Gaps::default();
        gaps.add(&found);
        let mut out = BufWriter::new(io::stdout().lock());
        if found.rest.next_cursor.is_none() || !wants_all {
            found.write_to(&mut out)?;
            out.write_all(b"\n")?;
            out.flush()?;
            return Ok(exit_status(has_results, gaps.completeness));
        }
        // The counts on the first page cover the results of all pages.
        let mut rest = found.rest.clone();
        out.write_all(START)?;
        let mut is_first = true;
        loop {
            found.write_results(&mut out, &mut is_first)?;
            rest.complete &= found.rest.complete;
            let Some(next) = found.rest.next_cursor.take() else { break };
            if self.is_question && found.rest.related.is_empty() {
                break;
            }
            found = pipe.next(query, PAGE, next).await?;
            rest.skipped.extend(gaps.add(&found));
            rest.related.extend_from_slice(&found.rest.related);
        }
        rest.next_cursor = None;
        rest.query = found.rest.query;
        rest.completeness = gaps.completeness;
        out.write_all(&api_json(&rest)[START.len()..])?;
        out.write_all(b"\n")?;
        out.flush()?;
        Ok(exit_status(has_results || !is_first, gaps.completeness))
    }

    async fn text(&self, typed: &Query) -> Result<Exit, CommandError> {
        let Self { args, client, limit, .. } = *self;
        let is_about = args.facets || args.explain;
        let new_listing = |query: &Query| {
            listing_for(args, self.words.clone(), limit, self.paths.for_query(query))
        };
        let mut listing = new_listing(typed);
        let mut cursor = args.cursor.clone();
        // As with grep, a pipe gets every result unless a limit or a single page was asked for.
        let is_unlimited = limit.is_none() && count(typed).is_none() || wants_all(typed, limit);
        let is_piped_whole = is_unlimited && cursor.is_none() && !io::stdout().is_terminal();
        let wants_all = is_piped_whole || wants_all(typed, limit);
        // On a terminal, prefer lines that contain the words as a phrase. A script gets every line with one of the
        // words.
        let is_for_people = listing.is_for_people() && cursor.is_none() && !is_about;
        let wants_related = is_for_people && self.shows_related();
        if wants_related
            && may_be_pasted(typed)
            && let Some(exit) = self.pasted(typed).await?
        {
            return Ok(exit);
        }
        let phrase =
            if is_for_people { self.find_phrase(typed, listing.left()).await? } else { None };
        let is_sentence = wants_related && phrase.is_none() && reads_as_sentence(typed);
        if is_sentence && let Some(exit) = self.typed_question(typed).await? {
            return Ok(exit);
        }
        let (mut query, apart, mut fetched) = match phrase {
            Some(Phrase { together, apart, found }) => (together, Some(apart), Some(found)),
            None => (typed.clone(), None, None),
        };
        let mut afterword = Afterword { is_for_people, apart, ..Afterword::default() };
        let mut is_first = true;
        let mut first_count = None;
        let mut pipe = Pipe::new(self);
        let order = if is_for_people { Order::RankThenKinds } else { Order::Rank };
        loop {
            let mut found = match fetched.take() {
                Some(found) => found,
                None => self.ask_in(order, &query, listing.left(), cursor.clone()).await?,
            };
            afterword.offers.extend(other_kinds::take_offers(&mut found.rest));
            if first_count.is_none() && is_piped_whole && !is_about {
                found = pipe.begin(&query, found).await?;
            }
            let new_gaps = afterword.gaps.add(&found);
            if !std::mem::take(&mut is_first) {
                new_gaps.iter().for_each(|one| eprintln!("{}", skipped_line(one)));
                print_unexplained_gap(&found.rest);
            } else if let Some(corrected) =
                self.print_preface(typed, &mut found.rest, &mut afterword)?
            {
                query = corrected;
                listing = new_listing(&query);
                continue;
            }
            if is_about {
                return print_facets_or_plan(args, &found, found.results > 0);
            }
            // The counts of later pages leave out the results before them.
            let count = *first_count.get_or_insert(found.rest.stats.document_count);
            // A page has no results if its files define nothing of the wanted kind.
            if let Some(next) = found.rest.next_cursor.take_if(|_| is_piped_whole) {
                let (printed, next) = pipe.advance(listing, found, &query, next).await?;
                (listing, fetched) = (printed, Some(next));
                continue;
            }
            if listing.is_for_people() && query.history_kind().is_some() {
                let commits = found.commits()?;
                listing.set_releases(releases::lines(client, &commits).await);
            }
            listing.page(&mut found)?;
            let wants_more = wants_all || listing.left().is_some_and(|left| left > 0);
            cursor = found.rest.next_cursor.take();
            if cursor.is_some() && wants_more && found.results > 0 {
                continue;
            }
            let has_more = cursor.is_some() && !wants_all;
            return self.end_listing(typed, &query, listing, count, has_more, afterword).await;
        }
    }

    async fn find_phrase(
        &self,
        typed: &Query,
        page_size: Option<u64>,
    ) -> Result<Option<Phrase<SpooledAnswer>>, CommandError> {
        let search = |phrase: Query| async move {
            let found = self.ask_in(Order::Tentative, &phrase, page_size, None).await?;
            Ok::<_, CommandError>((found.results > 0).then_some(found))
        };
        let count_one = |query| reading::files_up_to(self.client, query, 1);
        shown_phrase(typed, search, count_one).await
    }

    /// Prints the definitions and notes above the results. Returns the corrected query if its results are shown instead.
    fn print_preface(
        &self,
        typed: &Query,
        answer: &mut SearchAnswer,
        afterword: &mut Afterword,
    ) -> Result<Option<Query>, CommandError> {
        let is_for_people = afterword.is_for_people;
        let definitions = take_definitions(answer);
        if is_for_people && self.shows_related() && !definitions.is_empty() {
            self.passages("Definition:", typed, &definitions)?;
            writeln!(io::stdout())?;
        }
        afterword.is_mistyped = answer.alerts.iter().any(|alert| alert.code == OTHER_SPELLING);
        let is_watched = is_for_people && io::stderr().is_terminal();
        let most = if is_watched { ABOVE_RESULTS } else { usize::MAX };
        afterword.notes = print_first_notices(answer, most);
        afterword.related = std::mem::take(&mut answer.related);
        let Some(corrected) = answer.corrected.take() else { return Ok(None) };
        if self.args.explain {
            return Ok(None);
        }
        // A script that searches files for an id must not get a commit.
        if !is_for_people && is_commit(typed, &corrected) {
            eprintln!("note: this is the id of a commit");
            eprintln!("  try: {}", printable(corrected.query.as_bytes()));
            return Ok(None);
        }
        remove_repeated(&mut afterword.related, &corrected.results);
        let query = typed_query(corrected.query);
        let shown = printable(query.text().as_bytes());
        eprintln!("no results for the query as typed; showing results for: {shown}");
        Ok(Some(query))
    }

    /// Prints what follows the last result. `count` is the number of files according to the first page.
    async fn end_listing(
        &self,
        typed: &Query,
        query: &Query,
        listing: Listing,
        count: Count,
        has_more: bool,
        afterword: Afterword,
    ) -> Result<Exit, CommandError> {
        let Afterword { is_for_people, apart, is_mistyped, gaps, notes, related, offers } =
            afterword;
        let client = self.client;
        let shown = listing.shown();
        let lacks_lines = listing.lacks_lines()
            && self.wants_every_line(typed)
            && self.args.grep.max_count.is_none();
        listing.end(query, count, has_more)?;
        notes.iter().for_each(|note| eprintln!("{note}"));
        if lacks_lines {
            eprintln!("aeterna: some matching lines are missing; narrow the query");
            return Ok(exit_status(true, Completeness::Truncated));
        }
        if let Some(apart) = apart {
            let count_apart = |most| reading::files_up_to(client, apart.clone(), most);
            let files = files_with_words(count, count_apart).await;
            if files != count || files.relation == Relation::Gte {
                // Later pages may have been shown.
                let files = total(Count { value: files.value.max(shown), ..files });
                let apart = printable(apart.text().as_bytes());
                eprintln!(
                    "showing exact phrase matches; {files} files contain all the words: {apart}"
                );
            }
        }
        if shown == 0 && related.is_empty() && io::stdout().is_terminal() {
            eprintln!("{}", no_results(client, gaps.completeness, is_mistyped).await);
        }
        self.related(typed, &related, shown > 0)?;
        // An empty answer must stay cheap for scripts, and a typo needs no search of the history.
        let is_unexplained = is_for_people && shown == 0 && !is_mistyped;
        other_kinds::print(client, query, is_unexplained, offers).await;
        Ok(exit_status(shown > 0, gaps.completeness))
    }
}

/// Returns whether the server has taken a word for the id of a commit.
fn is_commit(typed: &Query, corrected: &Corrected) -> bool {
    typed.history_kind().is_none() && typed.for_text(&corrected.query).history_kind().is_some()
}

async fn post(
    client: &Client,
    asked: SearchParameters,
    takes_lines: bool,
    preferences: &[&str],
) -> Result<SpooledAnswer, CommandError> {
    let mut request = client.api(Method::POST, &["search"]).json(&asked);
    if takes_lines {
        request = request.header(ACCEPT, format!("{LINES_TYPE}, application/json"));
    }
    for preference in preferences {
        request = request.header("prefer", *preference);
    }
    let (file, media_type) = client.file(request).await?;
    if takes_lines && media_type.is_some_and(|media_type| media_type == LINES_TYPE) {
        return Ok(SpooledAnswer::read_frames(file)?);
    }
    Ok(SpooledAnswer::read(file)?)
}

fn parameters(
    args: &SearchArgs,
    query: &Query,
    page_size: Option<u64>,
    cursor: Option<String>,
) -> SearchParameters {
    let about = (args.facets || args.explain) && !args.json;
    let GrepArgs { after_context, before_context, .. } = args.grep;
    let around = [args.context, after_context.unwrap_or(0), before_context.unwrap_or(0)];
    let context = around.into_iter().max().filter(|context| *context > 0);
    SearchParameters {
        q: query.text().to_owned(),
        page_size: page_size.map(|size| i64::try_from(size).unwrap_or(i64::MAX)),
        cursor,
        context: context.map(|context| i64::try_from(context).unwrap_or(i64::MAX)),
        facets: args.facets.then_some(true),
        explain: args.explain.then_some(true),
        require_complete: args.require_complete.then_some(true),
        chunks: (args.files_with_matches || args.count || about).then_some(false),
        mode: None,
        ranges_per_file: None,
        line_bytes: None,
        order: None,
    }
}

/// Prints the facets or the explanation instead of the results.
fn print_facets_or_plan(
    args: &SearchArgs,
    found: &SpooledAnswer,
    has_results: bool,
) -> Result<Exit, CommandError> {
    let mut out = io::stdout().lock();
    let answer = &found.rest;
    if let (true, Some(facets)) = (args.facets, &answer.facets) {
        printer::facets(&mut out, facets)?;
    }
    if let (true, Some(explain)) = (args.explain, &answer.explain) {
        printer::explain(&mut out, explain)?;
    }
    out.flush()?;
    Ok(exit_status(has_results, found.rest.completeness))
}
