-- The single server that `aeterna cluster import` copies into this database. The table has at most one row.
CREATE TABLE codesearch_import (
    id           BIGINT PRIMARY KEY NOT NULL CHECK (id = 1),
    folder       TEXT NOT NULL,
    cold_storage TEXT NOT NULL,
    -- Identifies the state of the server's catalog that was copied. NULL until the import has finished.
    stamp        TEXT
);
