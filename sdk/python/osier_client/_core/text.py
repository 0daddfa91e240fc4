"""Text as people and programs supply it."""


def well_formed(text: str) -> str:
    """Replaces half of a surrogate pair with U+FFFD. JSON from a browser can contain one."""
    return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace")


def without_line_end(text: str) -> str:
    """A name or an id without the line end that it has if it comes from a file or a command."""
    return text.removesuffix("\n").removesuffix("\r")
