// What a closed space's roster lets this node do. The server decides; this only hides controls.

import { moment } from "./format.js";
import * as node from "./node.js";

export const SERVER_WAIT = "Waiting for the space's server…";

/** Whether `roster.details` says why this node gets or writes nothing. @param {Roster} roster */
export const hasTrouble = (roster) => roster.halt !== null || isOutside(roster);

/** Whether this node no longer learns of changes. @param {Roster} roster */
export const isOutside = (roster) => ["removed", "unlisted"].includes(roster.membership);

/** Empty if no loss is declared. @param {number} [before] */
export const lossNotice = (before) =>
  before ? `Messages from before ${moment(before)} may have been lost with a server.` : "";

/** The role in which this node can change the roster now. @param {Roster} roster */
function actingRole(roster) {
  if (roster.membership !== "device") return undefined;
  // An admin ends this halt by repeating what was lost. The others need a new server or link.
  if (roster.halt !== null && roster.halt !== "lost_removal") return undefined;
  return roster.members.find((member) => member.id === roster.me)?.role;
}

/** @param {Roster} roster */
export function rights(roster) {
  const role = actingRole(roster);
  const isOwner = role === "owner";
  const isAdmin = isOwner || role === "admin";
  return {
    invite: isAdmin && roster.halt === null,
    closeInvite: isAdmin,
    /** ROS-6 @param {RosterMember} member */
    setRole(member) {
      if (!isOwner || member.role === "owner") return false;
      return member.role === "admin" || roster.halt === null;
    },
    /** ROS-6, ROS-11 @param {RosterMember} member */
    remove(member) {
      if (member.role === "owner" || member.devices.includes(roster.server)) return false;
      return member.role === "admin" ? isOwner : isAdmin;
    },
    /** @param {RosterTopic} [topic] */
    settle(topic) {
      if (!topic || !isAdmin || roster.halt !== null) return false;
      return topic.readers?.some((reader) => reader === roster.me) ?? true;
    },
  };
}

/** The roster's stream shows the result. @param {string} space @param {object} body */
export const change = (space, body) => node.write("POST", `/v1/spaces/${space}/roster`, body);
