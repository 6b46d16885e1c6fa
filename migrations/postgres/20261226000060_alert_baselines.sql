-- Alerts report what is pushed after this moment. This is a separate transaction, because creating
-- the table locks the repositories against changes.

INSERT INTO codesearch_alert_progress (repository_id, revisions, branches, indexed_at)
SELECT r.id,
       (SELECT COALESCE(CAST(json_object_agg(v.name, v.commit_id) AS TEXT), '{}')
        FROM codesearch_revisions v WHERE v.repository_id = r.id),
       r.branches, r.indexed_at
FROM codesearch_repositories r WHERE r.indexed_at IS NOT NULL AND r.part = 0
FOR KEY SHARE OF r
ON CONFLICT DO NOTHING;
