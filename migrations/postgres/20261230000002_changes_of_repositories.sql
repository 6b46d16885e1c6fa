-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE CONSTRAINT TRIGGER codesearch_repositories_inserted_or_deleted AFTER INSERT OR DELETE ON codesearch_repositories
INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION codesearch_log_reader_change();

CREATE CONSTRAINT TRIGGER codesearch_repositories_updated AFTER UPDATE ON codesearch_repositories
INITIALLY DEFERRED FOR EACH ROW
WHEN (OLD.tenant IS DISTINCT FROM NEW.tenant
    OR OLD.url IS DISTINCT FROM NEW.url
    OR OLD.name IS DISTINCT FROM NEW.name
    OR OLD.public IS DISTINCT FROM NEW.public
    OR OLD.fork IS DISTINCT FROM NEW.fork
    OR OLD.archived IS DISTINCT FROM NEW.archived
    OR OLD.topics IS DISTINCT FROM NEW.topics
    OR OLD.description IS DISTINCT FROM NEW.description
    OR OLD.default_branch IS DISTINCT FROM NEW.default_branch
    OR OLD.created_at IS DISTINCT FROM NEW.created_at
    OR OLD.removed_at IS DISTINCT FROM NEW.removed_at
    OR OLD.part_of IS DISTINCT FROM NEW.part_of
    OR OLD.part IS DISTINCT FROM NEW.part)
EXECUTE FUNCTION codesearch_log_reader_change();
