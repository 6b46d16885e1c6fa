-- Uploaded SCIP indexes. Each table has the same columns in SQLite.

CREATE TABLE IF NOT EXISTS codesearch_scip_uploads (
    id UUID PRIMARY KEY NOT NULL,
    repository_id UUID NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    commit_id TEXT NOT NULL,
    -- The folder in which the indexer ran; empty for the repository's root.
    root TEXT NOT NULL,
    indexer TEXT NOT NULL,
    files BIGINT NOT NULL,
    text_bytes BIGINT NOT NULL,
    stored_bytes BIGINT NOT NULL,
    created_at BIGINT NOT NULL
);

CREATE INDEX IF NOT EXISTS codesearch_scip_uploads_repository ON codesearch_scip_uploads (repository_id);

-- The compressed data of an upload. Rows never change.
CREATE TABLE IF NOT EXISTS codesearch_scip_blocks (
    upload_id UUID NOT NULL REFERENCES codesearch_scip_uploads (id) ON DELETE CASCADE,
    number BIGINT NOT NULL,
    data BYTEA NOT NULL,
    PRIMARY KEY (upload_id, number)
);
