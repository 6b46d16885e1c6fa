-- The names that a repository had, as a JSON list. Restrictions in policies apply under each of them, until an
-- administrator releases it. Unlike in codesearch_former_names, a name stays when another repository takes it.
ALTER TABLE codesearch_repositories ADD COLUMN former_names TEXT NOT NULL DEFAULT '[]';

-- A trigger also records the renames by nodes of earlier releases.
CREATE FUNCTION codesearch_keep_former_name() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.former_names := CAST(((CAST(NEW.former_names AS JSONB) - OLD.name) - NEW.name) || to_jsonb(OLD.name) AS TEXT);
    RETURN NEW;
END
$$;

CREATE TRIGGER codesearch_repositories_renamed BEFORE UPDATE OF name ON codesearch_repositories
FOR EACH ROW WHEN (OLD.name <> NEW.name)
EXECUTE FUNCTION codesearch_keep_former_name();

CREATE CONSTRAINT TRIGGER codesearch_repositories_former_names_updated AFTER UPDATE OF former_names ON codesearch_repositories
INITIALLY DEFERRED FOR EACH ROW WHEN (OLD.former_names <> NEW.former_names)
EXECUTE FUNCTION codesearch_log_reader_change();
