-- The last part of a name, in lower case. A new repository is compared with those that have the same.
CREATE INDEX IF NOT EXISTS codesearch_repositories_namesakes ON codesearch_repositories
    (tenant, lower(substr(name, length(rtrim(name, replace(name, '/', ''))) + 1)));
CREATE INDEX IF NOT EXISTS codesearch_connected_forks ON codesearch_connected
    (lower(substr(name, length(rtrim(name, replace(name, '/', ''))) + 1))) WHERE fork;
