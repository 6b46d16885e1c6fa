-- The last 10,000 changes of tokens, sessions and sign-ins, by which each node keeps its copy of them for outages.
-- Triggers write it, and thus also nodes of earlier releases. Each row has the key of one changed row.
-- The table has the same columns in SQLite.
CREATE TABLE codesearch_caller_changes (
    number BIGINT GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    -- Microseconds since 1970, and greater than in the row before. Unlike the number, it also orders the changes before
    -- and after a restore.
    stamp BIGINT NOT NULL,
    token_id UUID,
    session_hash TEXT,
    tenant TEXT,
    principal TEXT
);

-- A node needs a row to continue from.
INSERT INTO codesearch_caller_changes (stamp) VALUES (CAST(EXTRACT(EPOCH FROM clock_timestamp()) * 1000000 AS BIGINT));

-- The lock numbers the changes in the order of their commits. The triggers are deferred, so a transaction takes it after
-- all locks of rows.
CREATE FUNCTION codesearch_log_caller_change() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    changed RECORD;
    entry codesearch_caller_changes;
BEGIN
    IF TG_OP = 'DELETE' THEN
        changed := OLD;
    ELSE
        changed := NEW;
    END IF;
    IF TG_TABLE_NAME = 'codesearch_tokens' THEN
        entry.token_id := changed.id;
    ELSIF TG_TABLE_NAME = 'codesearch_sessions' THEN
        entry.session_hash := changed.hash;
    ELSE
        entry.tenant := changed.tenant;
        entry.principal := changed.principal;
    END IF;
    IF TG_TABLE_NAME = 'codesearch_sign_in_grants' THEN
        entry.session_hash := changed.id;
    END IF;
    PERFORM pg_advisory_xact_lock(hashtext('codesearch_caller_changes'));
    entry.stamp := GREATEST(
        CAST(EXTRACT(EPOCH FROM clock_timestamp()) * 1000000 AS BIGINT),
        (SELECT stamp + 1 FROM codesearch_caller_changes ORDER BY number DESC LIMIT 1));
    INSERT INTO codesearch_caller_changes (stamp, token_id, session_hash, tenant, principal)
        VALUES (entry.stamp, entry.token_id, entry.session_hash, entry.tenant, entry.principal)
        RETURNING number INTO entry.number;
    -- Not for each row: a long transaction would pass over its own deletions every time.
    IF entry.number % 100 = 0 THEN
        DELETE FROM codesearch_caller_changes WHERE number <= entry.number - 10000;
    END IF;
    RETURN NULL;
END
$$;
