-- The last 10,000 changes of rows that the permissions of forges depend on, so that nodes read only these rows again.
-- Triggers write it, and thus also nodes of earlier releases. Each row has the key of one changed row.
-- The table has the same columns in SQLite.
CREATE TABLE codesearch_reader_changes (
    number BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    -- Random, because a restored database uses numbers again.
    stamp BIGINT NOT NULL DEFAULT CAST(random() * 9e18 AS BIGINT),
    repository_id UUID,
    connection_id UUID,
    forge_id TEXT,
    tenant TEXT,
    place TEXT
);

-- A node needs a row to continue from.
INSERT INTO codesearch_reader_changes DEFAULT VALUES;

-- The lock numbers the changes in the order of their commits. The triggers are deferred, so it is a transaction's last
-- lock and cannot be part of a deadlock.
CREATE FUNCTION codesearch_log_reader_change() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    changed RECORD;
    logged BIGINT;
BEGIN
    IF TG_OP = 'DELETE' THEN
        changed := OLD;
    ELSE
        changed := NEW;
    END IF;
    PERFORM pg_advisory_xact_lock(hashtext('codesearch_reader_changes'));
    IF TG_TABLE_NAME = 'codesearch_repositories' THEN
        INSERT INTO codesearch_reader_changes (repository_id) VALUES (changed.id) RETURNING number INTO logged;
    ELSIF TG_TABLE_NAME = 'codesearch_restrictions' THEN
        INSERT INTO codesearch_reader_changes (tenant, place) VALUES (changed.tenant, changed.place)
            RETURNING number INTO logged;
    ELSE
        INSERT INTO codesearch_reader_changes (connection_id, forge_id) VALUES (changed.connection_id, changed.forge_id)
            RETURNING number INTO logged;
    END IF;
    -- Not for each row: a long transaction would pass over its own deletions every time.
    IF logged % 100 = 0 THEN
        DELETE FROM codesearch_reader_changes WHERE number <= logged - 10000;
    END IF;
    RETURN NULL;
END
$$;
