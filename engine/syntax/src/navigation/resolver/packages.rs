//! Finds the manifests of packages, and relates the definitions in a copy of a package to those in the original.

use std::rc::Rc;

use aeterna_dependencies::Ecosystem;

use super::{Confidence, FileNo, Place, Resolver, Wanted};
use crate::languages::is_vendored;
use crate::navigation::files::{FileId, Paths, ancestors, folder, join, last_component};
use crate::navigation::imports::{Import, Manifest, manifest_names};
use crate::navigation::model::ScopeKind;

/// Limit on the manifests that are tried for an import, in its own repository and again in all others.
const MAX_MANIFESTS: usize = 4;
/// Limit on the files that are read to find the original of a vendored definition.
const MAX_ORIGINALS: usize = 6;

#[derive(PartialEq, Eq, Hash)]
pub(super) struct ImportKey {
    root: u32,
    folder: String,
    ecosystem: Ecosystem,
    name: String,
    everywhere: bool,
}

impl Resolver<'_> {
    /// Returns the manifests that declare an imported package: in the repository of `from`, or in all others.
    pub(crate) fn manifests(
        &mut self,
        from: FileNo,
        ecosystem: Ecosystem,
        name: &str,
        everywhere: bool,
    ) -> Rc<[Manifest]> {
        if self.is_prelude(from) || name.is_empty() {
            return Rc::default();
        }
        let from = self.id(from).clone();
        let root = from.root;
        let folder = folder(&from.path).to_owned();
        let key = ImportKey { root, folder, ecosystem, name: name.to_owned(), everywhere };
        if let Some(known) = self.manifests.get(&key) {
            return known.clone();
        }
        if !self.may_search() {
            return Rc::default();
        }
        let found = self.files.manifests(&Import { from: &from, ecosystem, name }, everywhere);
        let found: Rc<[Manifest]> = found.into_iter().take(MAX_MANIFESTS).collect();
        self.manifests.insert(key, found.clone());
        found
    }

    /// Returns the first result of `look` in a package that an import may mean, and whether that package is certain.
    pub(crate) fn in_package<T>(
        &mut self,
        from: FileNo,
        ecosystem: Ecosystem,
        name: &str,
        mut look: impl FnMut(&mut Self, &Manifest) -> Option<T>,
    ) -> Option<(T, bool)> {
        [false, true].into_iter().find_map(|everywhere| {
            let manifests = self.manifests(from, ecosystem, name, everywhere);
            manifests.iter().find_map(|it| Some((look(self, it)?, it.is_sure)))
        })
    }

    /// Keeps those files of other repositories that an import most likely means. Returns whether that is certain.
    pub(crate) fn choose(
        &self,
        from: FileNo,
        ecosystem: Ecosystem,
        name: &str,
        files: &mut Vec<FileNo>,
    ) -> bool {
        let mut ids: Vec<FileId> = files.iter().map(|&file| self.id(file).clone()).collect();
        let import = Import { from: self.id(from), ecosystem, name };
        let is_sure = !ids.is_empty() && self.files.choose(&import, &mut ids);
        files.retain(|&file| ids.contains(self.id(file)));
        is_sure
    }

    /// Returns the folder of the nearest manifest around a file, and the package that it declares.
    pub(crate) fn package_of(
        &mut self,
        file: FileNo,
        ecosystem: Ecosystem,
    ) -> Option<(String, String)> {
        let names = manifest_names(ecosystem);
        let paths = ancestors(&self.id(file).path)
            .flat_map(|top| names.iter().map(move |name| join(top, name)))
            .collect();
        let manifest = self.first_of(file, paths)?;
        Some((folder(&self.id(manifest).path).to_owned(), self.parsed(manifest).package.clone()?))
    }

    /// Returns the name of a file's package, followed by the file's path in it.
    pub(crate) fn path_in_package(&mut self, file: FileNo, ecosystem: Ecosystem) -> Option<String> {
        let (top, package) = self.package_of(file, ecosystem)?;
        Some(join(&package, self.id(file).path.strip_prefix(&top)?.trim_start_matches('/')))
    }

    pub(crate) fn is_vendored(&self, file: FileNo) -> bool {
        is_vendored(self.id(file).path.as_bytes())
    }

    /// Whether two places are the same definition in two copies of a package.
    fn are_copies(&mut self, a: Place, b: Place) -> bool {
        let outline = |place: Place| {
            let parsed = &self.loaded[place.file].parsed;
            let binding = self.binding(place)?;
            let scope =
                Some(parsed.scope(binding.scope)).filter(|it| it.kind != ScopeKind::Block)?;
            let parameters = match parsed.signature(binding.value) {
                Some(overload) if parsed.rules.has_overloads => overload.parameters.len(),
                _ => 0,
            };
            let names = (parsed.name(binding.name), scope.name.map(|it| parsed.name(it)));
            Some((parsed.rules.extensions, names, binding.kind, parameters))
        };
        if a.file == b.file || outline(a).is_none() || outline(a) != outline(b) {
            return false;
        }
        let module_name = self.rules(a.file).module_name;
        module_name(self, a.file).is_some_and(|name| Some(name) == module_name(self, b.file))
    }

    /// Rates a use in `user` that resolves to `found`, as a reference to another copy of that definition.
    pub(super) fn through_copy(
        &mut self,
        user: FileNo,
        found: Place,
        meant: &[Place],
    ) -> Confidence {
        let is_imported = self.id(user).root != self.id(found.file).root;
        for &place in meant {
            let has_vendored = self.is_vendored(found.file) || self.is_vendored(place.file);
            // A fork's calls of its own code are not references to the original.
            let has_rival = is_imported && self.id(place.file).root != self.id(found.file).root;
            if (has_vendored || has_rival) && self.are_copies(found, place) {
                return Confidence::of(self.is_vendored(found.file) && !self.is_vendored(user));
            }
        }
        Confidence::SameName
    }

    /// Returns the library's definition for a vendored one.
    pub(super) fn original(&mut self, copy: Place) -> Option<Place> {
        if !self.is_vendored(copy.file) || self.is_local(copy) {
            return None;
        }
        let parsed = self.parsed(copy.file);
        let path = self.id(copy.file).path.clone();
        let name = parsed.name(self.binding(copy)?.name);
        let module = (parsed.rules.module_name)(self, copy.file)?;
        let mut files = match parsed.rules.originals {
            Some(originals) => originals(self, copy.file, &module, name),
            None => {
                let paths = Paths::Suffix(vec![last_component(&path).to_owned()]);
                let wanted = Wanted { everywhere: true, ..Wanted::defining(name, &paths) };
                self.find(copy.file, wanted).to_vec()
            }
        };
        files.retain(|id| !is_vendored(id.path.as_bytes()));
        files.sort_by_key(|id| last_component(&id.path) != last_component(&path));
        files.iter().take(MAX_ORIGINALS).find_map(|id| {
            let file = self.load(id)?;
            let places = self.definitions_in(file, name, |_, _, _| true);
            places.into_iter().find(|&place| self.are_copies(copy, place))
        })
    }
}
