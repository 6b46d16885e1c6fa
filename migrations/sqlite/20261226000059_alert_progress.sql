-- The work of alerts. Times are milliseconds since 1970 in UTC.
-- Each table has the same columns in PostgreSQL.

-- The state of each repository up to which pushes were queued.
CREATE TABLE IF NOT EXISTS codesearch_alert_progress (
    repository_id BLOB PRIMARY KEY NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    -- JSON object: commits by the names of their revisions.
    revisions TEXT NOT NULL,
    -- Copies of the repository's columns. Another time means that a node of an earlier release has indexed it.
    branches TEXT NOT NULL,
    indexed_at BIGINT NOT NULL
);

-- Changes of revisions that are indexed and not evaluated yet.
CREATE TABLE IF NOT EXISTS codesearch_pushes (
    repository_id BLOB NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    number BIGINT NOT NULL,
    revision TEXT NOT NULL,
    -- The former commit. For a new revision, a commit of another one, or NULL if there is none.
    base TEXT,
    is_new BOOLEAN NOT NULL,
    commit_id TEXT NOT NULL,
    indexed_at BIGINT NOT NULL,
    PRIMARY KEY (repository_id, number)
);

-- The last sign-in of each person at the identity provider. Their alerts use its roles and groups.
CREATE TABLE IF NOT EXISTS codesearch_people (
    tenant TEXT NOT NULL,
    principal TEXT NOT NULL,
    -- JSON object.
    caller TEXT NOT NULL,
    signed_in_at BIGINT NOT NULL,
    PRIMARY KEY (tenant, principal)
);
