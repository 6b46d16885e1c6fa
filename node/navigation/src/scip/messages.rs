//! The messages of `scip.proto` of which more fields are read than `aeterna_proto::scip` has. The public structs there
//! cannot get new fields.
//!
//! These fields are skipped, because no answer has a place for them: enclosing ranges and symbols, kinds, display
//! names, diagnostics, syntax kinds, the documentation of single occurrences, and relationships to type definitions.

use aeterna_proto::scip::Signature;
use prost::Message;

#[derive(Message)]
pub(crate) struct Occurrence {
    /// The deprecated form: line, column and end column, or line, column, end line and end column.
    #[prost(int32, repeated, tag = "1")]
    range: Vec<i32>,
    #[prost(string, tag = "2")]
    pub symbol: String,
    #[prost(int32, tag = "3")]
    symbol_roles: i32,
    #[prost(message, optional, tag = "8")]
    single_line_range: Option<SingleLineRange>,
    #[prost(message, optional, tag = "9")]
    multi_line_range: Option<MultiLineRange>,
}

#[derive(Message)]
struct SingleLineRange {
    #[prost(int32, tag = "1")]
    line: i32,
    #[prost(int32, tag = "2")]
    start_character: i32,
    #[prost(int32, tag = "3")]
    end_character: i32,
}

#[derive(Message)]
struct MultiLineRange {
    #[prost(int32, tag = "1")]
    start_line: i32,
    #[prost(int32, tag = "2")]
    start_character: i32,
    #[prost(int32, tag = "3")]
    end_line: i32,
    #[prost(int32, tag = "4")]
    end_character: i32,
}

impl Occurrence {
    pub(crate) fn is_definition(&self) -> bool {
        self.symbol_roles & 1 == 1
    }

    /// Returns the line, column, end line and end column, from 0. A typed range takes precedence.
    pub(crate) fn position(&self) -> Option<[i32; 4]> {
        match (&self.single_line_range, &self.multi_line_range, &self.range[..]) {
            (Some(at), ..) => Some([at.line, at.start_character, at.line, at.end_character]),
            (_, Some(at), _) => {
                Some([at.start_line, at.start_character, at.end_line, at.end_character])
            }
            (.., &[line, start, end]) => Some([line, start, line, end]),
            (.., range) => range.try_into().ok(),
        }
    }
}

#[derive(Message)]
pub(crate) struct SymbolInformation {
    #[prost(string, tag = "1")]
    pub symbol: String,
    #[prost(string, repeated, tag = "3")]
    pub documentation: Vec<String>,
    #[prost(message, repeated, tag = "4")]
    pub relationships: Vec<Relationship>,
    #[prost(message, optional, tag = "7")]
    pub signature_documentation: Option<Signature>,
}

#[derive(Message)]
pub(crate) struct Relationship {
    #[prost(string, tag = "1")]
    pub symbol: String,
    /// Whether the references to each of the two symbols include those to the other.
    #[prost(bool, tag = "2")]
    pub is_reference: bool,
    #[prost(bool, tag = "3")]
    pub is_implementation: bool,
    /// Whether the definitions of `symbol` also define the described symbol.
    #[prost(bool, tag = "5")]
    pub is_definition: bool,
}
