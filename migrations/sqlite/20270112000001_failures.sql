-- The first failed update of a repository since its last success.
CREATE TABLE codesearch_failures (
    repository_id BLOB PRIMARY KEY NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    since BIGINT NOT NULL,
    -- The row is void unless the repository has the same value, because nodes of earlier releases delete none.
    indexed_at BIGINT
);

-- The repositories that are kept as they were last indexed.
CREATE TABLE codesearch_unfollowed (
    repository_id BLOB PRIMARY KEY NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE
);
