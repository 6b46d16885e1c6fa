-- Whether the remote has refused the update, so that waiting does not help.
ALTER TABLE codesearch_failures ADD COLUMN is_refused BOOLEAN NOT NULL DEFAULT FALSE;

-- When the first push was reported that the job has to fetch; NULL for other jobs.
ALTER TABLE codesearch_jobs ADD COLUMN pushed_at BIGINT;

-- JSON of the last readers that the forge listed, while it refuses the list. It grants nothing.
ALTER TABLE codesearch_issue_readers ADD COLUMN former_readers TEXT;

-- Whether the last attempt to apply the entry has failed. Unlike `failure`, it lasts during the next attempt.
ALTER TABLE codesearch_connected ADD COLUMN has_failed BOOLEAN NOT NULL DEFAULT FALSE;

CREATE INDEX IF NOT EXISTS codesearch_connected_troubled ON codesearch_connected (connection_id)
    WHERE has_failed OR problem IS NOT NULL;
