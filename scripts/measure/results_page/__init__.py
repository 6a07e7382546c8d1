"""The modules of scripts/results."""
