-- The names that a repository had, as a JSON list. Restrictions in policies apply under each of them, until an
-- administrator releases it. Unlike in codesearch_former_names, a name stays when another repository takes it.
ALTER TABLE codesearch_repositories ADD COLUMN former_names TEXT NOT NULL DEFAULT '[]';

-- A trigger also records the renames by nodes of earlier releases.
CREATE TRIGGER codesearch_repositories_renamed AFTER UPDATE OF name ON codesearch_repositories
WHEN OLD.name <> NEW.name
BEGIN
    UPDATE codesearch_repositories SET former_names = (
        SELECT json_group_array(value) FROM (
            SELECT value FROM json_each(NEW.former_names) WHERE value NOT IN (OLD.name, NEW.name)
            UNION ALL SELECT OLD.name
        )
    ) WHERE id = NEW.id;
END;

CREATE TRIGGER codesearch_repositories_former_names_updated AFTER UPDATE OF former_names ON codesearch_repositories
WHEN OLD.former_names <> NEW.former_names
BEGIN
    INSERT INTO codesearch_reader_changes (repository_id) VALUES (NEW.id);
END;
