-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE CONSTRAINT TRIGGER codesearch_connected_inserted_or_deleted AFTER INSERT OR DELETE ON codesearch_connected
INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION codesearch_log_reader_change();

CREATE CONSTRAINT TRIGGER codesearch_connected_updated AFTER UPDATE ON codesearch_connected
INITIALLY DEFERRED FOR EACH ROW
WHEN (OLD.name IS DISTINCT FROM NEW.name
    OR OLD.url IS DISTINCT FROM NEW.url
    OR OLD.other_urls IS DISTINCT FROM NEW.other_urls
    OR OLD.public IS DISTINCT FROM NEW.public
    OR OLD.wanted IS DISTINCT FROM NEW.wanted
    OR OLD.readers IS DISTINCT FROM NEW.readers
    OR OLD.repository_id IS DISTINCT FROM NEW.repository_id)
EXECUTE FUNCTION codesearch_log_reader_change();
