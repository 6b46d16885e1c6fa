-- Fills codesearch_reader_changes. Each table has a migration of its own, so that only one is locked at a time.
CREATE TRIGGER codesearch_connected_inserted AFTER INSERT ON codesearch_connected BEGIN
    INSERT INTO codesearch_reader_changes (connection_id, forge_id) VALUES (NEW.connection_id, NEW.forge_id);
END;

CREATE TRIGGER codesearch_connected_deleted AFTER DELETE ON codesearch_connected BEGIN
    INSERT INTO codesearch_reader_changes (connection_id, forge_id) VALUES (OLD.connection_id, OLD.forge_id);
END;

CREATE TRIGGER codesearch_connected_updated AFTER UPDATE ON codesearch_connected
WHEN OLD.name IS NOT NEW.name
    OR OLD.url IS NOT NEW.url
    OR OLD.other_urls IS NOT NEW.other_urls
    OR OLD.public IS NOT NEW.public
    OR OLD.wanted IS NOT NEW.wanted
    OR OLD.readers IS NOT NEW.readers
    OR OLD.repository_id IS NOT NEW.repository_id
BEGIN
    INSERT INTO codesearch_reader_changes (connection_id, forge_id) VALUES (NEW.connection_id, NEW.forge_id);
END;
