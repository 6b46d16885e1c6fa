-- The query of an alert that has `pr:`. Earlier releases would search for that as text, so `query` has a placeholder.
ALTER TABLE codesearch_alerts ADD COLUMN pull_request_query TEXT;

-- The pull request that an event is about. The title and the author are erased when it is closed.
ALTER TABLE codesearch_alert_events ADD COLUMN pull_request_number BIGINT;
ALTER TABLE codesearch_alert_events ADD COLUMN pull_request_url TEXT;
ALTER TABLE codesearch_alert_events ADD COLUMN pull_request_title TEXT;
ALTER TABLE codesearch_alert_events ADD COLUMN pull_request_author TEXT;
