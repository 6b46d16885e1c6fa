//! The values that statements take.

use sqlx::error::BoxDynError;
use sqlx::postgres::{PgArguments, Postgres};
use sqlx::sqlite::{Sqlite, SqliteArguments};
use sqlx::{Arguments, Encode, Type};

/// The values of `$1`, `$2` and so on. PostgreSQL gets the type of each, also of a `None`.
pub(crate) type Values<'a> = &'a [&'a dyn Value];

pub(crate) trait Value: Sync {
    fn add_for_sqlite(&self, to: &mut SqliteArguments) -> Result<(), BoxDynError>;
    fn add_for_postgres(&self, to: &mut PgArguments) -> Result<(), BoxDynError>;
}

impl<'q, T> Value for T
where
    T: Encode<'q, Sqlite> + Encode<'q, Postgres> + Type<Sqlite> + Type<Postgres> + Sync,
{
    fn add_for_sqlite(&self, to: &mut SqliteArguments) -> Result<(), BoxDynError> {
        Arguments::add(to, self)
    }

    fn add_for_postgres(&self, to: &mut PgArguments) -> Result<(), BoxDynError> {
        Arguments::add(to, self)
    }
}

/// Neither database has unsigned numbers.
pub(crate) fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

pub(crate) struct Each<T>(Vec<T>);

/// Fills one placeholder for each item.
pub(crate) fn each<T>(items: impl IntoIterator<Item = T>) -> Each<T> {
    Each(items.into_iter().collect())
}

impl<T: Value> Value for Each<T> {
    fn add_for_sqlite(&self, to: &mut SqliteArguments) -> Result<(), BoxDynError> {
        self.0.iter().try_for_each(|item| T::add_for_sqlite(item, to))
    }

    fn add_for_postgres(&self, to: &mut PgArguments) -> Result<(), BoxDynError> {
        self.0.iter().try_for_each(|item| T::add_for_postgres(item, to))
    }
}
