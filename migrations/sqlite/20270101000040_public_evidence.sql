-- The last finding on whether anyone may read the repository at a URL. Only servers with visitors write it.
CREATE TABLE codesearch_public_evidence (
    tenant TEXT NOT NULL,
    -- As in codesearch_repositories; for a local repository, its path.
    url_key TEXT NOT NULL,
    url TEXT NOT NULL,
    seen_at BIGINT NOT NULL,
    -- 'forge', 'git', 'refusal', 'disk' or 'clone'.
    source TEXT NOT NULL,
    -- The places of a local repository's remotes, as a JSON list.
    origins TEXT NOT NULL DEFAULT '[]',
    PRIMARY KEY (tenant, url_key)
);

-- One row. The version counts the changes of the evidence, except for renewals.
CREATE TABLE codesearch_public_version (
    version BIGINT NOT NULL,
    created_at BIGINT NOT NULL PRIMARY KEY
);

INSERT INTO codesearch_public_version (version, created_at)
VALUES (0, CAST((julianday('now') - 2440587.5) * 86400000 AS BIGINT));
