-- Attempts at some work on a repository that began and did not end, because their node was killed.
CREATE TABLE codesearch_attempts (
    repository_id UUID NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    work TEXT NOT NULL,
    unfinished BIGINT NOT NULL,
    -- Those of them that ran alone.
    blamed BIGINT NOT NULL,
    PRIMARY KEY (repository_id, work)
);

-- JSON object with some ancestors of each indexed commit, for mirrors that lack the commit.
CREATE TABLE codesearch_ancestors (
    repository_id UUID PRIMARY KEY NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    ancestors TEXT NOT NULL
);

-- Counts the changes of the credentials in cold storage, so that all nodes read them soon. It has at most one row.
CREATE TABLE codesearch_credential_changes (
    id BIGINT PRIMARY KEY NOT NULL,
    changes BIGINT NOT NULL
);
