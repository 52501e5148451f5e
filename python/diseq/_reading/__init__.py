"""Runs the verifier's consumer for `consume`."""
