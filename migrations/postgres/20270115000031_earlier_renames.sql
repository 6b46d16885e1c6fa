-- Fills former_names for the repositories that were renamed before it existed. It locks only their rows.
UPDATE codesearch_repositories AS r SET former_names = (
    SELECT CAST(jsonb_agg(f.name) AS TEXT) FROM codesearch_former_names f WHERE f.repository_id = r.id AND f.name <> r.name
)
WHERE EXISTS (SELECT 1 FROM codesearch_former_names f WHERE f.repository_id = r.id AND f.name <> r.name);
