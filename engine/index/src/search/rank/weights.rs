//! Weights of the parts of a document's score.

/// Factor for the definition of a word if it is a member of a type.
pub(super) const MEMBER: f32 = 0.8;
/// Factor for the definition of a word if it is inside a function.
pub(super) const LOCAL: f32 = 0.7;
/// Factor for the definition of a word if it is not public.
pub(super) const PRIVATE: f32 = 0.75;
/// Factor for the definition of a word that was typed with capitals, if its case differs.
pub(super) const OTHER_CASE: f32 = 0.7;
/// Factor for the definition of a word that was typed without the capitals of its name.
pub(super) const UNTYPED_CAPITALS: f32 = 0.9;
/// Another word of the query is the name of the folder in which a word is defined, as in `sort Slice`.
pub(super) const PACKAGE: f32 = 3.0;
/// All words of the query in a row are the name of a type, as in `udp transport`.
pub(super) const SPELLED_TYPE: f32 = 4.0;
/// All of several words are in one line, or in the name, the container and the path of one definition.
pub(super) const ALL_WORDS: f32 = 7.0;
/// Factor for [`ALL_WORDS`] if a word of the line is only a part of a longer one.
pub(super) const PART_OF_WORD: f32 = 0.6;
/// The name of a definition equals the value of `sym:`. It outweighs everything that favours a longer name.
pub(super) const EXACT_SYMBOL: f32 = 16.0;
/// Factor for the score of a test, an example or a mock, which repeat the names of the code that they use.
pub(super) const TEST_OR_EXAMPLE: f32 = 0.7;

macro_rules! weights {
    ($($(#[doc = $doc:literal])+ $name:ident = $default:literal;)*) => {
        /// Weights of the parts of a document's score. The defaults rank best; other values serve programs that search
        /// for better ones.
        #[derive(Clone, Copy, Debug, PartialEq)]
        pub struct Weights {
            $($(#[doc = $doc])+ pub $name: f32,)*
        }

        impl Default for Weights {
            fn default() -> Self {
                Self { $($name: $default,)* }
            }
        }

        impl Weights {
            /// Returns a reference to each weight with its name.
            pub fn each(&mut self) -> Vec<(&'static str, &mut f32)> {
                vec![$((stringify!($name), &mut self.$name),)*]
            }
        }
    };
}

weights! {
    /// The definition's name is the word.
    definition = 6.0;
    /// The definition's name begins with the word.
    definition_prefix = 2.2;
    /// The definition's name contains the word.
    definition_part = 1.4;
    /// The definition's name consists of several words of the query in a row.
    joined = 6.0;
    /// The definition's name contains several words of the query in a row.
    joined_part = 3.0;
    /// The file's name without its extension consists of several words of the query in a row.
    joined_stem = 2.5;
    /// Factor for a definition of the kind that a keyword such as `fn` asks for.
    declared = 1.5;
    /// Factor for a definition of another kind than the keyword asks for.
    other_kind = 0.5;
    /// The enclosing definition's name contains another word of the query.
    container = 2.0;
    /// The match is a whole word.
    whole_word = 1.0;
    /// The match is at the beginning or at the end of a word.
    word_edge = 0.4;
    /// The file's name without its extension is the word.
    stem = 3.0;
    /// The file's name contains the word.
    base_name = 1.2;
    /// A folder's name is the word.
    folder_name = 1.5;
    /// A folder's name contains the word.
    folder = 0.5;
    /// Factor for a file or folder name in which the match is only a part of a word.
    word_part = 0.5;
    /// Two words of the query are next to each other.
    adjacent = 2.5;
    /// Two words of the query are in the same line.
    same_line = 1.5;
    /// Two words of the query are at most three lines apart.
    near = 0.7;
    /// The file is vendored.
    vendored = -2.0;
    /// The file is generated.
    generated = -2.0;
    /// The file is a test.
    test = -1.5;
    /// The file is an example, a benchmark or a mock.
    example = -1.5;
    /// The file is documentation.
    documentation = -0.8;
    /// Per folder in the path.
    depth = -0.05;
    /// Per natural logarithm of the number of matches.
    count = 0.12;
}
