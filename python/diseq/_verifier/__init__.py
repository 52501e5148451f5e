"""The verifier and the consumer. tools/make_verifier.py joins these modules into diseq_verify.py.

That file has no dependencies, and one namespace. So these modules import only the standard library
and each other's names, and no two define the same name. Programs import those names from the file, so all stay.
"""
