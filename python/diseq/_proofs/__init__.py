"""Requests proofs from nodes, and verifies them against the genesis file (`trust`)."""
