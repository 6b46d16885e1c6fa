-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE TRIGGER codesearch_issues_inserted AFTER INSERT ON codesearch_issues BEGIN
    INSERT INTO codesearch_reader_changes (connection_id, forge_id) VALUES (NEW.connection_id, NEW.forge_id);
END;

CREATE TRIGGER codesearch_issues_deleted AFTER DELETE ON codesearch_issues BEGIN
    INSERT INTO codesearch_reader_changes (connection_id, forge_id) VALUES (OLD.connection_id, OLD.forge_id);
END;

CREATE TRIGGER codesearch_issues_updated AFTER UPDATE ON codesearch_issues
WHEN OLD.repository_id IS NOT NEW.repository_id
BEGIN
    INSERT INTO codesearch_reader_changes (connection_id, forge_id) VALUES (NEW.connection_id, NEW.forge_id);
END;
