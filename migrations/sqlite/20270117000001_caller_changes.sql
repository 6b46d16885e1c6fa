-- In PostgreSQL, the log by which nodes keep a copy of the tokens, sessions and sign-ins for outages. SQLite has no
-- outages, so the table stays empty.
CREATE TABLE codesearch_caller_changes (
    number INTEGER PRIMARY KEY,
    stamp BIGINT NOT NULL,
    token_id BLOB,
    session_hash TEXT,
    tenant TEXT,
    principal TEXT
);
