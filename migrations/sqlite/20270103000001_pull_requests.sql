-- Whether a connection indexes the files that open pull requests change.
ALTER TABLE codesearch_connections ADD COLUMN pull_requests BOOLEAN NOT NULL DEFAULT FALSE;
