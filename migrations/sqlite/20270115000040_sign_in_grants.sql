-- The tokens with which GitHub or the identity provider is asked about a person, one row for each sign-in.
-- Times are milliseconds since 1970 in UTC.
-- The table has the same columns in PostgreSQL.

CREATE TABLE IF NOT EXISTS codesearch_sign_in_grants (
    -- SHA-256 in hex. For a session, that of its cookie.
    id TEXT PRIMARY KEY NOT NULL,
    tenant TEXT NOT NULL,
    principal TEXT NOT NULL,
    -- JSON object: the encrypted tokens, and the times of the last and the next check.
    state TEXT NOT NULL,
    created_at BIGINT NOT NULL,
    -- The end of the sign-in. After it, the row stays only if it is the person's newest.
    held_until BIGINT NOT NULL
);

CREATE INDEX IF NOT EXISTS codesearch_sign_in_grants_person ON codesearch_sign_in_grants (tenant, principal, created_at);
