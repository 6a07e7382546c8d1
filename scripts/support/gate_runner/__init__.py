"""What scripts/gate is made of."""
