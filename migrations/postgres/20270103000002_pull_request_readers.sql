-- JSON list of the login names that may read both the code and the pull requests. If it is null, `readers` applies.
ALTER TABLE codesearch_issue_readers ADD COLUMN IF NOT EXISTS pull_request_readers TEXT;
