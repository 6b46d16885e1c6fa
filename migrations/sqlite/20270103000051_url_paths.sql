-- The part that all URLs of a repository have in common, such as /acme/lib. Submodules are looked up by it.
CREATE INDEX IF NOT EXISTS codesearch_repositories_url_path ON codesearch_repositories
    (lower(rtrim(ltrim(replace(replace(replace(replace(replace(url_key, '://', '') || '/',
    '/~/', '/'), '/scm/', '/'), '/_git/', '/'), '/v3/', '/'), replace(url_key, '/', '')), '/')));
CREATE INDEX IF NOT EXISTS codesearch_repositories_origin_path ON codesearch_repositories (origin_path)
    WHERE origin_path IS NOT NULL;
