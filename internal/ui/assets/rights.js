// Offers only what the person may do. The brokers still decide each request.
//
//   guard(button("Delete", remove), denied(topic.rights, "Delete", `the topic ${topic.name}`))
//   guard(button("Add ACL", add), deniedOnCluster(view, "Alter"))
import { toast } from "./dialog.js";
import { empty } from "./widgets.js";

/**
 * Returns a sentence that names the missing rights, or "" if none is known to be missing.
 * @type {(rights: Rights | undefined, needed: Operation | Operation[], resource: string) => string}
 */
export const denied = (rights, needed, resource) => {
  const missing = [needed].flat().filter((operation) => rights && !rights.includes(operation));
  return missing.length > 0 ? `This needs ${missing.join(" and ")} on ${resource}.` : "";
};

/** @type {(view: View, needed: Operation | Operation[]) => string} */
export const deniedOnCluster = (view, needed) => denied(view.clusterRights, needed, "the cluster");

/**
 * Disables a button if there is a reason. It keeps the focus and the click, which shows the reason: a keyboard and a
 * touch screen would never get to a tooltip.
 * @type {(control: Tag, reason: string) => Tag}
 */
export const guard = (control, reason) => {
  if (!reason) return control;
  const disabled = { type: "button", "aria-disabled": "true", title: reason, onclick: () => toast(reason) };
  return { ...control, props: { ...control.props, ...disabled } };
};

/**
 * Stands in for content whose request would be denied.
 * @type {(reason: string) => Tag}
 */
export const withheld = (reason) =>
  empty(reason, 'Ask an administrator. "barnabas acls add --help" shows how to grant access.', "info");
