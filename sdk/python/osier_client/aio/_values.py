"""A live view on the values of a subject."""

from .._core.messages import Value, ValueTotals
from .._core.values import ValuesSnapshot, ValueStatus
from ._live import Live


class Values(Live[ValuesSnapshot]):
    """A live view on the values of one subject. `TopicHandle.values` opens one."""

    @property
    def values(self) -> tuple[Value, ...]:
        return self.snapshot.values

    @property
    def totals(self) -> ValueTotals:
        return self.snapshot.totals

    @property
    def status(self) -> ValueStatus:
        return self.snapshot.status
