-- The last 10,000 changes of rows that the permissions of forges depend on, so that nodes read only these rows again.
-- Triggers write it, and thus also nodes of earlier releases. Each row has the key of one changed row.
-- The table has the same columns in PostgreSQL.
CREATE TABLE codesearch_reader_changes (
    number INTEGER PRIMARY KEY,
    -- Random, because a restored database uses numbers again.
    stamp BIGINT NOT NULL DEFAULT (random()),
    repository_id BLOB,
    connection_id BLOB,
    forge_id TEXT,
    tenant TEXT,
    place TEXT
);

-- A node needs a row to continue from.
INSERT INTO codesearch_reader_changes DEFAULT VALUES;

CREATE TRIGGER codesearch_reader_changes_limit AFTER INSERT ON codesearch_reader_changes BEGIN
    DELETE FROM codesearch_reader_changes WHERE number <= NEW.number - 10000;
END;
