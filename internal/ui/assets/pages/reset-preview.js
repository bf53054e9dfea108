// The preview of a reset of offsets, which makes the change that it shows.
import { post } from "../api.js";
import { h } from "../dom.js";
import { count } from "../format.js";
import { table } from "../table.js";
import { notice } from "../widgets.js";
import { impactDetails, withWayBack } from "./impact.js";

/** @type {(change: { current: number, offset: number }) => string} */
const effect = ({ current, offset }) => {
  if (current < 0) return "First offset";
  return offset === current ? "None" : `${offset < current ? "Rereads" : "Skips"} ${count(Math.abs(offset - current))}`;
};

/** @type {(id: { kind: string, name: string }, plan: ResetPlan) => import("../dialog.js").Form} */
export const previewForm = (id, { changes, impact, warning }) => ({
  title: "Preview of the reset",
  action: "Reset offsets",
  confirm: id.name,
  body: () => [
    warning && notice("warn", warning),
    h(
      "div.entries",
      {},
      table(changes, [
        { title: "Partition", style: "name", cell: (c) => `${c.topic}-${c.partition}` },
        { title: "Current", style: "number titled", cell: (c) => count(c.current) },
        { title: "New", style: "number titled", cell: (c) => count(c.offset) },
        { title: "Effect", cell: effect },
      ]),
    ),
    impactDetails(impact),
  ],
  submit: (field) => withWayBack(impact, post("reset-offsets", { ...id, changes, confirm: field("confirm") })),
});
