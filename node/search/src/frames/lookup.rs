//! Lists and reads the files of frames and reports with searches on behalf of the caller.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use aeterna_node_api::frames::Frame;
use aeterna_node_api::search::{SearchResult, Symbol};
use aeterna_query::{Qualifier, all_of, any_of};
use aeterna_syntax::languages::is_test;

use super::MAX_CANDIDATES;
use super::paths::{PrintedPath, pattern};
use super::source::{EVERY_LINE, Source};
use crate::pasted::side::{Content, Side};

/// Maximum size of the terms for the names of files, which are about 100. Those of libraries are left out first.
const MAX_NAMES_BYTES: usize = 4 << 10;
const MAX_NAMES: usize = 100;
/// Maximum number of files that are listed by their names alone.
const MAX_FILES: usize = 300;
/// Number of paths that may get searches of their own, each for [`MAX_NARROWED_FILES`].
const MAX_NARROWED: usize = 12;
const MAX_NARROWED_FILES: usize = 20;
/// Maximum number of a file's versions that are read, if its branches differ.
const MAX_VERSIONS: usize = 3;
/// Maximum number of lines, and of definitions, that are read of one file.
const MAX_LINES: usize = 50_000;
/// No further file is read after this many lines in all.
const MAX_HELD_LINES: usize = 250_000;

/// The id of a repository, and a path or an object's id.
type Key = (String, String);

pub(crate) struct Lookup<'a> {
    pub(super) side: &'a Side<'a>,
    sources: HashMap<Key, Rc<[Source]>>,
    definitions: HashMap<Key, Vec<Symbol>>,
    held_lines: usize,
    /// The reason why some files were not looked for.
    pub(super) limit_reached: Option<String>,
}

impl<'a> Lookup<'a> {
    pub(crate) fn new(side: &'a Side<'a>) -> Self {
        Self {
            side,
            sources: HashMap::new(),
            definitions: HashMap::new(),
            held_lines: 0,
            limit_reached: None,
        }
    }

    /// Returns the files that have the name of a frame's file. If there are many, the likely ones come first.
    pub(super) fn files(
        &mut self,
        frames: &[Frame],
        paths: &[PrintedPath],
    ) -> Result<Vec<SearchResult>, String> {
        let mut wanted: Vec<(&Frame, &PrintedPath)> = frames.iter().zip(paths).collect();
        wanted.sort_by_key(|(frame, path)| (path.is_of_library(), frame.line.is_none()));
        let mut seen = HashSet::new();
        wanted.retain(|(_, path)| seen.insert(*path));
        let mut names = Vec::new();
        let mut bytes = 0;
        for name in wanted.iter().map(|(_, path)| path.ending(1)) {
            if names.contains(&name) {
                continue;
            }
            bytes += name.len();
            if bytes > MAX_NAMES_BYTES || names.len() == MAX_NAMES {
                let reason = format!("only {} of the trace's files were looked for", names.len());
                self.limit_reached = Some(reason);
                break;
            }
            names.push(name);
        }
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let named = self.find(&any_of(&names), MAX_FILES, Content::None)?;
        let mut files = self.likely_files(&wanted, &named)?;
        files.extend(named);
        let mut seen = HashSet::new();
        files.retain(|file| seen.insert((file.repository_id.clone(), file.path.clone())));
        Ok(files)
    }

