"""Programs for the releases. Do not update them: a change that breaks them breaks users too."""
