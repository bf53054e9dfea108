// The dialogs that set a subject's compatibility, and that delete a version or a subject.
import { get, post } from "../api.js";
import { loadDialog, openDialog } from "../dialog.js";
import { h } from "../dom.js";
import { plural, words } from "../format.js";
import { denied, guard } from "../rights.js";
import { href } from "../url.js";
import { button, muted, notice, select } from "../widgets.js";

/** @typedef {Endpoints["subject"]} Subject */

/** @type {Record<string, string>} */
const LEVELS = {
  BACKWARD: "A new version must read the records of the latest one.",
  BACKWARD_TRANSITIVE: "A new version must read the records of all earlier ones.",
  FORWARD: "The latest version must read the records of a new one.",
  FORWARD_TRANSITIVE: "All earlier versions must read the records of a new one.",
  FULL: "A new version and the latest one must read each other's records.",
  FULL_TRANSITIVE: "A new version and all earlier ones must read each other's records.",
  NONE: "Any new version is accepted, also one that stops consumers.",
};

/** @type {(subject: Subject, needed: Operation) => string} */
const deniedOnSubject = ({ rights, topic }, needed) => denied(rights, needed, `the topic ${topic}`);

/**
 * Either right will do, unless a topic validates by the subject.
 * @type {(subject: Subject) => string}
 */
export const deniedToRegister = (subject) =>
  (deniedOnSubject(subject, "AlterConfigs") && deniedOnSubject(subject, "Write")) || subject.registerDenial;

/** @type {(name: string, subject: Subject) => import("../dialog.js").Form} */
const compatibilityForm = (name, { compatibility }) => {
  const current = compatibility || "BACKWARD";
  return {
    title: `Set the compatibility of ${name}`,
    action: "Save",
    body: (field) => [
      select(
        "Level",
        { name: "level", value: current },
        Object.keys(LEVELS).map((level) => [level, words(level)]),
      ),
      muted(LEVELS[field("level") || current]),
    ],
    submit: (field) => post("set-compatibility", { name, level: field("level"), previewed: compatibility }),
  };
};

/**
 * A registry drops a subject's settings with its last version.
 * @type {(subject: Subject) => Content}
 */
const settingWarning = ({ inherits, compatibility }) =>
  !inherits &&
  notice(
    "warn",
    compatibility
      ? `This drops the subject's compatibility setting, ${words(compatibility)}.`
      : "This drops the subject's compatibility setting, if it has one.",
    "If the subject is registered again, the registry's default applies.",
  );

/**
 * Without a version, it deletes the subject.
 * @type {(name: string, subject: Subject, plan: Endpoints["subject-plan"], version?: number) => import("../dialog.js").Form}
 */
const deleteForm = (name, subject, plan, version) => {
  const endsSubject = plan.versions.every((other) => version === undefined || other === version);
  return {
    title: version ? `Delete version ${version} of ${name}` : `Delete ${name}`,
    action: version ? "Delete version" : "Delete subject",
    confirm: name,
    body: () => [
      h(
        "p",
        {},
        `This soft-deletes ${version ? "the version" : plural(plan.versions.length, "version")}. `,
        "Existing records stay readable. Producers that use a deleted version may fail, or register it again.",
      ),
      version && endsSubject ? h("p", {}, "It is the only version, so the subject goes with it.") : false,
      plan.warning && notice("warn", plan.warning),
      endsSubject && settingWarning(subject),
    ],
    submit: async (field) => {
      const outcome = await post(version ? "delete-version" : "delete-subject", {
        name,
        version,
        previewed: plan,
        confirm: field("confirm"),
      });
      location.hash = endsSubject ? href("schemas") : href("subject", { name });
      return outcome;
    },
  };
};

/**
 * Reads the subject again, since the page's copy may be too old for the warning.
 * @type {(view: View, name: string, version?: number) => void}
 */
const askToDelete = (view, name, version) =>
  loadDialog(view, `Delete from ${name}`, async () =>
    deleteForm(name, await get("subject", { name, version }), await get("subject-plan", { name }), version),
  );

/** @type {(view: View, name: string, subject: Subject) => Content} */
export const subjectActions = (view, name, subject) => {
  const { version } = subject.schema;
  const deleteDenial = deniedOnSubject(subject, "Delete");
  return [
    guard(
      button("Set compatibility", () => openDialog(view, compatibilityForm(name, subject))),
      deniedOnSubject(subject, "AlterConfigs"),
    ),
    guard(
      button(`Delete version ${version}`, () => askToDelete(view, name, version), "danger"),
      deleteDenial,
    ),
    guard(
      button("Delete", () => askToDelete(view, name), "danger"),
      deleteDenial,
    ),
  ];
};
