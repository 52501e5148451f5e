"""The two public clients. `Client` runs an `AsyncClient` on a background thread."""
