"""Prints each public name, member and parameter of the `osier_client` that Python finds."""

import inspect

import osier_client
from osier_client import aio, schema


def show(path: str, item: object) -> None:
    print(path)
    if inspect.isclass(item) and item.__module__.startswith("osier_client"):
        for name in {*dir(item), *inspect.get_annotations(item)}:
            if not name.startswith("_"):
                show(f"{path}.{name}", getattr(item, name, None))
    elif inspect.isfunction(item) or inspect.ismethod(item):
        for place, parameter in enumerate(inspect.signature(item).parameters.values()):
            print(f"{path}({parameter.name})")
            if parameter.kind != parameter.KEYWORD_ONLY:
                print(f"{path}({parameter.name}) at place {place}")
            if parameter.default is not parameter.empty:
                print(f"{path}({parameter.name}) is optional")


for module in (osier_client, aio):
    for name in module.__all__:
        show(f"{module.__name__}.{name}", getattr(module, name))
for name, item in inspect.getmembers(schema, inspect.isclass):
    if item.__module__ == schema.__name__:
        show(f"{schema.__name__}.{name}", item)
