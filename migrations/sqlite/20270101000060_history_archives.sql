-- While this equals changed_at in the phase 'restored', the repository is searched, but its git data is only in the archive.
ALTER TABLE codesearch_archives ADD COLUMN history_archived_at BIGINT;
