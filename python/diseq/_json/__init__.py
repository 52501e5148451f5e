"""A message's JSON, read and written exactly as the TypeScript client does."""
