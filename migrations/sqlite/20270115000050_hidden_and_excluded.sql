-- Removed rows of codesearch_repositories whose data is kept, because a connection removed them and no person did.
CREATE TABLE IF NOT EXISTS codesearch_hidden (
    repository_id BLOB PRIMARY KEY REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    -- The repository whose part, issues or pull requests the row holds; otherwise the row itself.
    head_id BLOB NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    -- The other columns describe the head. Its connection may be gone.
    tenant TEXT NOT NULL,
    url_key TEXT NOT NULL,
    connection_id BLOB NOT NULL,
    -- Host, port and path of the forge; empty for a list of URLs.
    forge TEXT NOT NULL,
    forge_id TEXT NOT NULL,
    hidden_at BIGINT NOT NULL,
    -- The value of codesearch_clock.steady at which it is deleted; NULL if only a person may delete it.
    expires_at BIGINT
);

CREATE INDEX IF NOT EXISTS codesearch_hidden_head ON codesearch_hidden (head_id);
CREATE INDEX IF NOT EXISTS codesearch_hidden_url ON codesearch_hidden (tenant, url_key);
CREATE INDEX IF NOT EXISTS codesearch_hidden_on_forge ON codesearch_hidden (tenant, forge, forge_id);

-- Repositories of forges that a person has removed, with each URL that they have had since. No connection adds them.
CREATE TABLE IF NOT EXISTS codesearch_excluded (
    tenant TEXT NOT NULL,
    forge TEXT NOT NULL,
    forge_id TEXT NOT NULL,
    url_key TEXT NOT NULL,
    PRIMARY KEY (tenant, forge, forge_id, url_key)
);

CREATE INDEX IF NOT EXISTS codesearch_excluded_url ON codesearch_excluded (tenant, url_key);

-- The key of the entry's URL, while codesearch_excluded keeps the entry from being added.
ALTER TABLE codesearch_connected ADD COLUMN excluded_key TEXT;
