-- The connection's globs of branches, as they were when its owner was last allowed to change this repository.
ALTER TABLE codesearch_connected ADD COLUMN branches TEXT NOT NULL DEFAULT '[]';
