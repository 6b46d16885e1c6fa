-- Whether the last fetch of a remote repository needed no credential. False until a fetch has shown that.
ALTER TABLE codesearch_repositories ADD COLUMN is_anonymous BOOLEAN NOT NULL DEFAULT FALSE;

CREATE TRIGGER codesearch_repositories_anonymous AFTER UPDATE OF is_anonymous ON codesearch_repositories
WHEN OLD.is_anonymous IS NOT NEW.is_anonymous
BEGIN
    INSERT INTO codesearch_reader_changes (repository_id) VALUES (NEW.id);
END;
