"""Times each feature through each interface, at two sizes."""
