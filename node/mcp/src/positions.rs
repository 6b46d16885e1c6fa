//! The tools `definitions` and `references` for the name at a position, and the implementations of a name.

use aeterna_node_api::account_links::NOT_LINKED;
use aeterna_node_api::definitions::prefer_types;
use aeterna_node_api::names::Name;
use aeterna_node_api::navigation::{
    Confidence, DEFAULT_FILES, Lookup, Navigation, Place, PositionParameters,
};
use aeterna_node_api::revision_names::at_revision;
use aeterna_node_api::visitors::NOT_SIGNED_IN;
use aeterna_query::SymbolKind;
use aeterna_syntax::languages::is_test;

use super::answer::{Answer, Group, Row};
use super::api::{Api, Call, Failure, ask};
use super::correct::first_page;
use super::cursor::{Cursor, Digest};
use super::definitions::{container_heading, resolve, split_list};
use super::locate::{guess, locate};
use super::query::{excludes_tests, filtered, known_prefix, tool_query};
use super::results::Content;
use super::rows::{one_line, pieces};
use super::source::{Part, Sources};
use super::tools::{Arguments, Task};

/// With more definitions than this, only their first lines are shown.
const MAX_WHOLE: usize = 4;
const MAX_LINES: usize = 200;
/// Maximum number of definitions of one name that are tried until one has implementations.
const MAX_TRIED: usize = 3;

