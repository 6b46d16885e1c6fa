-- Thousands of jobs may wait for a rate limit, while the scheduler looks for the few that are due.
CREATE INDEX IF NOT EXISTS codesearch_jobs_due ON codesearch_jobs (next_attempt_at);