    /// Returns the likely files for the paths that fit too many. Those that mention the frame's function come first.
    fn likely_files(
        &mut self,
        wanted: &[(&Frame, &PrintedPath)],
        named: &[SearchResult],
    ) -> Result<Vec<SearchResult>, String> {
        let is_cut = named.len() >= MAX_FILES;
        if is_cut && wanted.len() > MAX_NARROWED {
            self.limit_reached = Some("many files have their names; add `repo:`".to_owned());
        }
        // `repo:` would lift the caller's default set.
        let may_name_repositories = is_cut && self.side.search.default_alert().is_none();
        let mut mentioning = Vec::new();
        let mut others = Vec::new();
        for (frame, path) in wanted.iter().take(MAX_NARROWED) {
            let mut crowded = Vec::new();
            if is_cut {
                for condition in path.narrower(may_name_repositories) {
                    let found = self.find(&condition, MAX_NARROWED_FILES, Content::None)?;
                    crowded.extend((found.len() > MAX_CANDIDATES).then_some(condition));
                    others.extend(found);
                }
            } else {
                let fits = named.iter().filter_map(|file| path.fit(&file.repository, &file.path));
                let mut shared: Vec<usize> = fits.map(|fit| fit.shared).collect();
                shared.sort_unstable();
                crowded.extend(shared.iter().nth_back(MAX_CANDIDATES).map(|it| path.ending(*it)));
            }
            let Some(function) = &frame.function else { continue };
            let word = pattern(function.trim_end_matches(['?', '!']));
            for condition in crowded {
                let query =
                    all_of([condition, Qualifier::Content.matching(&format!(r"\b{word}\b"))]);
                mentioning.extend(self.find(&query, MAX_NARROWED_FILES, Content::None)?);
            }
        }
        mentioning.extend(others);
        Ok(mentioning)
    }

    /// Returns the file that defines a function, if only one does in the repository and language of `former`.
    pub(super) fn defining(
        &self,
        function: &str,
        former: &SearchResult,
    ) -> Result<Option<SearchResult>, String> {
        let name = Qualifier::Symbol.matching(&format!("^{}$", pattern(function)));
        let query = all_of([Qualifier::Repository.with(&former.repository), name]);
        let mut files = self.find(&query, MAX_NARROWED_FILES, Content::None)?;
        files.retain(|file| {
            file.repository_id == former.repository_id
                && file.language == former.language
                && !is_test(file.path.as_bytes())
        });
        files.dedup_by(|one, other| one.path == other.path);
        if files.len() > 1 {
            return Ok(None);
        }
        Ok(files.pop())
    }

    /// Returns the versions of a file.
    pub(crate) fn read(&mut self, file: &SearchResult) -> Result<Rc<[Source]>, String> {
        let key = (file.repository_id.clone(), file.path.clone());
        if let Some(sources) = self.sources.get(&key) {
            return Ok(Rc::clone(sources));
        }
        if self.held_lines > MAX_HELD_LINES {
            return Err(format!("their files have more than {MAX_HELD_LINES} lines"));
        }
        let versions = self.find_in(file, Qualifier::Content.matching(EVERY_LINE))?;
        let sources: Rc<[Source]> = versions.into_iter().map(Source::new).collect();
        self.held_lines += sources.iter().map(Source::line_count).sum::<usize>();
        self.sources.insert(key, Rc::clone(&sources));
        Ok(sources)
    }

    /// Returns the definitions in one version of a file.
    pub(crate) fn definitions(&mut self, file: &SearchResult) -> Result<Vec<Symbol>, String> {
        let key = |file: &SearchResult| {
            (file.repository_id.clone(), file.object.clone().unwrap_or_default())
        };
        if !self.definitions.contains_key(&key(file)) {
            for version in self.find_in(file, Qualifier::Symbol.matching("."))? {
                let symbols = version.chunks.iter().flat_map(|chunk| chunk.symbols.iter().cloned());
                self.definitions.insert(key(&version), symbols.collect());
            }
        }
        Ok(self.definitions.entry(key(file)).or_default().clone())
    }

    fn find_in(&self, file: &SearchResult, term: String) -> Result<Vec<SearchResult>, String> {
        let repository = Qualifier::Repository.with(&file.repository);
        let path = Qualifier::Path.matching(&format!("^{}$", pattern(&file.path)));
        let query = all_of([repository, path, term]);
        let mut versions =
            self.find(&query, MAX_VERSIONS, Content::Lines { matches: MAX_LINES, context: 0 })?;
        versions.retain(|one| one.repository_id == file.repository_id && one.path == file.path);
        Ok(versions)
    }

    fn find(
        &self,
        query: &str,
        files: usize,
        content: Content,
    ) -> Result<Vec<SearchResult>, String> {
        // In a group, `case:` does not apply to the typed filters.
        let group = any_of([all_of([Qualifier::Case.with("no").as_str(), query])]);
        self.side.find_versions(&group, files, content)
    }
}
