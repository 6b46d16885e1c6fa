//! Weights and parameters of the ranking of questions. They were fitted only to the tuning half of the repositories of
//! `cargo xtask bench questions`.

macro_rules! signals {
    ($($(#[doc = $doc:literal])+ $name:ident = $weight:literal;)*) => {
        /// Evidence that a document answers a question. Most values are between 0 and 1.
        #[derive(Default)]
        pub(super) struct Signals {
            $($(#[doc = $doc])+ pub(super) $name: f32,)*
        }

        impl Signals {
            /// Returns the weighted sum.
            pub(super) fn score(&self) -> f32 {
                0.0 $(+ $weight * self.$name)*
            }
        }
    };
}

macro_rules! parameters {
    ($($(#[doc = $doc:literal])+ $name:ident = $value:literal;)*) => {
        pub(super) struct Parameters {
            $($(#[doc = $doc])+ pub(super) $name: f32,)*
        }

        pub(super) const PARAMETERS: Parameters = Parameters { $($name: $value,)* };
    };
}

signals! {
    /// BM25 of the best passage.
    passage = 5.0;
    /// BM25 of the next two passages.
    more_passages = 1.0;
    /// BM25 of the whole file.
    file = 6.0;
    /// Terms anywhere in the text.
    coverage = 1.0;
    /// Terms in the opening of the file.
    opening = 0.5;
    /// Terms in the best line.
    line = 1.0;
    /// Neighbouring terms of the question that are adjacent in the text.
    adjacent = 1.0;
    /// Terms in the names of definitions, by their frequency.
    definitions = 2.0;
    /// Terms in the names of types.
    types = 1.0;
    /// Terms in the best name of a type, times their share of that name.
    type_name = 1.0;
    /// The same for functions.
    function_name = 1.0;
    /// The same for other definitions.
    other_name = 0.0;
    /// A type has a name that the question contains.
    named_type = 4.0;
    /// A function has such a name.
    named_function = 2.0;
    /// Another definition has such a name.
    named_other = 1.0;
    /// The file has such a name.
    named_file = 1.0;
    /// Terms in the file's name.
    file_name = 2.0;
    /// Share of the file's name that terms cover.
    file_name_share = 1.0;
    /// Product of the previous two.
    file_name_fit = 1.0;
    /// Terms in the name of the file's folder.
    parent_folder = 0.5;
    /// Terms anywhere in the path.
    path = 2.0;
    /// Logarithm of the file's size.
    size = 0.3;
    /// Logarithm of the number of folders in the path.
    depth = -0.3;
    /// The file stands for its folder, like `mod.rs`.
    folder_file = -0.5;
    /// The file is a C header.
    header = -0.3;
    /// The file is a test.
    test = -3.5;
    /// The file is an example, a benchmark or a mock.
    example = -2.0;
    /// The file is documentation.
    documentation = -3.0;
    /// The file is neither code nor documentation.
    data = -3.0;
    /// The file is vendored.
    vendored = -2.0;
    /// The file is generated.
    generated = -2.0;
    /// The file is kept for earlier versions.
    legacy = -1.0;
}

parameters! {
    /// Strength of another form of a term, such as `router` for `routing`. The term itself has 1.
    other_form = 0.8;
    /// Strength of a longer word that begins like the term.
    prefix = 0.35;
    /// Strength of a word with which the term begins, such as `auth` for `authentication`.
    abbreviation = 0.5;
    /// Strength of a term at the end of a longer word.
    infix = 0.35;
    /// Factor for a word that questions about any code contain.
    generic_word = 0.6;
    /// Factor for a word in a name.
    name_word = 1.1;
    /// Factor for a word that the question repeats.
    repeated_word = 1.2;
    /// Loss of weight for each term before a term.
    later_word = 0.03;
    /// Weight of a name such as `TimerWheel` among other words. A name on its own has 1.
    compound_name = 0.5;
    /// Weight of a name such as `Timer` among other words.
    capitalised_name = 0.25;
    /// Weight of `a` in `a::b`.
    qualifying_name = 0.2;
    /// Factor for a definition whose name differs in case.
    other_case = 0.5;
    /// Exponent of a term's rarity, for text.
    rarity = 1.0;
    /// Exponent of a term's rarity, for paths.
    path_rarity = 0.5;
    /// Rarity of a term that is everywhere.
    least_rarity = 0.2;
    /// Added to the frequency of a term, which limits the weight of the rarest.
    smoothing = 1.5;
    /// Maximum length of a passage, in bytes.
    longest_passage = 1500.0;
    /// BM25's *k1* for passages.
    passage_saturation = 1.0;
    /// BM25's *b* for passages.
    passage_length = 0.4;
    /// Factor for the beginning of a long passage, when the part to show is chosen.
    passage_beginning = 1.3;
    /// BM25's *k1* for files.
    file_saturation = 3.0;
    /// BM25's *b* for files.
    file_length = 0.6;
    /// BM25's *k1* for adjacent terms.
    pair_saturation = 2.0;
    /// BM25's *k1* for terms in the names of definitions.
    definition_saturation = 1.5;
    /// Further occurrences that a term in the name of a definition counts for in its passage.
    defined_word = 1.5;
    /// Factor for a definition that is neither a type nor a function.
    other_definition = 0.3;
    /// Estimate: terms in the document's best unit.
    estimated_unit = 6.0;
    /// Estimate: terms by the share of its units that have them.
    estimated_spread = 6.0;
    /// Estimate: terms in its best unit, times the document's share of that unit.
    estimated_share = 3.0;
    /// Estimate: terms in the file's name.
    estimated_name = 9.0;
    /// Estimate: terms in the names of its folders.
    estimated_folder = 3.0;
    /// Estimate: neighbouring terms that are together the name of a definition.
    estimated_definition = 3.0;
    /// Estimate: a definition has a name that the question contains.
    estimated_named = 8.0;
}
