-- Whether the job's first request is to archive the history. A further request turns it into a plain sync.
ALTER TABLE codesearch_jobs ADD COLUMN IF NOT EXISTS archives_history BOOLEAN NOT NULL DEFAULT FALSE;
