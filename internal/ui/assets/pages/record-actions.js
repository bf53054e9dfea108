// Sending a record again, and exporting a search.
import { post } from "../api.js";
import { openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { keyPreview } from "../payload.js";
import { button, loaded, muted, notice, pairs } from "../widgets.js";

/** @type {(topic: Topic, record: KafkaRecord) => Content} */
const compactionWarning = ({ retention }, { value }) => {
  if (retention && !retention.compacts) return false;
  const effect = value
    ? "The copy becomes its key's value, in place of any later one."
    : "The copy is a tombstone: it deletes its key's value, also a later one.";
  return retention
    ? notice("warn", "This topic is compacted.", effect)
    : notice("warn", "The UI cannot tell whether this topic is compacted.", `If it is, this applies: ${effect}`);
};

/** @type {(view: View, topic: Topic, record: KafkaRecord) => Content} */
export const sendAgainButton = (view, topic, record) => {
  const { partition, offset, time, transaction } = record;
  if (!view.writes || topic.internal || !["", "committed"].includes(transaction)) return false;
  return button("Send again", () =>
    openDialog(view, {
      title: `Send this record to ${topic.name} again?`,
      action: "Send again",
      body: () => [
        pairs([
          ["Partition", partition],
          ["Offset", offset],
          ["Key", keyPreview(record.key)],
        ]),
        h(
          "p",
          {},
          "A copy with the same key, value and headers is appended to the same partition, with a new timestamp. ",
          "Every consumer of the topic gets it.",
        ),
        compactionWarning(topic, record),
      ],
      submit: () => post("send-again", { name: topic.name, partition, offset, time }),
    }),
  );
};

/** @type {(view: View, search: Params) => Tag} */
export const exportCommands = (view, search) =>
  h(
    "div.padded",
    {},
    loaded(view.use("export", search, { next: () => false }), (lines) =>
      lines.length === 0
        ? muted("No partition has reached this offset, so there is nothing to export.")
        : [
            h("pre.export", {}, lines.join("\n")),
            muted(
              "This prints the records of all pages with their stored bytes, oldest first in each partition. " +
                "It leaves out aborted and open transactions.",
            ),
          ],
    ),
  );
