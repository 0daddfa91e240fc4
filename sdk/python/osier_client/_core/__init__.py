"""What the blocking SDK and the one for asyncio share."""
