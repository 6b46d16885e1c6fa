-- Whether the forge has not confirmed the set's members. They then get no access, and are told that their answers are
-- incomplete.
ALTER TABLE codesearch_reader_sets ADD COLUMN is_unconfirmed BOOLEAN NOT NULL DEFAULT FALSE;
UPDATE codesearch_reader_sets SET is_unconfirmed = TRUE WHERE name = 'accounts/' AND requests = 0;
