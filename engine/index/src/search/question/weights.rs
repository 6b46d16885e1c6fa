//! Weights and parameters of the ranking of questions. They were fitted only to the tuning half of the repositories of
//! `cargo xtask bench questions`. That benchmark has little besides source code, so the weights for kinds of files were
//! chosen on whole checkouts of the same repositories, and those of estimates by searching all of them at once. The
//! weights of meaning and of paths were then fitted to `benches/questions/tuning`, whose questions seldom name their file.

macro_rules! signals {
    ($($(#[doc = $doc:literal])+ $name:ident = $weight:literal;)*) => {
        /// Evidence that a document answers a question. Most values are between 0 and 1.
        #[derive(Default)]
        pub(super) struct Signals {
            $($(#[doc = $doc])+ pub(super) $name: f32,)*
        }

        impl Signals {
            pub(super) fn score(&self) -> f32 {
                let weights = Signals { $($name: $weight,)* };
                0.0 $(+ weights.$name * self.$name)*
            }
        }
    };
}

signals! {
    /// BM25 of the best passage.
    passage = 1.9;
    /// BM25 of the next two passages.
    more_passages = 1.9;
    /// BM25 of the whole file.
    file = 1.9;
    /// BM25 of the whole file with a higher *k1*, so that only a file that repeats the terms often scores high.
    topic = 1.3;
    /// Terms anywhere in the text.
    coverage = 1.6;
    /// Terms in the opening of the file.
    opening = 1.8;
    /// Terms in the best line.
    line = 3.3;
    /// Neighbouring terms of the question that are adjacent in the text.
    adjacent = 0.2;
    /// Terms in the names of definitions, by their frequency.
    definitions = 1.5;
    /// Terms in the names of types.
    types = 0.4;
    /// Terms in the best name of a type, times their share of that name.
    type_name = 2.2;
    /// Terms in the best name of a function, times their share of that name.
    function_name = 2.1;
    /// A type has a name that the question contains.
    named_type = 3.6;
    /// A function has a name that the question contains.
    named_function = 1.6;
    /// Another kind of definition has a name that the question contains.
    named_other = 1.2;
    /// The file has a name that the question contains.
    named_file = 2.3;
    /// Terms in the file's name, times their share of that name. A name that is one common word says little.
    file_name = 2.0;
    /// Terms that the file's name abbreviates.
    abbreviated_name = 2.1;
    /// Terms in the name of the repository.
    repository = 5.0;
    /// Terms in the name of the file's folder.
    parent_folder = 3.2;
    /// Terms anywhere in the path.
    path = 2.2;
    /// Logarithm of the file's size.
    size = 0.3;
    /// Logarithm of the number of folders in the path.
    depth = -0.5;
    /// The file stands for its folder, like `mod.rs`.
    folder_file = -0.8;
    /// The file is a C header, which declares what another file implements.
    header = -2.5;
    /// A test repeats the words of the code that it tests.
    test = -5.5;
    /// The file is an example, a benchmark or a mock.
    example = -3.0;
    /// Prose has more of a question's words than the code that it describes.
    documentation = -5.5;
    /// The file is neither code nor documentation.
    data = -4.5;
    /// A copy of another project's code is seldom what a question means.
    vendored = -4.0;
    /// The source of a generated file is the better answer.
    generated = -4.0;
    /// The file is kept for earlier versions.
    legacy = -1.0;
}

/// Strength of another form of a term, such as `router` for `routing`. The term itself has 1.
pub(super) const OTHER_FORM: f32 = 0.85;
/// Strength of a longer word that begins like the term.
pub(super) const PREFIX: f32 = 0.45;
/// Strength of a word with which the term begins, such as `auth` for `authentication`.
pub(super) const ABBREVIATION: f32 = 0.6;
/// Strength of a term at the end of a longer word.
pub(super) const INFIX: f32 = 0.35;
/// Factor for a generic word, such as "logic", that occurs in questions about any code.
pub(super) const GENERIC_WORD: f32 = 0.6;
/// Factor for a word that is part of an identifier in the question, such as `TimerWheel`.
pub(super) const NAME_WORD: f32 = 1.4;
/// Factor for a word in a path that is also in the name of the repository.
pub(super) const REPOSITORY_WORD: f32 = 0.3;
/// Factor for a word that the question repeats.
pub(super) const REPEATED_WORD: f32 = 1.2;
/// A term's weight is divided by `1 + LATER_WORD * position`, so that later terms count for less.
pub(super) const LATER_WORD: f32 = 0.1;
/// Weight of a name such as `TimerWheel` among other words. A name on its own has 1.
pub(super) const COMPOUND_NAME: f32 = 0.7;
/// Weight of a name such as `Timer` among other words.
pub(super) const CAPITALISED_NAME: f32 = 0.4;
/// Weight of `a` in `a::b`.
pub(super) const QUALIFYING_NAME: f32 = 0.2;
/// Factor for a definition whose name differs in case.
pub(super) const OTHER_CASE: f32 = 0.5;
/// Weight of the cosine between the vectors of the question and of a file.
pub(super) const MEANING: f32 = 28.0;
/// The term score at which its quadratic bonus equals the score itself, when it is combined with the cosine.
pub(super) const STRONG_TERMS: f32 = 15.0;
/// Exponent of a term's rarity, for text.
pub(super) const RARITY: f32 = 0.85;
/// Exponent of a term's rarity, for paths.
pub(super) const PATH_RARITY: f32 = 0.3;
/// Rarity of a term that is everywhere.
pub(super) const LEAST_RARITY: f32 = 0.2;
/// Added to the frequency of a term, which limits the weight of the rarest.
pub(super) const SMOOTHING: f32 = 1.5;
/// Maximum length of a passage, in bytes.
pub(super) const LONGEST_PASSAGE: f32 = 1500.0;
/// BM25's *k1* for passages.
pub(super) const PASSAGE_SATURATION: f32 = 1.0;
/// BM25's *b* for passages.
pub(super) const PASSAGE_LENGTH: f32 = 0.4;
/// Factor for the beginning of a long passage, when the part to show is chosen.
pub(super) const PASSAGE_BEGINNING: f32 = 1.3;
/// BM25's *k1* for files.
pub(super) const FILE_SATURATION: f32 = 3.0;
/// BM25's *b* for files.
pub(super) const FILE_LENGTH: f32 = 0.6;
/// Factor for [`FILE_SATURATION`] in the signal `topic`.
pub(super) const TOPIC_SATURATION: f32 = 6.0;
/// BM25's *k1* for adjacent terms.
pub(super) const PAIR_SATURATION: f32 = 2.0;
/// BM25's *k1* for terms in the names of definitions.
pub(super) const DEFINITION_SATURATION: f32 = 1.5;
/// A term in the name of a definition counts as this many extra occurrences in its passage.
pub(super) const DEFINED_WORD: f32 = 1.5;
/// Factor for a definition that is neither a type nor a function.
pub(super) const OTHER_DEFINITION: f32 = 0.3;
/// Estimate: terms in the document's best unit.
pub(super) const ESTIMATED_UNIT: f32 = 6.0;
/// Estimate: terms, weighted by the share of the document's units that contain them.
pub(super) const ESTIMATED_SPREAD: f32 = 6.0;
/// Estimate: terms in its best unit, times the document's share of that unit.
pub(super) const ESTIMATED_SHARE: f32 = 1.5;
/// Estimate: terms in the file's name.
pub(super) const ESTIMATED_NAME: f32 = 11.0;
/// Estimate: terms in the names of its folders.
pub(super) const ESTIMATED_FOLDER: f32 = 4.0;
/// Estimate: terms in the name of its repository.
pub(super) const ESTIMATED_REPOSITORY: f32 = 8.0;
/// Estimate: neighbouring terms that are together the name of a definition.
pub(super) const ESTIMATED_DEFINITION: f32 = 3.0;
/// Estimate: a definition has a name that the question contains.
pub(super) const ESTIMATED_NAMED: f32 = 8.0;
