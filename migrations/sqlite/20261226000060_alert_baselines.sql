-- Alerts report what is pushed after this moment.

INSERT INTO codesearch_alert_progress (repository_id, revisions, branches, indexed_at)
SELECT r.id,
       (SELECT json_group_object(v.name, v.commit_id) FROM codesearch_revisions v WHERE v.repository_id = r.id),
       r.branches, r.indexed_at
FROM codesearch_repositories r WHERE r.indexed_at IS NOT NULL AND r.part = 0
ON CONFLICT DO NOTHING;
