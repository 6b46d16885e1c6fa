-- Links between people and their accounts on forges. Each table has the same columns in SQLite.

CREATE TABLE codesearch_account_links (
    tenant TEXT NOT NULL,
    -- In lower case.
    principal TEXT NOT NULL,
    -- Host, port and base path, such as 'git.example.com'.
    forge TEXT NOT NULL,
    -- The forge's id of the account. NULL until the forge lists a login name that a claim gave.
    account_id TEXT,
    -- The account's name when it was linked.
    login TEXT NOT NULL,
    -- person, claim, signIn or administrator.
    source TEXT NOT NULL,
    created_at BIGINT NOT NULL,
    created_by TEXT NOT NULL,
    PRIMARY KEY (tenant, principal, forge)
);

-- One row, which each change of a link rewrites. The stamp is no counter, because a restored database would repeat that.
CREATE TABLE codesearch_link_changes (
    id BIGINT PRIMARY KEY NOT NULL,
    stamp UUID NOT NULL
);

-- JSON object with the id of each login name that may read the code. It is in this table because earlier releases replace
-- the whole row when readers change, and so leave no outdated ids.
ALTER TABLE codesearch_issue_readers ADD COLUMN account_ids TEXT;
