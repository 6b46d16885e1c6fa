//! The readers of other files from repositories do not panic, and keep within their caps.

use aeterna_index::encoding::decode;
use aeterna_index::{Attributes, fuzzing};
use aeterna_node_navigation::scip::build;
use aeterna_node_web::fuzzing as previews;
use aeterna_repo::manager::CommitFile;
use aeterna_syntax::languages::Language;
use aeterna_syntax::navigation::ParsedFile;

use crate::cost::{capped, expanded};

/// The fields are a path and a `CODEOWNERS`. Patterns with wildcards become regular expressions, which are large.
pub fn code_owners(input: &[u8]) {
    let input = &expanded(input);
    let [path, content] = crate::fields(input);
    capped(input, 2048, || fuzzing::code_owners(path, content));
}

/// The fields are a path and a `.gitattributes`.
pub fn attributes(input: &[u8]) {
    let input = &expanded(input);
    let [path, content] = crate::fields(input);
    capped(input, 32, || {
        let mut attributes = Attributes::default();
        attributes.add_file(b"", content);
        attributes.lookup(&path[..path.len().min(4096)])
    });
}

/// The input is a `.gitmodules`.
pub fn submodules(input: &[u8]) {
    let input = &expanded(input);
    capped(input, 128, || aeterna_repo_git::declared_submodules(input));
}

/// The input is a `tsconfig.json`.
pub fn tsconfig(input: &[u8]) {
    let input = &expanded(input);
    let language = Language::from_name("JSON with Comments").expect("the language is known");
    _ = capped(input, 64, || ParsedFile::parse(language, input));
}

/// The input is a Jupyter notebook, which is indexed and shown.
pub fn notebook(input: &[u8]) {
    let input = &expanded(input);
    let text = String::from_utf8_lossy(input);
    capped(input, 8, || fuzzing::notebook(&text));
    capped(input, 256, || previews::notebook(&text));
}

/// The input is a Markdown document.
pub fn markdown(input: &[u8]) {
    let input = &expanded(input);
    capped(input, 256, || previews::markdown(&String::from_utf8_lossy(input)));
}

/// The fields are the content of one file, and a SCIP index.
pub fn scip(input: &[u8]) {
    let input = &expanded(input);
    let [content, index] = crate::fields(input);
    let size_bytes = content.len() as u64;
    let text = decode(content, None).into_string();
    let mut file = text.map(|text| CommitFile { object: "0".repeat(40), size_bytes, text });
    let mut take_file = |_: &[u8], _: u64| Ok(file.take());
    // Empty metadata comes first, so that the index is not decompressed: the caps are for its plain size.
    _ = capped(input, 64, || build(&[b"\x0a\x00".as_slice(), index], "", None, &mut take_file));
}
