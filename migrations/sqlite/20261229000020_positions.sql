-- Positions in the results of searches that are too large for a cursor. Each row is one page.
-- Times are milliseconds since 1970 in UTC.
-- Each table has the same columns in PostgreSQL.

CREATE TABLE IF NOT EXISTS codesearch_positions (
    -- Tenant and principal of the caller.
    owner TEXT NOT NULL,
    id BIGINT NOT NULL,
    -- Id of the page before, unless this row covers all earlier pages.
    parent BIGINT,
    -- Number of results and pages up to here. It is larger than that of the parent.
    size BIGINT NOT NULL,
    -- Hashes of the results of the page.
    results TEXT NOT NULL,
    -- State of the search after the page; cleared when the next page is stored.
    shortcut TEXT,
    expires_at BIGINT NOT NULL,
    PRIMARY KEY (owner, id)
);

CREATE INDEX IF NOT EXISTS codesearch_positions_expires_at ON codesearch_positions (expires_at);
