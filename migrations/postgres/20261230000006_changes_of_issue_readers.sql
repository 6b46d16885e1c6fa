-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE CONSTRAINT TRIGGER codesearch_issue_readers_inserted_or_deleted AFTER INSERT OR DELETE ON codesearch_issue_readers
INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION codesearch_log_reader_change();

CREATE CONSTRAINT TRIGGER codesearch_issue_readers_updated AFTER UPDATE ON codesearch_issue_readers
INITIALLY DEFERRED FOR EACH ROW
WHEN (OLD.readers IS DISTINCT FROM NEW.readers)
EXECUTE FUNCTION codesearch_log_reader_change();
