-- Whether the process grew during the last attempt, so that the work may have exhausted its node's memory.
ALTER TABLE codesearch_attempts ADD COLUMN has_grown BOOLEAN NOT NULL DEFAULT FALSE;
