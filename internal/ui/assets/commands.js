// The commands that pages print. Each names the cluster, so that it works as pasted.
import { h } from "./dom.js";

let connection = "";

/** @param {string} options those of the session, such as "--bootstrap-server kafka1:9092" */
export const setConnection = (options) => {
  connection = options;
};

/**
 * Shows a line for a shell, with the cluster's options added. Its placeholders are in upper case.
 * @type {(line: string) => Tag}
 */
export const onCluster = (line) => h("code.command", {}, `${line} ${connection}`);
