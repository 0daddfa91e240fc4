// A server and a light member share a closed space, in the current directory. Written for 0.3.0.
import { Osier } from "osier-client";

const server = await Osier.start({ dataDir: "server", listenP2p: "127.0.0.1:0" });
const member = await Osier.start({ dataDir: "member", listenP2p: "127.0.0.1:0" });
const club = await server.createSpace("club", { closed: true });
const general = await club.createTopic("general");
await general.publish("welcome");

const invite = await club.invite({ uses: 1, expiresIn: "7d" });
const joined = await member.joinSpace(invite, { role: "light" });
await joined.topic("general").set("profile", "name", "guest");
const name = await new Promise((resolve) => {
  general.values("profile").subscribe(({ values }) => {
    const own = values.find((value) => value.member === joined.me);
    if (own) resolve(own.text);
  });
});
console.log(name, (await joined.topic("general").unread()).count);

await club.remove(joined.me);
for await (const message of joined.followRoster()) {
  if (message.type === "roster" && message.membership === "removed") break;
}
console.log((await club.roster()).members.length);
await member.close();
await server.close();