enum AnswerItem<'a> {
    Heading(String),
    /// A definition or an implementation, and whether to show its whole body.
    Definition(&'a Place, bool),
    /// The uses in one file.
    Uses(Vec<&'a Place>),
}

pub(crate) async fn at(
    api: &impl Api,
    task: Task,
    arguments: &Arguments,
    mut answer: Answer,
) -> Result<String, Failure> {
    let candidates = positions(api, arguments, &mut answer).await?;
    let filter = tool_query(arguments.text("filter").unwrap_or_default());
    let prefix = known_prefix(&filter).unwrap_or_default();
    let mut chosen = 0;
    let mut implementations = None;
    if arguments.wants_implementations() {
        let mut found = Vec::new();
        for (index, candidate) in candidates.iter().enumerate().take(MAX_TRIED) {
            found = find(api, Lookup::Implementations, candidate, &mut answer).await?.results;
            if !found.is_empty() {
                chosen = index;
                break;
            }
        }
        if excludes_tests(&filter) {
            found.retain(|place| !is_test(place.path.as_bytes()));
        }
        keep_to_repository(&mut found, &candidates[chosen].repo, &prefix, &mut answer);
        implementations = Some(found);
    }
    let position = &candidates[chosen];
    note_others(&candidates, chosen, &mut answer);
    let mut definitions = Navigation::default();
    let mut uses = Navigation::default();
    if task == Task::Definitions {
        definitions = find(api, Lookup::Definitions, position, &mut answer).await?;
    }
    if task == Task::References || arguments.then().is_some() {
        uses = find(api, Lookup::References, position, &mut answer).await?;
    }
    if definitions.results.is_empty()
        && let Some(hover) = &definitions.hover
    {
        answer.heading(hover.clone());
    }
    let places =
        definitions.results.iter().chain(&uses.results).chain(implementations.iter().flatten());
    let version = places.fold(Digest::default(), |version, place| {
        version.with(&[&place.commit, &place.path, &place.line.to_string()])
    });
    let from = answer.start(version)?;
    let parts = parts(&definitions.results, &uses.results, implementations.as_deref());
    let mut sources = Sources::default();
    for (index, part) in parts.iter().enumerate().skip(from.results) {
        let skipped = if index == from.results { from.rows } else { 0 };
        let mut group = group(api, part, &mut sources, &mut answer).await;
        if let Some(path) = group.title.strip_prefix(&prefix) {
            group.title = path.to_owned();
        }
        if let Some(rows) = answer.add(group, skipped) {
            let next = Cursor { results: index, rows, digest: from.digest, ..Cursor::default() };
            return Ok(answer.cut("There are more", next));
        }
    }
    Ok(answer.whole())
}

async fn find(
    api: &impl Api,
    lookup: Lookup,
    position: &PositionParameters,
    answer: &mut Answer,
) -> Result<Navigation, Failure> {
    let found: Navigation = ask(api, Call::position(lookup, position)).await?;
    found.skipped.iter().for_each(|gap| answer.gap(gap.sentence()));
    if found.next_cursor.is_some() {
        answer.gap(
            "only the nearest files are listed; call `references` without `at` for all".to_owned(),
        );
    }
    if found.name.is_none() && found.complete {
        let line = position.line;
        let name = position.name.as_deref().unwrap_or_default();
        return Err(Failure(format!("the code of line {line} has no name `{name}`")));
    }
    Ok(found)
}

/// Leaves out the implementations in other repositories if the filter names that of the definition, and it has some.
fn keep_to_repository(found: &mut Vec<Place>, repository: &str, prefix: &str, answer: &mut Answer) {
    let others = found.iter().filter(|place| place.repository != repository).count();
    if prefix.strip_suffix(':') == Some(repository) && (1..found.len()).contains(&others) {
        found.retain(|place| place.repository == repository);
        answer.note(format!("{others} more in other repositories: replace `filter` with `at`"));
    }
}

fn note_others(candidates: &[PositionParameters], chosen: usize, answer: &mut Answer) {
    let others = candidates.iter().enumerate().filter(|(index, _)| *index != chosen);
    let places = others.map(|(_, one)| {
        format!("{}:{}:{}", at_revision(&one.repo, one.rev.as_deref()), one.path, one.line)
    });
    let places = Vec::from_iter(places.take(MAX_TRIED));
    if !places.is_empty() {
        let more = if candidates.len() > places.len() + 1 { ", …" } else { "" };
        answer.note(format!("`at` chooses another definition: {}{more}", places.join(", ")));
    }
}

/// Returns the positions of the definitions of a name, the best first.
async fn of_definitions(
    api: &impl Api,
    arguments: &Arguments,
    answer: &mut Answer,
) -> Result<Vec<PositionParameters>, Failure> {
    let typed = arguments.text("name").unwrap_or_default().trim();
    if split_list(typed)?.len() > 1 || arguments.text("revision").is_some() {
        let advice = "for implementations, give one name, and `revision` only with `at`";
        return Err(Failure(advice.to_owned()));
    }
    let filter = arguments.text("filter");
    if tool_query(filter.unwrap_or_default()).searches_pull_requests() {
        let advice = "implementations are not found in pull requests; leave out `then`, or `pr:` in `filter`";
        return Err(Failure(advice.to_owned()));
    }
    let found = resolve(api, Name::read(typed), filter).await?;
    let query = filtered(&tool_query(found.term()), filter)?;
    let page = first_page(api, &query, Content::Lines(0), answer).await?;
    page.found.skipped.iter().for_each(|gap| answer.gap(gap.sentence()));
    let mut all = Vec::new();
    for file in &page.found.results {
        let symbols = found.symbols(file);
        if !found.are_copies(file, symbols.iter().copied()) {
            all.extend(symbols.into_iter().map(|one| (file, one)));
        }
    }
    // Constructors are named like their type.
    all.retain(|(_, symbol)| symbol.kind != SymbolKind::Constructor.as_str());
    prefer_types(&mut all, |(_, symbol)| SymbolKind::from_name(&symbol.kind));
    if all.is_empty() {
        let gaps = page.found.skipped.iter().map(|gap| format!("; {}", gap.sentence()));
        let hints = page
            .found
            .alerts
            .iter()
            .filter(|alert| [NOT_SIGNED_IN, NOT_LINKED].contains(&alert.code.as_str()));
        let gaps = gaps.chain(hints.map(|hint| format!("; {}", hint.message)));
        return Err(Failure(format!(
            "no definition is named exactly {typed}{}",
            String::from_iter(gaps)
        )));
    }
    let positions = all.into_iter().map(|(file, symbol)| {
        let needs_revision =
            file.other_revision.is_some() || file.submodule.is_some() || query.names_revision();
        PositionParameters {
            repo: file.repository.clone(),
            path: file.path.clone(),
            rev: needs_revision.then(|| file.revision().to_owned()),
            line: symbol.range.start.line,
            ..PositionParameters::default()
        }
    });
    Ok(positions.collect())
}

/// Returns at least one position.
async fn positions(
    api: &impl Api,
    arguments: &Arguments,
    answer: &mut Answer,
) -> Result<Vec<PositionParameters>, Failure> {
    let lines = match arguments.text("at") {
        Some(at) => vec![of_line(api, arguments, at.trim(), answer).await?],
        None => of_definitions(api, arguments, answer).await?,
    };
    let name = Name::read(arguments.text("name").unwrap_or_default()).name;
    let positions = lines.into_iter().map(|line| PositionParameters {
        name: Some(name.clone()),
        context: Some(arguments.context() as u32),
        files: Some(DEFAULT_FILES),
        ..line
    });
    Ok(positions.collect())
}

async fn of_line(
    api: &impl Api,
    arguments: &Arguments,
    at: &str,
    answer: &mut Answer,
) -> Result<PositionParameters, Failure> {
    if arguments.text("filter").is_some() {
        return Err(Failure("give `at` or `filter`, not both".to_owned()));
    }
    let mut line = PositionParameters::of_line(at);
    // Answers leave out the repository if the query names it.
    if let (None, Some((path, number))) = (&line, at.rsplit_once(':'))
        && let Some(found) = locate(api, path, None).await?
    {
        answer.preface(guess(path, &found));
        line =
            PositionParameters::of_line(&format!("{}:{}:{number}", found.repository, found.path));
    }
    let line = line
        .ok_or_else(|| Failure(format!("`at` must be like owner/name:src/a.rs:40, not `{at}`")))?;
    let rev = arguments.text("revision").or(line.rev.as_deref()).map(str::to_owned);
    Ok(PositionParameters { rev, ..line })
}

fn parts<'a>(
    definitions: &'a [Place],
    uses: &'a [Place],
    implementations: Option<&'a [Place]>,
) -> Vec<AnswerItem<'a>> {
    let mut parts = Vec::new();
    // Keep only the definitions with the highest confidence; the others would mislead the agent.
    let best = definitions.chunk_by(|one, next| one.confidence == next.confidence).next();
    let best = best.unwrap_or_default();
    if let Some(first) = best.first().filter(|first| first.confidence != Confidence::Sure) {
        parts.push(AnswerItem::Heading(format!("Definitions, {}:", first.confidence.label())));
    }
    let is_whole = best.len() <= MAX_WHOLE && implementations.is_none();
    parts.extend(best.iter().map(|place| AnswerItem::Definition(place, is_whole)));
    if implementations.is_some_and(<[Place]>::is_empty) {
        parts.push(AnswerItem::Heading("Implementations: none".to_owned()));
    }
    let implementations = implementations.unwrap_or_default();
    for group in implementations.chunk_by(|one, next| one.confidence == next.confidence) {
        let label = group[0].confidence.label();
        parts.push(AnswerItem::Heading(format!("Implementations, {label}:")));
        parts.extend(group.iter().map(|place| AnswerItem::Definition(place, false)));
    }
    let uses: Vec<&Place> = uses.iter().filter(|place| !place.is_definition).collect();
    for group in uses.chunk_by(|one, next| one.confidence == next.confidence) {
        parts.push(AnswerItem::Heading(format!("Uses, {}:", group[0].confidence.label())));
        let files = group.chunk_by(|one, next| one.is_in_file_of(next));
        parts.extend(files.map(|file| AnswerItem::Uses(file.to_vec())));
    }
    parts
}

