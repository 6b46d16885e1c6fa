-- Repository sets and saved searches. Each table has the same columns in SQLite.

CREATE TABLE IF NOT EXISTS codesearch_saved_items (
    -- 'set' or 'search'.
    kind TEXT NOT NULL,
    tenant TEXT NOT NULL,
    owner TEXT NOT NULL,
    name TEXT NOT NULL,
    description TEXT NOT NULL,
    -- JSON for a set; the query for a search.
    definition TEXT NOT NULL,
    -- JSON; empty if the item is private.
    sharing TEXT NOT NULL,
    updated_at BIGINT NOT NULL,
    PRIMARY KEY (kind, tenant, owner, name)
);

CREATE INDEX IF NOT EXISTS codesearch_saved_items_name ON codesearch_saved_items (name);

CREATE TABLE IF NOT EXISTS codesearch_default_sets (
    tenant TEXT NOT NULL,
    principal TEXT NOT NULL,
    -- '@owner/name'. The row outlives the set, so that searches can report that it is gone.
    set_name TEXT NOT NULL,
    PRIMARY KEY (tenant, principal)
);
