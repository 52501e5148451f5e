"""Signs and sends messages, and waits for their finality. `writer` introduces the model and its terms."""
