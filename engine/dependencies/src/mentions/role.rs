//! Tells a name that is data from one that is a word of a text, without knowing the file's format.

use super::place::{Place, QUOTES, is_name_char, starts_with_digit};

/// The characters that end the text before a value, and those that begin the text after it.
const OPENING: [char; 10] = [':', '=', '>', '<', ',', '[', '(', '{', '|', ';'];
const CLOSING: [char; 13] = [':', '=', '>', '<', ',', ']', ')', '}', '|', ';', '#', '{', '\\'];
/// A name with so many plain words around it is in a sentence.
const SENTENCE_WORDS: usize = 3;

/// The part that a name has in its line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// A whole key, as in `a:` and `"a" {`.
    Key,
    /// The whole value of a field, as in `name: a` and `package "a"`.
    Field,
    /// A whole item of a list, or an argument of a call.
    Item,
    /// A word of a command.
    Argument,
    /// A word of a sentence.
    Word,
    /// A folder in a path, the use of a variable, a closing tag, or the language of a block of code.
    Fragment,
}

fn is_plain_word(word: &str) -> bool {
    let word = word.trim_end_matches([',', '.', ')']);
    !word.is_empty() && word.chars().all(char::is_alphabetic)
}

pub(super) fn has_option(text: &str) -> bool {
    let is_option = |word: &str| word.starts_with('-') && word.contains(char::is_alphabetic);
    text.split(' ').skip(1).any(is_option)
}

impl Place<'_> {
    /// `after` is the line after the package.
    pub(super) fn role(&self, after: &str) -> Role {
        let is_continued = after.starts_with(|c| is_name_char(c) || "/@*".contains(c));
        let before = self.before().trim_end_matches(is_name_char);
        let is_marked = ["$", "${", "$(", "</", "```"].iter().any(|end| before.ends_with(end));
        if is_continued || is_marked {
            return Role::Fragment;
        }
        let lead = self.lead();
        let left = lead.trim_end_matches(QUOTES).trim();
        let right = after.trim_start_matches(QUOTES).trim_start();
        let is_quoted =
            ['"', '\''].into_iter().any(|quote| lead.ends_with(quote) && after.starts_with(quote));
        let is_first = matches!(left, "" | "-");
        // The only word before the name is its key, as in `NAME a` and `(package a`.
        let keyword = left.rsplit(['(', '{', '[']).next().unwrap_or(left);
        let has_keyword =
            keyword.starts_with(char::is_alphanumeric) && keyword.chars().all(is_name_char);
        let starts = is_first || has_keyword || left.ends_with(OPENING) || lead.ends_with('\t');
        let is_attribute = lead.ends_with('=') && after.starts_with(' ');
        let ends = right.is_empty() || right.starts_with(CLOSING) || after.starts_with('\t');
        if !(is_quoted || is_attribute || starts && ends) {
            return self.role_among_words(after);
        }
        if right.starts_with([':', '=', '{', '>']) {
            Role::Key
        } else if has_keyword || left.ends_with([':', '=', '>']) {
            Role::Field
        } else {
            Role::Item
        }
    }

    /// The line before the name and its path, group or prefix, in lower case.
    pub(super) fn lead(&self) -> &str {
        self.before().trim_end_matches(|c| is_name_char(c) || "/:@${}".contains(c))
    }

    fn role_among_words(&self, after: &str) -> Role {
        let before = self.start.rsplit([' ', '>']).skip(1).take_while(|word| is_plain_word(word));
        let behind = after.split(' ').skip(1).skip_while(|word| starts_with_digit(word));
        let behind = behind.take_while(|word| is_plain_word(word));
        let count = before.chain(behind).take(SENTENCE_WORDS).count();
        if count == SENTENCE_WORDS && !has_option(after) { Role::Word } else { Role::Argument }
    }
}
