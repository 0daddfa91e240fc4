"""A server and a light member share a closed space, in the current directory. Written for 0.3.0."""

from osier_client import Osier

LOOPBACK = "127.0.0.1:0"

with (
    Osier.start(data_dir="server", listen_p2p=LOOPBACK) as server,
    Osier.start(data_dir="member", listen_p2p=LOOPBACK) as member,
):
    club = server.create_space("club", closed=True)
    general = club.create_topic("general")
    general.publish("welcome")

    joined = member.join_space(club.invite(uses=1, expires_in="7d"), role="light")
    joined.topic("general").set("profile", "name", "guest")
    with general.values("profile") as view:
        name = next(snapshot.values[0] for snapshot in view if snapshot.values)
    print(name.text, joined.topic("general").unread().count)

    club.remove(joined.me)
    print(len(club.roster()["members"]))
