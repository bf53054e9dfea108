// The commands that pages print. Each names the cluster, so that it works as pasted.
import { h } from "./dom.js";
import { copyButton } from "./widgets.js";

let connection = "";

/** @param {string} options those of the session, such as "--bootstrap-server kafka1:9092" */
export const setConnection = (options) => {
  connection = options;
};

/**
 * Makes a text one word for a shell.
 * @type {(text: unknown) => string}
 */
export const shellWord = (text) => {
  const word = String(text);
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.split("'").join("'\\''")}'`;
};

/**
 * Shows a complete line for a shell.
 * @type {(line: string) => Tag}
 */
export const commandLine = (line) => h("span.copyable", {}, h("code.command", {}, line), copyButton(line));

/**
 * Shows a line for a shell, with the cluster's options added. Its placeholders are in upper case.
 * @type {(line: string) => Tag}
 */
export const onCluster = (line) => commandLine(`${line} ${connection}`);
