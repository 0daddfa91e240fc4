// An owner and a member share a space, in the current directory.
import { Osier, OsierError, type TimelineView, type TopicHandle } from "osier-client";

function until(topic: TopicHandle, holds: (view: TimelineView) => boolean): Promise<TimelineView> {
  return new Promise((resolve) => {
    topic.timeline({ newest: 50 }).subscribe((view) => {
      if (holds(view)) resolve(view);
    });
  });
}

const owner = await Osier.start({ dataDir: "owner", listenP2p: "127.0.0.1:0" });
const member = await Osier.start({ dataDir: "member", listenP2p: "127.0.0.1:0" });
const club = await owner.createSpace("club");
const general = await club.createTopic("general");
await general.publish("welcome");
await club.grant(member.id, { role: "writer" });

const channel = (await member.joinSpace(await club.ticket())).topic("general");
await until(channel, ({ status, messages }) => status.proven && messages.length > 0);
const sent = await channel.publish("regretted");
await channel.retract(sent.hash);
const view = await until(general, ({ messages }) => messages.at(-1)?.removed === "retracted");
console.log(...view.messages.map(({ text, removed }) => text ?? removed));

try {
  await owner.status("missing");
} catch (error) {
  if (error instanceof OsierError) console.log(error.status);
}
await member.close();
await owner.close();
