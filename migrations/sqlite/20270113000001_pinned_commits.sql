-- Commits outside a repository's indexed history that are fetched because another repository pins them.
CREATE TABLE IF NOT EXISTS codesearch_pinned_commits (
    repository_id BLOB NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    commit_id TEXT NOT NULL,
    -- Orders the rows of a repository by their last request.
    serial_number BIGINT NOT NULL,
    PRIMARY KEY (repository_id, commit_id)
);
