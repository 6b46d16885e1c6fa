-- JSON object: the only repositories that the token finds, and who gave them. NULL for a token without such a limit.
ALTER TABLE codesearch_tokens ADD COLUMN repository_grant TEXT;
