-- Whether an administrator paused the alert. The constraint keeps nodes of earlier releases from resuming it.
ALTER TABLE codesearch_alerts ADD COLUMN held BOOLEAN NOT NULL DEFAULT FALSE CHECK (paused OR NOT held);

UPDATE codesearch_alerts SET held = TRUE WHERE paused AND problem LIKE '% paused the alert';

-- Whether the event's commits were compared with the indexed revisions.
ALTER TABLE codesearch_alert_events ADD COLUMN checked BOOLEAN NOT NULL DEFAULT FALSE;

CREATE INDEX IF NOT EXISTS codesearch_alert_events_unchecked
    ON codesearch_alert_events (repository_id) WHERE NOT checked AND repository_id IS NOT NULL;

-- The commits of checked events that can be read, as the owner of the repository's shard last found.
CREATE TABLE IF NOT EXISTS codesearch_alert_commits (
    repository_id BLOB PRIMARY KEY NOT NULL REFERENCES codesearch_repositories (id) ON DELETE CASCADE,
    -- Copy of the repository's column. Another time means that the next check is due.
    indexed_at BIGINT NOT NULL,
    -- JSON object: the indexed commits, and the commits of events that are in their history.
    commits TEXT NOT NULL
);
