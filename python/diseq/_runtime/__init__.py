"""Helpers for asyncio: tasks with deadlines, and the background event loop of the blocking client."""
