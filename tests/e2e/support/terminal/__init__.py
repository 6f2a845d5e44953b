"""Commands, guides and programs, run as a reader would."""
