-- The value that connections last gave to the column branches. If the two differ, somebody has set that column.
ALTER TABLE codesearch_repositories ADD COLUMN given_branches TEXT NOT NULL DEFAULT '[]';
