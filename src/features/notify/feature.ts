// Sends the doctor's problems to the operator: once when one has lasted, and once when it ends. `machine.ts` decides
// what to send and when; the doctor decides what a problem is. Only the leader sends. The receivers, and what each has
// got, are secrets of the swarm.

import { hostname } from "node:os";
import type { Feature } from "../../swarm/feature/mod.ts";
import type { Doctor } from "../doctor/mod.ts";
import { notificationRoutes } from "./api/routes.ts";
import { type Notifications, openNotifications } from "./notifications.ts";
import { receiverKind } from "./receivers.ts";

export const notifyFeature: Feature<{ readonly notifications: Notifications }, { readonly doctor: Doctor }> = {
  start({ swarm, doctor, environment, clock, logOf }, stack) {
    const options = { swarm, doctor, environment, clock, hostname: hostname(), log: logOf("notify") };
    return { notifications: stack.use(openNotifications(options)) };
  },
  routes: notificationRoutes,
  recordKinds: [receiverKind],
};
