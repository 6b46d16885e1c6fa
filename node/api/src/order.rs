//! The parameter `order` of a search, which the released [`SearchParameters`] cannot get as a field.

use std::borrow::Cow;
use std::fmt;

use aeterna_query::Query;
use serde::de::value::{MapAccessDeserializer, StringDeserializer};
use serde::de::{DeserializeSeed, Error, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{IntoParams, PartialSchema, ToSchema};

use crate::search::SearchParameters;

const ORDER: &str = "order";

/// Which commits of `type:diff` and `type:commit` come first; default `newest`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Order {
    #[default]
    Newest,
    Oldest,
}

impl Order {
    pub fn of(query: &Query) -> Self {
        if query.is_oldest_first() { Self::Oldest } else { Self::Newest }
    }

    pub fn applied_to(self, query: Query) -> Query {
        query.with_oldest_first(self == Self::Oldest)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// Describes the parameter in the OpenAPI document.
#[derive(Debug, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct OrderParameter {
    /// Which commits of `type:diff` and `type:commit` come first; default `newest`. Repeat it with a cursor.
    #[param(inline)]
    pub order: Option<Order>,
}

/// All parameters of a search. The default order is not written, as earlier releases refuse the parameter.
#[derive(Clone, Debug, Default, Serialize)]
pub struct OrderedSearch {
    #[serde(flatten)]
    pub parameters: SearchParameters,
    #[serde(skip_serializing_if = "is_default")]
    pub order: Order,
}

impl OrderedSearch {
    pub fn new(parameters: SearchParameters, order: Order) -> Self {
        Self { parameters, order }
    }
}

impl PartialSchema for OrderedSearch {
    fn schema() -> RefOr<Schema> {
        let mut schema = SearchParameters::schema();
        if let RefOr::T(Schema::Object(object)) = &mut schema {
            object.properties.insert(ORDER.to_owned(), Order::schema());
        }
        schema
    }
}

impl ToSchema for OrderedSearch {
    fn name() -> Cow<'static, str> {
        SearchParameters::name()
    }

    fn schemas(schemas: &mut Vec<(String, RefOr<Schema>)>) {
        SearchParameters::schemas(schemas);
    }
}

// With `#[serde(flatten)]`, unknown fields would be accepted, and numbers in URLs refused.
impl<'de> Deserialize<'de> for OrderedSearch {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Fields)
    }
}

struct Fields;

impl<'de> Visitor<'de> for Fields {
    type Value = OrderedSearch;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the parameters of a search")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<OrderedSearch, A::Error> {
        let mut rest = WithoutOrder { map, order: None };
        let parameters = SearchParameters::deserialize(MapAccessDeserializer::new(&mut rest))?;
        Ok(OrderedSearch::new(parameters, rest.order.unwrap_or_default()))
    }
}

struct WithoutOrder<A> {
    map: A,
    order: Option<Order>,
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for WithoutOrder<A> {
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, A::Error> {
        while let Some(key) = self.map.next_key::<String>()? {
            if key != ORDER {
                return seed.deserialize(StringDeserializer::<A::Error>::new(key)).map(Some);
            }
            if self.order.is_some() {
                return Err(A::Error::duplicate_field(ORDER));
            }
            self.order = self.map.next_value()?;
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}
