"""A chat in the terminal: python chat.py DATA_DIR [TICKET]

Without a ticket, it creates a server and prints the ticket for it.
"""

import sys

from osier_client import Osier, Snapshot


def render(snapshot: Snapshot) -> None:
    print(f"--- {snapshot.status.text}")
    for message in snapshot.messages:
        content = f"({message.removed})" if message.removed else repr(message.text)
        print(f"{message.author[:8]}: {content}")


with Osier.start(data_dir=sys.argv[1]) as node:
    if len(sys.argv) > 2:
        server = node.join_space(sys.argv[2])
    elif node.spaces():
        server = node.space(node.spaces()[0]["id"])
    else:
        server = node.create_space("club")
        server.create_topic("general")
    print(f"Others join with: {server.ticket()}")
    print("Type a message, /older or /undo.")

    channel = server.topic("general")
    view = channel.timeline(newest=20)
    view.subscribe(render)

    sent: list[str] = []
    for line in sys.stdin:
        text = line.strip()
        if text == "/older":
            view.older(20)
        elif text == "/undo":
            if sent:
                channel.retract(sent.pop())
        elif text:
            sent.append(channel.publish(text).hash)
