// Sending a record again.
import { post } from "../api.js";
import { openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { keyPreview } from "../payload.js";
import { denied, guard } from "../rights.js";
import { button, notice, pairs } from "../widgets.js";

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
  const control = button("Send again", () =>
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
      submit: () => post("send-again", { name: topic.name, topicId: topic.id, partition, offset, time }),
    }),
  );
  return guard(control, denied(topic.rights, "Write", `the topic ${topic.name}`));
};
