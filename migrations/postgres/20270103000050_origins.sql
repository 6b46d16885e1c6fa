-- The URL that a local repository was cloned from, and its path in lower case. Null until a fetch has read it.
ALTER TABLE codesearch_repositories ADD COLUMN origin_url TEXT;
ALTER TABLE codesearch_repositories ADD COLUMN origin_path TEXT;
