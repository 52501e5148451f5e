"""Applies a log to a SQLite database. `replica` has the public classes, and `store` writes the tables."""
