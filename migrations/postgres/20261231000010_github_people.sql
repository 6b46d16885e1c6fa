-- The principal of each account that has signed in with GitHub. Rows are never changed or deleted, so that a principal
-- never passes to another account.
-- Each table has the same columns in SQLite.

CREATE TABLE IF NOT EXISTS codesearch_github_people (
    -- Host and port of GitHub.
    server TEXT NOT NULL,
    -- GitHub's numeric id of the account, in decimal.
    account TEXT NOT NULL,
    principal TEXT NOT NULL UNIQUE,
    PRIMARY KEY (server, account)
);
