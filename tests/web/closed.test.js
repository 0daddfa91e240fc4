// A closed space whose owner and members are all browsers. Only its server is a native node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Archive } from "./support/archive.js";
import { chromiumOnly, visitor } from "./support/browser.js";
import { blankTab } from "./support/site.js";
import { until } from "./support/wait.js";

const SLOW = chromiumOnly("it starts three nodes, and tests the module rather than the browser");

test("browsers create, join and are removed from a closed space", SLOW, async (t) => {
  const archive = await Archive.of(t, 0);
  const server = await archive.node.serverToken();
  const tab = await blankTab(await visitor(t));
  // Each name is a node of its own, which costs less than three browsers.
  await tab.evaluate(async () => {
    for (const name of ["owner", "laptop", "phone"]) app[name] = await app.Osier.open({ name });
  });

  const alone = await tab.evaluate(() =>
    app.outcome(app.owner.createSpace("club", { closed: true })),
  );
  assert.match(alone.message, /a browser cannot be the server/);

  const lookAlike = await tab.evaluate(async () => {
    const town = await app.owner.createSpace("town");
    await town.createTopic("Caf\u00e9");
    return app.outcome(town.createTopic("Cafe\u0301\u200c"));
  });
  assert.match(lookAlike.message, /looks different/);

  const { saved, members, phone } = await tab.evaluate(async (server) => {
    const saved = [];
    const club = await app.owner.createSpace("club", { closed: true, server });
    await club.saveRecoveryLink((link) => saved.push(link));
    await club.createTopic("general");
    const link = await club.invite({ uses: 10, expiresIn: "7d" });
    const joined = await app.laptop.joinSpace(link);
    const onPhone = await app.phone.joinSpace(await joined.deviceLink());
    await club.setRole(joined.me, "admin");
    const staff = await club.createTopic("staff", { readers: [club.me, joined.me] });
    await staff.publish("private");
    await onPhone.topic("general").publish("hello");
    for await (const event of joined.follow()) {
      if (event.type === "state" && event.topics.length === 2) break;
    }
    const views = joined.topics().map((topic) => topic.timeline({ newest: 50 }));
    Object.assign(app, { club, joined, onPhone, views });
    return { saved, members: [joined.me, club.me], phone: onPhone.me };
  }, server);
  assert.equal(saved.length, 1);
  assert.equal(phone, members[0]);

  const untilProven = () => {
    return until("both timelines are proven", () => {
      return tab.evaluate(() => app.views.every((view) => view.status.proven && view.messages[0]));
    });
  };
  await untilProven();
  const shown = await tab.evaluate(() => {
    return app.views.flatMap((view) => view.messages).map(({ text, member }) => [text, member]);
  });
  assert.deepEqual(shown, [
    ["hello", members[0]],
    ["private", members[1]],
  ]);

  // The server is out of reach, so all that the nodes show after the reload is from their stores.
  const id = await tab.evaluate(() => app.club.id);
  const roster = await tab.evaluate(() => app.joined.roster());
  archive.network.cut();
  await tab.reload();
  const reopened = await tab.evaluate(async (id) => {
    const open = async (name) => (await app.Osier.open({ name })).space(id);
    const [club, joined, onPhone] = await Promise.all(["owner", "laptop", "phone"].map(open));
    Object.assign(app, { club, joined, onPhone });
    const pages = joined.topics().map((topic) => topic.messages({ local: true }));
    const messages = (await Promise.all(pages)).flatMap((page) => page.messages);
    const shown = messages.map(({ text, member }) => [text, member]);
    return { me: joined.me, roster: await joined.roster(), shown };
  }, id);
  assert.deepEqual(reopened, { me: members[0], roster, shown });
  archive.network.mend();
  await tab.evaluate(() => {
    app.views = app.joined.topics().map((topic) => topic.timeline({ newest: 50 }));
  });
  await untilProven();

  await tab.evaluate(async () => {
    await app.club.remove(app.joined.me);
    for await (const roster of app.onPhone.followRoster()) {
      if (roster.membership === "removed") break;
    }
  });
  await until("both timelines say why they are not proven", () => {
    return tab.evaluate(() => {
      return app.views.every(({ status }) => !status.proven && /no access/.test(status.reason));
    });
  });
});
