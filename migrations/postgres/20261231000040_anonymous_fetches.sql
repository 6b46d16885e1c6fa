-- Whether the last fetch of a remote repository needed no credential. False until a fetch has shown that.
ALTER TABLE codesearch_repositories ADD COLUMN is_anonymous BOOLEAN NOT NULL DEFAULT FALSE;

CREATE CONSTRAINT TRIGGER codesearch_repositories_anonymous AFTER UPDATE OF is_anonymous ON codesearch_repositories
INITIALLY DEFERRED FOR EACH ROW
WHEN (OLD.is_anonymous IS DISTINCT FROM NEW.is_anonymous)
EXECUTE FUNCTION codesearch_log_reader_change();
