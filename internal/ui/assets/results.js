// What has become of a change that failed: it is not done, partly done, or unknown.
import { h } from "./dom.js";
import { notice } from "./widgets.js";

const OLD_OFFSETS = "The old offsets stay on display, with the way back.";

/** For each action, what may have changed if its result is unknown. */
export const DOUBTS = {
  "create-topic": "The topic may have been created. Look for it in the list.",
  "grow-topic": "The partitions may have been added. Look at their number on the topic's page.",
  "empty-topic": "The records of some or all partitions may have been deleted. Look at the topic's page.",
  "delete-topic": "The topic may have been deleted. Look for it in the list.",
  "alter-config": "The config may have changed. Look at its value in the list.",
  produce: "The record may have been stored. Look at the newest records before you produce it again.",
  "send-again": "The copy may have been stored. Look at the newest records before you send it again.",
  "reset-offsets": `The offsets may have been reset. ${OLD_OFFSETS}`,
  "delete-group": `The group may have been deleted. ${OLD_OFFSETS}`,
  "delete-offsets": `The offsets may have been deleted. ${OLD_OFFSETS}`,
  "start-moves": "The moves may have started. The Balance page shows them, and can cancel them.",
  "cancel-moves": "The moves may have been canceled. Look at the Balance page.",
  "create-queue": "The topics and the group may have been set up. Create the queue again to see what is left to do.",
  replay: "Some or all of the letters may have been sent. Another replay offers those that are left.",
  "create-acl": "The ACLs may have been added. Look for them in the list.",
  "delete-acl": "The ACL may have been deleted. Look for it in the list.",
  "alter-quota": "The quota may have changed. Look at its limit in the list.",
  "alter-user": "The user's password and ACLs may have changed. Look at the list, and repeat the change if in doubt.",
  "register-schema": "The schema may have been registered. Check it again to find out.",
  "set-compatibility": "The level may have changed. Look at the subject's page.",
  "delete-subject": "The subject may have been deleted. Look for it in the list.",
  "delete-version": "The version may have been deleted. Look at the subject's page.",
  "change-connector": "Kafka Connect may have made the change. Look at the connector's state.",
};

/**
 * Adds the result to the failure of an action. Without the server's word, only a rejection shows that nothing was done.
 * @type {(action: keyof typeof DOUBTS, problem: Problem) => Problem}
 */
export const withResult = (action, problem) => {
  const isRejected = (problem.status ?? 500) < 500;
  return { result: isRejected ? "not-done" : "unknown", doubt: DOUBTS[action], ...problem };
};

/** @type {(problem: Problem | undefined) => boolean} */
export const mayHaveChanged = (problem) => problem?.result === "partly-done" || problem?.result === "unknown";

/** @type {(problem: Problem, ...more: Content[]) => Tag} */
export const failureNotice = ({ message, hint, result, done, doubt }, ...more) => {
  /** @type {(title: string, ...texts: (string | undefined)[]) => Tag} */
  const show = (title, ...texts) =>
    notice(
      "bad",
      title,
      h(
        "div.stack.tight",
        {},
        texts.map((text) => text && h("p", {}, text)),
        more,
      ),
    );

  if (result === "unknown") return show("It is unknown whether the change was made.", doubt, `${message} ${hint}`);
  if (result === "partly-done") return show("The change is partly done.", done, `${message} ${hint}`);
  return show(message, result ? `Nothing was changed. ${hint}` : hint);
};
