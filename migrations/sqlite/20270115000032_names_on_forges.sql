-- The names that a repository had on its forge, as a JSON list. A repository that is added later inherits them, such
-- as one that a policy has kept a connection from adding under its former name.
ALTER TABLE codesearch_connected ADD COLUMN former_names TEXT NOT NULL DEFAULT '[]';

CREATE TRIGGER codesearch_connected_renamed AFTER UPDATE OF name ON codesearch_connected
WHEN OLD.name <> NEW.name
BEGIN
    UPDATE codesearch_connected SET former_names = (
        SELECT json_group_array(value) FROM (
            SELECT value FROM json_each(NEW.former_names) WHERE value NOT IN (OLD.name, NEW.name)
            UNION ALL SELECT OLD.name
        )
    ) WHERE connection_id = NEW.connection_id AND forge_id = NEW.forge_id;
END;
