-- A search looks up the repositories that its query names, ignoring case.

CREATE INDEX IF NOT EXISTS codesearch_repositories_lower_name
    ON codesearch_repositories (LOWER(name), tenant);
