-- Paths that are left out of the index.
CREATE TABLE IF NOT EXISTS codesearch_exclusions (
    -- A repository or a connection. No foreign key, because a new repository's row is written before the repository.
    owner_id UUID PRIMARY KEY NOT NULL,
    -- JSON list of patterns, as in .gitignore.
    patterns TEXT NOT NULL
);
