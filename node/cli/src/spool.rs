//! Reads the answer of a search one result at a time, because with `count:all` it may be larger
//! than memory.

use std::fmt;
use std::io::{self, BufReader, Seek, Write};

use aeterna_node_api::search::SearchAnswer;
use serde::de::{
    DeserializeOwned, DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor,
};
use serde::{Deserialize, Deserializer};
use serde_json::{Map, Value};
use tempfile::SpooledTempFile;

use super::CommandError;

/// A buffered search response whose results have not been parsed yet.
#[derive(Debug)]
pub struct SpooledAnswer {
    body: SpooledTempFile,
    /// All fields except the results.
    pub rest: SearchAnswer,
    pub results: u64,
}

impl SpooledAnswer {
    /// Reads all fields except the results.
    pub fn read(mut body: SpooledTempFile) -> Result<Self, CommandError> {
        let mut results = 0;
        let count = |_: IgnoredAny| {
            results += 1;
            Ok(())
        };
        let rest = parse(&mut body, count)?;
        Ok(Self { body, rest, results })
    }

    pub fn each<T: DeserializeOwned>(
        &mut self,
        take: impl FnMut(T) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        parse(&mut self.body, take).map(drop)
    }

    /// Writes the answer unchanged.
    pub fn write_to(&mut self, out: &mut impl Write) -> io::Result<()> {
        self.body.rewind()?;
        io::copy(&mut self.body, out).map(drop)
    }
}

fn parse<T: DeserializeOwned>(
    body: &mut SpooledTempFile,
    mut take: impl FnMut(T) -> Result<(), CommandError>,
) -> Result<SearchAnswer, CommandError> {
    body.rewind()?;
    let mut failure = None;
    let mut take = |one: T| match take(one) {
        Ok(()) => true,
        Err(error) => {
            failure = Some(error);
            false
        }
    };
    let mut json = serde_json::Deserializer::from_reader(BufReader::new(body));
    let rest = Members(&mut take).deserialize(&mut json);
    let answer = rest.and_then(|rest| serde_json::from_value(Value::Object(rest)));
    match failure {
        Some(error) => Err(error),
        None => answer.map_err(|error| {
            CommandError::Other(format!("the server's answer cannot be read: {error}"))
        }),
    }
}

/// A visitor that passes each result of an answer to a function, until the function returns false.
struct Members<'a, T>(&'a mut dyn FnMut(T) -> bool);

impl<'de, T: Deserialize<'de>> DeserializeSeed<'de> for Members<'_, T> {
    type Value = Map<String, Value>;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Self::Value, D::Error> {
        json.deserialize_map(self)
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Members<'_, T> {
    type Value = Map<String, Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the answer of a search")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Self::Value, A::Error> {
        let mut rest = Map::new();
        while let Some(name) = members.next_key::<String>()? {
            let value = match name.as_str() {
                "results" => {
                    members.next_value_seed(Results(&mut *self.0))?;
                    Value::Array(Vec::new())
                }
                _ => members.next_value()?,
            };
            rest.insert(name, value);
        }
        Ok(rest)
    }
}

struct Results<'a, T>(&'a mut dyn FnMut(T) -> bool);

impl<'de, T: Deserialize<'de>> DeserializeSeed<'de> for Results<'_, T> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_seq(self)
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Results<'_, T> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of results")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut results: A) -> Result<(), A::Error> {
        while let Some(one) = results.next_element()? {
            if !(self.0)(one) {
                return Err(A::Error::custom("the reader has ended"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn results_are_read_one_after_another() {
        let count = json!({"value": 2, "relation": "eq"});
        let shards = json!({"total": 1, "answered": 1, "failed": 0});
        let stats = json!({
            "matchCount": count, "lineCount": count, "documentCount": count, "durationMs": 1.5, "shards": shards,
        });
        let answer = json!({
            "results": [1, 2, 3], "stats": stats, "complete": true, "skipped": [], "alerts": [], "nextCursor": "x",
        });
        let mut body = tempfile::spooled_tempfile(10);
        body.write_all(answer.to_string().as_bytes()).unwrap();
        let mut found = SpooledAnswer::read(body).unwrap();
        assert_eq!((found.results, found.rest.next_cursor.as_deref()), (3, Some("x")));
        let mut all = Vec::new();
        found
            .each(|one: u64| {
                all.push(one);
                Ok(())
            })
            .unwrap();
        assert_eq!(all, [1, 2, 3]);
        let stopped = found.each(|_: u64| Err(CommandError::Other("enough".to_owned())));
        assert_eq!(stopped.unwrap_err().to_string(), "enough");
        let mut copy = Vec::new();
        found.write_to(&mut copy).unwrap();
        assert_eq!(copy, answer.to_string().into_bytes());
    }
}
