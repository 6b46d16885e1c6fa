-- JSON list of the globs of branches that a connection's repositories index besides the default branch.
ALTER TABLE codesearch_connections ADD COLUMN IF NOT EXISTS branches TEXT NOT NULL DEFAULT '[]';
