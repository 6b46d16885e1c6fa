-- The names that a repository had on its forge, as a JSON list. A repository that is added later inherits them, such
-- as one that a policy has kept a connection from adding under its former name.
ALTER TABLE codesearch_connected ADD COLUMN former_names TEXT NOT NULL DEFAULT '[]';

CREATE TRIGGER codesearch_connected_renamed BEFORE UPDATE OF name ON codesearch_connected
FOR EACH ROW WHEN (OLD.name <> NEW.name)
EXECUTE FUNCTION codesearch_keep_former_name();
