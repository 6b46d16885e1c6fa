-- Whether the entry appeared, or got its first commit, after the connection's first listing. Alerts then treat its first
-- indexing as a push.
ALTER TABLE codesearch_connected ADD COLUMN IF NOT EXISTS is_new_on_forge BOOLEAN NOT NULL DEFAULT FALSE;
