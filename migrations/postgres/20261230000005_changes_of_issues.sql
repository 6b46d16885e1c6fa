-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE CONSTRAINT TRIGGER codesearch_issues_inserted_or_deleted AFTER INSERT OR DELETE ON codesearch_issues
INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION codesearch_log_reader_change();

CREATE CONSTRAINT TRIGGER codesearch_issues_updated AFTER UPDATE ON codesearch_issues
INITIALLY DEFERRED FOR EACH ROW
WHEN (OLD.repository_id IS DISTINCT FROM NEW.repository_id)
EXECUTE FUNCTION codesearch_log_reader_change();
