"""The blocking SDK, which `osier_client` exports."""
