// The configuration of a topic or a broker.
import { commandLine } from "../commands.js";
import { openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { bytes, duration, words } from "../format.js";
import { harmPreview } from "../harm.js";
import { denied, guard, withheld } from "../rights.js";
import { pagedTable, paginate } from "../table.js";
import { badge, card, checkbox, code, inline, input, loaded, muted, notice, searchBox, toolbar } from "../widgets.js";
import { postConfigs } from "./topic-actions.js";

const VALIDATION_OFF = "The settings of schema validation need schema.validation.enable=true on the brokers.";

/** @type {Record<string, string>} */
const SOURCES = {
  DYNAMIC_TOPIC_CONFIG: "Topic override",
  GROUP_CONFIG: "Group override",
  DYNAMIC_BROKER_CONFIG: "Broker override",
  DYNAMIC_DEFAULT_BROKER_CONFIG: "Cluster default",
  STATIC_BROKER_CONFIG: "Static broker config",
};

/** @type {(name: string, value: string | null) => Content} */
const inUnits = (name, value) => {
  const n = Number(value);
  if (!Number.isSafeInteger(n) || n < 1000) return false;
  return name.endsWith(".ms") ? muted(`(${duration(n)})`) : name.endsWith(".bytes") && muted(`(${bytes(n)})`);
};

/**
 * Whoever means six months by 6m would lose nearly all records, so that unit is spelled out.
 * @type {(name: string, typed: string) => Content}
 */
const unitHint = (name, typed) => {
  if (name.endsWith(".bytes")) return muted("Bytes, or a size such as 512KiB or 10GiB.");
  const minutes = /^([\d.]+)m$/.exec(typed)?.[1];
  if (minutes) return notice("info", `${typed} is ${minutes} min. Write months as days, such as 30d.`);
  return name.endsWith(".ms") && muted("Milliseconds, or a time such as 30s, 12h or 7d.");
};

/** @type {(view: View, kind: string, config: Config, topicId?: string) => void} */
const edit = (view, kind, config, topicId) => {
  const name = view.param("name");
  const isOverride = config.source === (kind === "group" ? "GROUP_CONFIG" : `DYNAMIC_${kind.toUpperCase()}_CONFIG`);
  const harm = harmPreview();
  openDialog(view, {
    title: `Edit ${config.name}`,
    action: "Save",
    confirm: config.destructive ? name : undefined,
    body: (field, redraw) => [
      config.documentation && muted(config.documentation.replaceAll(/<\/?[a-z][^>]*>/g, "")), // Kafka's contains HTML tags
      input("Value", {
        name: "value",
        value: config.value,
        type: config.sensitive ? "password" : "text",
        required: config.sensitive,
        disabled: Boolean(field("remove")),
      }),
      unitHint(config.name, field("value")),
      inUnits(config.name, field("value")),
      isOverride && checkbox("Remove the override", { name: "remove" }),
      config.destructive && notice("warn", "Changing this setting can delete records."),
      harm(
        config.destructive &&
          Boolean(field("value") || field("remove")) && {
            of: "config",
            kind,
            name,
            key: config.name,
            value: field("value"),
          },
        redraw,
      ),
    ],
    submit: (field) =>
      postConfigs("alter-config", {
        kind,
        name,
        topicId,
        key: config.name,
        override: { value: isOverride ? config.value : null },
        value: field("remove") ? null : field("value"),
        confirm: field("confirm"),
      }),
  });
};

/** @type {(view: View, kind: "topic" | "broker" | "group", rights?: Rights, topicId?: string) => Tag} */
export const configs = (view, kind, rights, topicId) => {
  // Not every release of Kafka reports the rights on a group's configs, so their absence says nothing.
  const known = kind === "group" && !rights?.includes("DescribeConfigs") ? null : rights;
  const resource = kind === "broker" ? "the cluster" : `the ${kind} ${view.param("name")}`;
  const unreadable = denied(known, "DescribeConfigs", resource);
  return unreadable
    ? card("", withheld(unreadable))
    : configTable(view, kind, denied(known, "AlterConfigs", resource), topicId);
};

/** @type {(view: View, kind: string, editDenial: string, topicId?: string) => Tag} */
const configTable = (view, kind, editDenial, topicId) =>
  card(
    "",
    toolbar(searchBox(view, "Search configs")),
    loaded(view.use("configs", { kind, name: view.param("name") }), (all) => {
      const matching = all
        .filter((c) => kind !== "group" || /^(?:share|errors)\./.test(c.name)) // only share groups show theirs
        .filter((c) => c.name.includes(view.param("q").trim().toLowerCase()));
      const rows = pagedTable(view, paginate(view, matching), { noun: "config" }, [
        { title: "Name", style: "name", cell: (c) => h("code", { title: c.documentation ?? undefined }, c.name) },
        {
          title: "Value",
          style: "name",
          cell: (c) =>
            c.sensitive ? muted("hidden") : inline(code(c.value ?? muted("null")), inUnits(c.name, c.value)),
        },
        {
          title: "Source",
          cell: ({ source }) =>
            source === "DEFAULT_CONFIG"
              ? muted("Default")
              : badge(/^(?:DYNAMIC|GROUP)/.test(source) ? "info" : "plain", SOURCES[source] ?? words(source)),
        },
        {
          title: "",
          style: "number",
          cell: (c) =>
            view.writes &&
            !c.readOnly &&
            guard(
              h(
                "button.quiet",
                { "aria-label": `Edit ${c.name}`, onclick: () => edit(view, kind, c, topicId) },
                "Edit",
              ),
              editDenial || (c.prerequisite && VALIDATION_OFF),
            ),
        },
      ]);
      const prerequisite = view.writes && matching.find((c) => c.prerequisite)?.prerequisite;
      return [
        h("div.configs", {}, rows),
        prerequisite && h("div.padded", {}, muted(VALIDATION_OFF), commandLine(prerequisite)),
      ];
    }),
  );
