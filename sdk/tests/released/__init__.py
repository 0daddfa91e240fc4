"""Programs written for 0.2.0. Do not update them: a change that breaks them breaks users too."""