async fn group(
    api: &impl Api,
    part: &AnswerItem<'_>,
    sources: &mut Sources,
    answer: &mut Answer,
) -> Group<Vec<Row>> {
    let (first, needs_source, needed) = match part {
        AnswerItem::Heading(title) => return Group { title: title.clone(), rows: Vec::new() },
        AnswerItem::Definition(place, is_whole) => (*place, *is_whole, Part::Whole),
        AnswerItem::Uses(places) => {
            let lines = places.iter().map(|place| place.line).collect();
            (places[0], places[0].confidence != Confidence::SameName, Part::Around(lines))
        }
    };
    let source =
        if needs_source { sources.of_place(api, first, needed, answer).await } else { None };
    let mut rows = Vec::new();
    if let AnswerItem::Uses(places) = part {
        let shown = places.iter().map(|place| place.line).collect();
        for place in places {
            let scope =
                source.as_ref().and_then(|source| source.scope(&place.path, place.line, &shown));
            let around = with_context(place).filter(|row| {
                row.line.is_some_and(|line| line == place.line || !shown.contains(&line))
            });
            rows.extend(around.map(|row| Row { scope: scope.clone(), ..row }));
        }
    } else if let Some(source) = &source
        && let Some(found) = source.definitions.iter().find(|one| one.line == first.line)
    {
        let start = found.extent.start().saturating_sub(first.before.len() as u32).max(1) as usize;
        let end = *found.extent.end() as usize;
        let lines = (1..=end).zip(source.text.lines()).skip(start - 1);
        rows.extend(lines.take(MAX_LINES).flat_map(|(number, line)| pieces(number, line)));
        if end >= start + MAX_LINES {
            rows.push(Row::plain(format!("… continues to line {end}")));
        }
    } else {
        let scope = container_heading(first.container.as_deref(), &first.path, &first.text);
        rows.extend(with_context(first).map(|row| Row { scope: scope.clone(), ..row }));
    }
    Group { title: one_line(&first.file_name()), rows }
}

fn with_context(place: &Place) -> impl Iterator<Item = Row> {
    let first = place.line.saturating_sub(place.before.len() as u32);
    let lines = place.before.iter().chain([&place.text]).chain(&place.after);
    (first..).zip(lines).map(|(number, text)| {
        let sign = if number == place.line { ':' } else { '-' };
        Row::numbered(number, format!("{number}{sign}{}", one_line(text.trim())))
    })
}
