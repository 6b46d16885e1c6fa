//! The rows that statements return, and the types that their columns are read as.

use aeterna_index::RepositoryId;
use sqlx::postgres::{PgRow, Postgres};
use sqlx::sqlite::{Sqlite, SqliteRow};
use sqlx::{ColumnIndex, Decode, Row as _, Type};
use time::OffsetDateTime;
use uuid::Uuid;

use crate::{CatalogError, time_of};

pub(super) enum DriverRow {
    Sqlite(SqliteRow),
    Postgres(PgRow),
}

pub(crate) struct Row {
    pub(super) columns: DriverRow,
    pub(super) action: &'static str,
}

impl Row {
    /// Reads the column with a name or at a position.
    pub(crate) fn get<T: Column>(
        &self,
        column: impl ColumnIndex<SqliteRow> + ColumnIndex<PgRow>,
    ) -> Result<T, CatalogError> {
        let stored = match &self.columns {
            DriverRow::Sqlite(row) => row.try_get::<T::Stored, _>(column),
            DriverRow::Postgres(row) => row.try_get::<T::Stored, _>(column),
        };
        T::from_stored(stored.map_err(CatalogError::database(self.action))?)
    }
}

/// A type that is read from one column.
pub(crate) trait Column: Sized + Send + 'static {
    type Stored: for<'r> Decode<'r, Sqlite>
        + for<'r> Decode<'r, Postgres>
        + Type<Sqlite>
        + Type<Postgres>;

    fn from_stored(stored: Self::Stored) -> Result<Self, CatalogError>;
}

impl<T: Column> Column for Option<T> {
    type Stored = Option<T::Stored>;

    fn from_stored(stored: Self::Stored) -> Result<Self, CatalogError> {
        stored.map(T::from_stored).transpose()
    }
}

/// A time in sqlx's table of migrations. The catalog's own times are milliseconds.
pub(crate) struct Timestamp(pub(crate) OffsetDateTime);

macro_rules! columns {
    ($($kind:ty = |$name:ident: $stored:ty| $value:expr;)*) => {$(
        impl Column for $kind {
            type Stored = $stored;

            fn from_stored($name: $stored) -> Result<Self, CatalogError> {
                Ok($value)
            }
        }
    )*};
}

columns! {
    bool = |flag: bool| flag;
    i32 = |number: i32| number;
    i64 = |number: i64| number;
    u32 = |number: i64| u32::try_from(number.max(0)).unwrap_or(u32::MAX);
    u64 = |number: i64| u64::try_from(number).unwrap_or(0);
    String = |text: String| text;
    Vec<u8> = |bytes: Vec<u8>| bytes;
    // An unreadable list is empty.
    Vec<String> = |json: String| serde_json::from_str(&json).unwrap_or_default();
    Uuid = |id: Uuid| id;
    RepositoryId = |id: Uuid| RepositoryId(id);
    OffsetDateTime = |millis: i64| time_of(millis);
    Timestamp = |at: OffsetDateTime| Timestamp(at);
}

/// A type that is read from a row.
pub(crate) trait Decoded: Sized + Send + 'static {
    fn decode(row: &Row) -> Result<Self, CatalogError>;
}

impl<T: Column> Decoded for T {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        row.get(0)
    }
}

/// An unreadable row does not fail its statement.
impl<T: Decoded> Decoded for Result<T, CatalogError> {
    fn decode(row: &Row) -> Result<Self, CatalogError> {
        Ok(T::decode(row))
    }
}

macro_rules! tuples {
    ($(($($kind:ident $position:literal),*))*) => {$(
        impl<$($kind: Column),*> Decoded for ($($kind),*) {
            fn decode(row: &Row) -> Result<Self, CatalogError> {
                Ok(($(row.get::<$kind>($position)?),*))
            }
        }
    )*};
}

tuples! {
    (A 0, B 1)
    (A 0, B 1, C 2)
    (A 0, B 1, C 2, D 3)
    (A 0, B 1, C 2, D 3, E 4)
    (A 0, B 1, C 2, D 3, E 4, F 5)
    (A 0, B 1, C 2, D 3, E 4, F 5, G 6)
}

/// Declares a struct whose fields are read from the columns with their names.
macro_rules! row {
    (
        $(#[$attribute:meta])* $visibility:vis struct $row:ident {
            $($(#[$of_field:meta])* $field_visibility:vis $field:ident: $kind:ty,)*
        }
    ) => {
        $(#[$attribute])* $visibility struct $row {
            $($(#[$of_field])* $field_visibility $field: $kind,)*
        }

        impl $crate::database::sql::Decoded for $row {
            fn decode(row: &$crate::database::sql::Row) -> Result<Self, $crate::CatalogError> {
                Ok(Self { $($field: row.get(stringify!($field))?,)* })
            }
        }
    };
}
pub(crate) use row;

/// Like [`row!`], and implements [`sqlx::FromRow`], which sqlx's own queries need.
macro_rules! sqlx_row {
    (
        $(#[$attribute:meta])* pub struct $row:ident {
            $($(#[$of_field:meta])* $field_visibility:vis $field:ident: $kind:ty,)*
        }
    ) => {
        $crate::database::sql::row! {
            $(#[$attribute])* pub struct $row {
                $($(#[$of_field])* $field_visibility $field: $kind,)*
            }
        }

        impl<'r, R> sqlx::FromRow<'r, R> for $row
        where
            R: sqlx::Row,
            &'static str: sqlx::ColumnIndex<R>,
            bool: sqlx::Type<R::Database> + sqlx::Decode<'r, R::Database>,
            i64: sqlx::Type<R::Database> + sqlx::Decode<'r, R::Database>,
            String: sqlx::Type<R::Database> + sqlx::Decode<'r, R::Database>,
            uuid::Uuid: sqlx::Type<R::Database> + sqlx::Decode<'r, R::Database>,
        {
            fn from_row(row: &'r R) -> Result<Self, sqlx::Error> {
                Ok(Self { $($field: row.try_get(stringify!($field))?,)* })
            }
        }
    };
}
pub(crate) use sqlx_row;
